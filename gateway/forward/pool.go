package forward

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"tandem/gateway/aggregator/fold"
	"tandem/wire/api"
	"tandem/wire/certs"
)

// maxReads limits the reads in flight to one aggregator. Further ones go to the shard, under admission control.
const maxReads = 128

// Pool holds the aggregators in the order of their partitions.
type Pool []Aggregator

// Aggregator is a gateway's connection to one aggregator.
type Aggregator struct {
	ReadFrom string // the value of api.ReadFromHeader for the reads that this aggregator serves

	// Counters of the reads that this aggregator served, and of the reads that went to the shard instead.
	Served, Bypassed prometheus.Counter

	name      string          // such as aggregator-0
	address   string          // from --aggregators
	partition string          // the --partition that its position in that list requires
	cluster   func() [16]byte // the incarnation that the gateway serves; zero if it has not chosen one
	transport *http.Transport // shared by the pool
	slots     chan struct{}   // a semaphore that enforces maxReads

	problem  *atomic.Pointer[error]  // why the aggregator cannot be used, or nil; written only by watch
	stale    *atomic.Pointer[string] // why some of its shards are stale, or nil; written only by watch
	failures chan error              // passes the errors of failed reads to watch

	expires *atomic.Pointer[map[string]time.Time] // of its certificates, from the last probe; written only by watch
}

// CheckAddresses validates the setting --aggregators.
func CheckAddresses(addresses []string) error {
	if len(addresses) > fold.MaxPartitions {
		return fmt.Errorf("expected at most %d aggregators, found %d", fold.MaxPartitions, len(addresses))
	}

	for i, address := range addresses {
		host, portText, _ := net.SplitHostPort(address) // both are empty after an error
		port, err := strconv.ParseUint(portText, 10, 16)
		hasPort := err == nil && port != 0
		hasHost := host != "" && !strings.ContainsAny(host, "/=@?# ")
		if !hasHost || !hasPort {
			return fmt.Errorf("expected host:port,host:port,… in the order of the partitions, found %q", address)
		}
		if slices.Contains(addresses[:i], address) {
			return fmt.Errorf("%s is listed twice", address)
		}
	}

	return nil
}

// Start begins to probe the aggregators at the given addresses, until the process exits. It returns nil if there are no
// addresses.
func Start(addresses []string, cluster func() [16]byte, source certs.Source, registry prometheus.Registerer,
	log *slog.Logger) Pool {
	if len(addresses) == 0 {
		return nil
	}

	reads := promauto.With(registry).NewCounterVec(prometheus.CounterOpts{Name: "tandem_forwarded_reads_total",
		Help: "Reads meant for an aggregator, by where they were served: aggregator or shard."},
		[]string{"aggregator", "from"})
	up := promauto.With(registry).NewGaugeVec(prometheus.GaugeOpts{Name: "tandem_aggregator_up",
		Help: "1 if an aggregator responds, and has the expected partition of this cluster."}, []string{"aggregator"})
	stale := promauto.With(registry).NewGaugeVec(prometheus.GaugeOpts{Name: "tandem_aggregator_stale",
		Help: "1 if an aggregator is live, but has no news of some shards or is far behind them."}, []string{"aggregator"})

	transport := NewTransport(source)
	var pool Pool
	for i, address := range addresses {
		name := "aggregator-" + strconv.Itoa(i)
		a := Aggregator{
			ReadFrom:  name + api.MayBeStale,
			Served:    reads.WithLabelValues(name, "aggregator"),
			Bypassed:  reads.WithLabelValues(name, api.ReadFromShard),
			name:      name,
			address:   address,
			partition: fold.Partition{Index: i, Count: len(addresses)}.String(),
			cluster:   cluster,
			transport: transport,
			slots:     make(chan struct{}, maxReads),
			problem:   new(atomic.Pointer[error]),
			stale:     new(atomic.Pointer[string]),
			expires:   new(atomic.Pointer[map[string]time.Time]),
			failures:  make(chan error, 1),
		}
		a.problem.Store(new(errStarting))

		go watch(a, up.WithLabelValues(name), stale.WithLabelValues(name), log)
		pool = append(pool, a)
	}

	return pool
}

// Describe returns the state of each aggregator, as of its last probe or failed read.
func Describe(pool Pool) []api.AggregatorOverview {
	var list []api.AggregatorOverview

	for _, a := range pool {
		o := api.AggregatorOverview{Name: a.name, Address: a.address, Partition: a.partition, State: api.AggregatorUp}
		if problem := a.problem.Load(); problem != nil {
			o.State, o.Reason = api.AggregatorUnreachable, (*problem).Error()
			if _, mismatched := errors.AsType[mismatchError](*problem); mismatched {
				o.State = api.AggregatorMismatched
			} else if errors.Is(*problem, errStarting) {
				o.State = api.AggregatorStarting
			}
		} else if reason := a.stale.Load(); reason != nil {
			o.Stale, o.Reason = true, *reason
		}
		list = append(list, o)
	}

	return list
}

// Expiries returns the certs.Expiries of the aggregators that respond, by name.
func Expiries(pool Pool) map[string]map[string]time.Time {
	all := map[string]map[string]time.Time{}
	for _, a := range pool {
		if expires := a.expires.Load(); expires != nil {
			all[a.name] = *expires
		}
	}

	return all
}
