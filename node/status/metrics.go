package status

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"tandem/internal/proc"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard/readiness"
	"tandem/wire/textapi"
)

// scrape is the state that the loops report for one scrape. Until the node serves, only wiring and checks are set.
type scrape struct {
	wiring   *bus.Wiring
	replicas []Replica
	views    bus.ViewsReport
	checks   []readiness.Check
	disk     bus.DiskStats
	store    store.Figures
	room     int64
	conns    bus.ConnStats
	repairs  []textapi.Repair
	witness  textapi.Witness
	peers    []textapi.Peer

	oneReplica textapi.OneReplica
	requests   textapi.RequestCounts
	viewCounts bus.ViewCounts
}

// sample is a value with its label values, in the order of the metric's labels.
type sample struct {
	value  float64
	labels []string
}

// metric defines a Prometheus metric. A scrape omits the metric if read returns no samples.
type metric struct {
	name, help string
	kind       prometheus.ValueType
	labels     []string
	read       func(s *scrape) []sample
}

// nodeCollector queries the loops on each scrape. Between scrapes, the loops only update their own counters.
type nodeCollector struct {
	current      *atomic.Pointer[bus.Wiring]
	descriptions []*prometheus.Desc // one for each element of nodeMetrics, in the same order
	seconds      *prometheus.Desc
	entries      *prometheus.Desc
	created      time.Time
}

// newCollector returns a collector that reads the node's wiring from current on each scrape.
func newCollector(current *atomic.Pointer[bus.Wiring]) nodeCollector {
	c := nodeCollector{current: current, created: time.Now(),
		seconds: prometheus.NewDesc("tandem_commit_seconds",
			"Duration of a synced WAL write; one write carries the changes of all shards.", nil, nil),
		entries: prometheus.NewDesc("tandem_commit_writes", "User writes per synced WAL write.", nil, nil)}

	for _, m := range nodeMetrics {
		c.descriptions = append(c.descriptions, prometheus.NewDesc(m.name, m.help, m.labels, nil))
	}

	return c
}

// Describe sends no descriptions, which makes this an unchecked collector for the Prometheus registry. That is needed
// because the set of metrics varies with the node's state.
func (c nodeCollector) Describe(chan<- *prometheus.Desc) {}

// Collect queries the loops and emits all metrics.
func (c nodeCollector) Collect(out chan<- prometheus.Metric) {
	wiring := c.current.Load()
	s := scrape{wiring: wiring}
	health := readiness.NodeStatus{Waiting: "not serving yet"}

	if wiring.Started {
		s.replicas = Replicas(&wiring.Node, &wiring.Replicas)
		s.requests, s.viewCounts = Totals(&wiring.Replicas)
		s.views = bus.InspectViews(&wiring.Peers)
		s.repairs = Repairs(&wiring.Node, s.replicas)
		s.witness = Witnessing(wiring)
		s.peers = Peers(wiring)
		s.oneReplica = bus.Query(wiring.OneReplica)
		health = Node(&wiring.Node, WireReadiness(wiring), s.replicas, s.views)

		s.disk = bus.Query(wiring.DiskStats)
		s.conns = bus.Query(wiring.ConnStats)
		s.store = store.ReadStats(wiring.DB)
		s.room = bus.Room(wiring.DB, wiring.Reclaimable)
	}
	s.checks = readiness.NodeChecks(health)

	for i, m := range nodeMetrics {
		for _, v := range m.read(&s) {
			out <- prometheus.MustNewConstMetric(c.descriptions[i], m.kind, v.value, v.labels...)
		}
	}
	if wiring.Started {
		out <- bus.HistogramMetric{Description: c.seconds, Values: &s.disk.Seconds, Created: c.created}
		out <- bus.HistogramMetric{Description: c.entries, Values: &s.disk.Entries, Created: c.created}
	}
}

const (
	maxConcurrentScrapes = 2
	scrapeTimeout        = 5 * time.Second
)

// ServeMetrics serves the metrics on the address listen, or does nothing if listen is empty. It returns
// proc.ErrSettings if it cannot listen.
func ServeMetrics(listen string, current *atomic.Pointer[bus.Wiring], output proc.Output, log *slog.Logger) error {
	if listen == "" {
		return nil
	}

	listener, err := proc.Listen(listen)
	if err != nil {
		return fmt.Errorf("%w: --metrics-listen: %w", proc.ErrSettings, err)
	}

	dropped := prometheus.CounterOpts{Name: "tandem_log_lines_dropped_total",
		Help: "Log lines dropped because they could not be written."}
	build := prometheus.GaugeOpts{Name: "tandem_build_info", Help: "Always 1; the labels describe the build.",
		ConstLabels: proc.BuildLabels("node")}

	registry := prometheus.NewRegistry()
	registry.MustRegister(newCollector(current), collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		prometheus.NewCounterFunc(dropped, func() float64 { return float64(output.Dropped()) }),
		prometheus.NewGaugeFunc(build, func() float64 { return 1 }))

	options := promhttp.HandlerOpts{MaxRequestsInFlight: maxConcurrentScrapes, Timeout: scrapeTimeout}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, options))
	server := &http.Server{Handler: mux, ReadTimeout: scrapeTimeout, WriteTimeout: 2 * scrapeTimeout,
		IdleTimeout: bus.IdleTimeout, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug)}

	go func() {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			log.Error("metrics server stopped", "error", err)
		}
	}()
	log.Info("serving metrics", "listen", listener.Addr())

	return nil
}
