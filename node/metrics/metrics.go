package metrics

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"tandem/node/bus"
	"tandem/node/histogram"
	"tandem/node/status"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire/proc"
)

// scrape is what the loops say of themselves when the metrics are read. Until the node serves only the wiring is there.
type scrape struct {
	wiring  *bus.Wiring
	held    []status.Replica
	views   bus.ViewsReport
	checks  []shard.Check
	disk    bus.DiskStats
	store   store.Figures
	conns   bus.ConnStats
	repairs []status.Repair

	oneReplica bus.OneReplicaStatus
}

// sample is a value with its labels, those of the metric's table in their order.
type sample struct {
	value  float64
	labels []string
}

// metric is one line of what is shown; a metric without values is left out.
type metric struct {
	name, help string
	kind       prometheus.ValueType
	labels     []string
	read       func(s *scrape) []sample
}

// nodeCollector asks the loops when it is asked; between two scrapes nothing is done for the metrics but to count.
type nodeCollector struct {
	current      chan *bus.Wiring
	descriptions []*prometheus.Desc // of nodeMetrics
	seconds      *prometheus.Desc
	entries      *prometheus.Desc
	began        time.Time
}

// newCollector makes the collector of the node whose wiring is in a cell.
func newCollector(current chan *bus.Wiring) nodeCollector {
	c := nodeCollector{current: current, began: time.Now(),
		seconds: prometheus.NewDesc("tandem_commit_seconds",
			"Time of a synced write of the log, which is a batch of all shards.", nil, nil),
		entries: prometheus.NewDesc("tandem_commit_writes", "Writes of users in a synced write of the log.", nil, nil)}
	for _, m := range nodeMetrics {
		c.descriptions = append(c.descriptions, prometheus.NewDesc(m.name, m.help, m.labels, nil))
	}
	return c
}

// Describe describes nothing: which metrics there are depends on what the node holds.
func (c nodeCollector) Describe(chan<- *prometheus.Desc) {}

// Collect asks the loops, and gives out what they say.
func (c nodeCollector) Collect(out chan<- prometheus.Metric) {
	wiring := <-c.current
	c.current <- wiring
	s := scrape{wiring: wiring}
	for _, stage := range scrapeStages {
		s = stage(s)
	}
	for i, m := range nodeMetrics {
		for _, v := range m.read(&s) {
			out <- prometheus.MustNewConstMetric(c.descriptions[i], m.kind, v.value, v.labels...)
		}
	}
	if wiring.Started {
		out <- histogram.Metric{Description: c.seconds, Values: &s.disk.Seconds, Created: c.began}
		out <- histogram.Metric{Description: c.entries, Values: &s.disk.Entries, Created: c.began}
	}
}

// scrapeStages ask the loops, and judge what they say. The list never changes.
var scrapeStages = [...]func(s scrape) scrape{askReplicas, judgeNode, askStorage}

// askReplicas asks how the replicas and the view service are.
func askReplicas(s scrape) scrape {
	if s.wiring.Started {
		s.held, s.views = status.Replicas(&s.wiring.Node, &s.wiring.Replicas), bus.InspectViews(&s.wiring.Peers)
		s.repairs = status.Repairs(&s.wiring.Node, s.held)
		s.oneReplica = bus.QueryOneReplica(&s.wiring.Node)
	}
	return s
}

// judgeNode tells whether the node is ready.
func judgeNode(s scrape) scrape {
	p := shard.NodeStatus{Waiting: "it does not serve yet"}
	if s.wiring.Started {
		p = status.Node(&s.wiring.Node, &s.wiring.Storage, &s.wiring.Peers, s.held, s.views)
	}
	s.checks = shard.NodeChecks(p)
	return s
}

// askStorage asks for the figures of the disk, of RocksDB and of the connections.
func askStorage(s scrape) scrape {
	if !s.wiring.Started {
		return s
	}
	figures, conns := make(chan bus.DiskStats, 1), make(chan bus.ConnStats, 1)
	s.wiring.DiskStats <- figures
	s.wiring.ConnStats <- conns
	s.disk, s.conns, s.store = <-figures, <-conns, store.FiguresOf(s.wiring.DB)
	return s
}

const (
	scrapesAtOnce = 2
	scrapeFor     = 5 * time.Second
)

// Serve serves a node's metrics at an address, if there is one. Error: ErrSettings.
func Serve(listen string, current chan *bus.Wiring, output proc.Output, log *slog.Logger) error {
	if listen == "" {
		return nil
	}
	listener, err := net.Listen("tcp", listen)
	if err != nil {
		return fmt.Errorf("%w: --metrics-listen: expected host:port where nobody listens yet, found %q: %w",
			proc.ErrSettings, listen, err)
	}
	registry, dropped := prometheus.NewRegistry(), prometheus.CounterOpts{Name: "tandem_log_lines_dropped_total",
		Help: "Lines of the log that were dropped, since they could not be written."}
	build := prometheus.GaugeOpts{Name: "tandem_build_info", Help: "1, with what this program was built of.",
		ConstLabels: proc.BuildLabels("node")}
	registry.MustRegister(newCollector(current), collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		prometheus.NewCounterFunc(dropped, func() float64 { return float64(output.Dropped()) }),
		prometheus.NewGaugeFunc(build, func() float64 { return 1 }))
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{MaxRequestsInFlight: scrapesAtOnce,
		Timeout: scrapeFor}))
	server := &http.Server{Handler: mux, ReadTimeout: scrapeFor, WriteTimeout: 2 * scrapeFor, IdleTimeout: bus.IdleTimeout,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug)}
	go func() {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			log.Error("metrics are served no more", "error", err)
		}
	}()
	log.Info("serving metrics", "listen", listener.Addr())
	return nil
}
