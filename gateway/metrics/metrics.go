// Package metrics defines the Prometheus metrics that the packages of the gateway share, and their registry.
package metrics

import (
	"crypto/tls"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"tandem/internal/delays"
	"tandem/internal/proc"
	"tandem/router"
	"tandem/shard"
	"tandem/shard/readiness"
	"tandem/wire/certs"
)

// The resolution of the native latency histogram.
const (
	NativeFactor     = 1.1 // the maximum ratio between the bounds of a bucket
	maxNativeBuckets = 160
)

// Metrics holds the shared metrics. See New and addHistograms for their names, labels and descriptions.
type Metrics struct {
	Registry *prometheus.Registry // served at GET /metrics

	CPUWaits *atomic.Pointer[delays.Log] // the recent waits for a CPU, which delays.WatchCPU records

	// Metrics of client requests.
	Requests     *prometheus.CounterVec
	Durations    *prometheus.HistogramVec
	Scans        prometheus.Histogram
	ScanReasons  *prometheus.CounterVec
	NodesTouched *prometheus.HistogramVec
	Unauthorized *prometheus.CounterVec
	Limited      *prometheus.CounterVec
	Panics       prometheus.Counter

	// Metrics of the list responses that are buffered until their clients read them.
	Buffered    *prometheus.GaugeVec
	BufferedMax *prometheus.GaugeVec
	BufferFull  prometheus.Counter
	SlowClients prometheus.Counter

	// Metrics of the change feeds.
	Feeds     prometheus.Gauge
	FeedLines *prometheus.CounterVec
	FeedEnds  *prometheus.CounterVec

	// Metrics of the nodes, and of the gateway's requests and connections to them.
	Attempts        prometheus.Histogram
	Retries         *prometheus.CounterVec
	ViewChanges     *prometheus.CounterVec
	LinksUp         *prometheus.GaugeVec
	LinksRejected   *prometheus.GaugeVec
	FailingChecks   *prometheus.GaugeVec
	UnderReplicated *prometheus.GaugeVec
}

// New creates the shared metrics in a new registry.
func New() Metrics {
	registry := prometheus.NewRegistry()
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		registry.MustRegister(c)
		return c
	}
	counters := func(name, help string, labels ...string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
		registry.MustRegister(c)
		return c
	}
	gauges := func(name, help string, labels ...string) *prometheus.GaugeVec {
		g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, labels)
		registry.MustRegister(g)
		return g
	}

	m := Metrics{
		Registry: registry,
		CPUWaits: new(atomic.Pointer[delays.Log]),

		Requests: counters("tandem_requests_total",
			"Completed requests, by operation and status.", "operation", "status"),
		ScanReasons: counters("tandem_scans_total",
			"Lists and counts that needed a scan and did not refuse it, by the reason in Tandem-Scan.", "reason"),
		Unauthorized: counters("tandem_unauthorized_total",
			"Unauthorized requests, by status: 401 without a valid token, 403 with the wrong role, host or origin.", "status"),
		Limited: counters("tandem_limited_total",
			"Rejected requests and connections, by limit: requests (--client-rate), connections "+
				"(--client-connections), active (overload), or large (too many writes larger than 1 KiB).", "limit"),
		Panics: counter("tandem_panics_total",
			"Panics in request handlers. Each is a bug in the gateway."),

		Buffered: gauges("tandem_unread_bytes",
			"Bytes of list responses that clients have not read yet, by list size.", "size"),
		BufferedMax: gauges("tandem_unread_most_bytes",
			"Limit for tandem_unread_bytes, by list size.", "size"),
		BufferFull: counter("tandem_lists_crowded_total",
			"Lists rejected because responses for slow clients had filled the buffer."),
		SlowClients: counter("tandem_slow_clients_total",
			"List responses that the client read too slowly, or not at all."),

		Feeds: gauges("tandem_feeds", "Open change feeds.").WithLabelValues(),
		FeedLines: counters("tandem_feed_lines_total",
			"Lines sent in change feeds, by kind: copy, write or reset.", "kind"),
		FeedEnds: counters("tandem_feed_ends_total",
			"Change feeds that ended or could not begin, by reason: caught_up, client, gap or unavailable.", "reason"),

		Retries: counters("tandem_retries_total",
			"Retries, by the reason why the previous attempt failed.", "reason"),
		ViewChanges: counters("tandem_view_changes_total",
			"Changes of shard views (a shard's leader and backup), by reason.", "reason"),
		LinksUp: gauges("tandem_links_up",
			"Open connections from this gateway to a node, by node.", "node"),
		LinksRejected: gauges("tandem_links_refused",
			"Connections to a node whose last handshake was rejected, by node and reason.", "node", "reason"),
		FailingChecks: gauges("tandem_node_lacks",
			"1 if a node's health check fails, by node and check. /readyz?verbose gives the reason.", "node", "check"),
		UnderReplicated: gauges("tandem_shards_under_replicated",
			"Shards that a node leads without a backup in sync. Only that node has their latest writes.", "node"),
	}
	addHistograms(&m)
	exportZeros(m)
	registerProcess(m)

	return m
}

// exportZeros creates the series whose labels are known in advance, so that they are exported as 0 before their first
// event.
func exportZeros(m Metrics) {
	for _, kind := range []string{"copy", "write", "reset"} {
		m.FeedLines.WithLabelValues(kind)
	}
	for _, reason := range []string{"caught_up", "client", "gap", "unavailable"} {
		m.FeedEnds.WithLabelValues(reason)
	}
	for _, reason := range router.RetryReasons {
		m.Retries.WithLabelValues(string(reason))
	}
	for _, reason := range shard.ViewChangeNames {
		m.ViewChanges.WithLabelValues(reason)
	}
}

// addHistograms creates and registers the histograms.
func addHistograms(m *Metrics) {
	m.Durations = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "tandem_request_seconds",
		Help:    "Request latency, by operation.",
		Buckets: []float64{.0005, .001, .002, .005, .01, .02, .05, .1, .15, .2, .25, .5, 1, 2, 5},

		// The console computes its percentiles from the native buckets, and Prometheus can scrape them too.
		NativeHistogramBucketFactor:    NativeFactor,
		NativeHistogramMaxBucketNumber: maxNativeBuckets,
	}, []string{"operation"})
	m.Scans = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "tandem_scan_seconds",
		Help:    "Latency of the lists and counts that may scan all users. tandem_request_seconds includes them.",
		Buckets: []float64{.05, .25, 1, 5, 30},
	})
	m.NodesTouched = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "tandem_nodes_touched",
		Help:    "Number of nodes that took part in a request, by operation.",
		Buckets: []float64{0, 1, 2, 3, 4, 5, 8, 16},
	}, []string{"operation"})
	m.Attempts = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "tandem_tries",
		Help:    "Number of attempts that were sent to nodes for one get or write.",
		Buckets: []float64{1, 2, 3, 5, 10, 20, 50},
	})
	m.Registry.MustRegister(m.Durations, m.Scans, m.NodesTouched, m.Attempts)
}

// registerProcess exports the metrics that describe the process itself.
func registerProcess(m Metrics) {
	build := prometheus.GaugeOpts{
		Name:        "tandem_build_info",
		Help:        "Always 1. The labels describe the build.",
		ConstLabels: proc.BuildLabels("gateway"),
	}
	clock := prometheus.GaugeOpts{Name: "tandem_clock_seconds", Help: "Unix time on the gateway's wall clock."}
	cpuWaits := prometheus.CounterOpts{
		Name: "tandem_cpu_waits_total",
		Help: "Waits of 20 ms or more for a CPU; at most one per second is counted.",
	}
	m.CPUWaits.Store(&delays.Log{})
	m.Registry.MustRegister(
		prometheus.NewCounterFunc(cpuWaits, func() float64 { return float64(m.CPUWaits.Load().Total) }),
		prometheus.NewGaugeFunc(clock, func() float64 { return float64(time.Now().UnixMilli()) / 1000 }),
		prometheus.NewGaugeFunc(build, func() float64 { return 1 }),
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
}

// RegisterDroppedLogs exports the number of log lines that an output has dropped.
func RegisterDroppedLogs(m Metrics, o proc.Output) {
	opts := prometheus.CounterOpts{
		Name: "tandem_log_lines_dropped_total",
		Help: "Log lines dropped because they could not be written.",
	}
	m.Registry.MustRegister(prometheus.NewCounterFunc(opts, func() float64 { return float64(o.Dropped()) }))
}

// RegisterTokenFile exports whether the gateway has to ignore its token file, as 1 or 0.
func RegisterTokenFile(m Metrics, invalid func() float64) {
	opts := prometheus.GaugeOpts{Name: "tandem_token_file_invalid", Help: "1 if the file of --tokens cannot be loaded."}
	m.Registry.MustRegister(prometheus.NewGaugeFunc(opts, invalid))
}

// RegisterCertificates exports when the certificates of a gateway or an aggregator expire. https may be nil.
func RegisterCertificates(registry prometheus.Registerer, source certs.Source, https *tls.Config) {
	for key := range certs.Expiries(source, https) {
		opts := prometheus.GaugeOpts{
			Name: "tandem_certificate_expires_seconds",
			Help: "Unix time at which the certificate that this process presents within its cluster expires.",
		}
		if key != certs.OfProcess {
			opts = prometheus.GaugeOpts{
				Name:        "tandem_other_certificate_expires_seconds",
				Help:        "Unix time at which the CA or the HTTPS certificate expires.",
				ConstLabels: prometheus.Labels{"certificate": key},
			}
		}

		expiry := func() float64 { return float64(certs.Expiries(source, https)[key].Unix()) }
		registry.MustRegister(prometheus.NewGaugeFunc(opts, expiry))
	}
}

// ForRouter returns the functions with which a router updates its metrics.
func ForRouter(m Metrics) router.Metrics {
	return router.Metrics{
		Attempts:    m.Attempts.Observe,
		Retried:     func(reason string) { m.Retries.WithLabelValues(reason).Inc() },
		ViewChanged: func(reason string) { m.ViewChanges.WithLabelValues(reason).Inc() },
		LinksUp:     func(node string, delta float64) { m.LinksUp.WithLabelValues(node).Add(delta) },
		LinksRejected: func(node string, reason shard.Misfit, delta float64) {
			m.LinksRejected.WithLabelValues(node, string(reason)).Add(delta)
		},
		NodeLeft: func(node string) { ForgetNode(m, node) },
	}
}

// ForgetNode removes all series of a node that has left the cluster.
func ForgetNode(m Metrics, name string) {
	for _, gauges := range []*prometheus.GaugeVec{m.LinksUp, m.LinksRejected, m.FailingChecks, m.UnderReplicated} {
		gauges.DeletePartialMatch(prometheus.Labels{"node": name})
	}
}

// SetNode updates the gauges of a node's failing checks and under-replicated shards. While the node is down, their
// values are unknown, so SetNode removes the node's series.
func SetNode(m Metrics, name string, up bool, failingChecks string, underReplicated int) {
	if !up {
		m.FailingChecks.DeletePartialMatch(prometheus.Labels{"node": name})
		m.UnderReplicated.DeleteLabelValues(name)
		return
	}

	m.UnderReplicated.WithLabelValues(name).Set(float64(underReplicated))
	for _, check := range readiness.NodeCheckNames {
		value := 0.0
		if readiness.FailsCheck(failingChecks, check) {
			value = 1
		}
		m.FailingChecks.WithLabelValues(name, check).Set(value)
	}
}
