package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"tandem/shard"
	"tandem/wire/certs"
	"tandem/wire/proc"
)

// The native buckets of a histogram: each is wider than the one before by this factor at most, and there are no more.
const (
	NativeFactor = 1.1
	nativeMost   = 160
)

// Metrics are what GET /metrics shows.
type Metrics struct {
	Registry     *prometheus.Registry
	Requests     *prometheus.CounterVec   // by operation and status
	Durations    *prometheus.HistogramVec // seconds, by operation
	NodesTouched *prometheus.HistogramVec // nodes, by operation
	Attempts     prometheus.Histogram     // of one get or write
	Retries      *prometheus.CounterVec   // by reason

	Buffered        *prometheus.GaugeVec // bytes, by size of list
	BufferedMax     *prometheus.GaugeVec // bytes, by size of list
	BufferFull      prometheus.Counter
	SlowClients     prometheus.Counter
	ViewChanges     *prometheus.CounterVec // by what changed
	Panics          prometheus.Counter
	LinksUp         *prometheus.GaugeVec // by node
	FailingChecks   *prometheus.GaugeVec // by node and check: 1 where the node says that it does not hold
	UnderReplicated *prometheus.GaugeVec // shards that are led without a backup in sync, by node
	LinksRejected   *prometheus.GaugeVec // connections, by node and reason

	Unauthorized *prometheus.CounterVec // requests without a token that allows them, by status
	Limited      *prometheus.CounterVec // requests and connections that were refused, by the limit
}

// New registers all metrics.
func New() Metrics {
	counters := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	m := Metrics{
		Registry: prometheus.NewRegistry(),
		Requests: counters("tandem_requests_total", "Requests answered, by operation and status.", "operation", "status"),
		Durations: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "tandem_request_seconds",
			Help:    "Time to answer, by operation.",
			Buckets: []float64{.0005, .001, .002, .005, .01, .02, .05, .1, .15, .2, .25, .5, 1},
			// for who scrapes them natively, and for the console's percentiles
			NativeHistogramBucketFactor: NativeFactor, NativeHistogramMaxBucketNumber: nativeMost}, []string{"operation"}),
		NodesTouched: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "tandem_nodes_touched",
			Help:    "Nodes that a request needed, by operation.",
			Buckets: []float64{0, 1, 2, 3, 4, 5, 8, 16}}, []string{"operation"}),
		Attempts: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "tandem_tries",
			Help:    "Tries that a get or a write needed.",
			Buckets: []float64{1, 2, 3, 5, 10, 20, 50}}),
		Retries: counters("tandem_retries_total", "Tries beyond the first one, by what became of the one before.", "reason"),
		Buffered: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tandem_unread_bytes",
			Help: "Bytes of lists that clients have not taken yet, by size of list."}, []string{"size"}),
		BufferedMax: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tandem_unread_most_bytes",
			Help: "How many bytes of lists may wait for clients, by size of list (--unread-mb)."}, []string{"size"}),
		BufferFull: prometheus.NewCounter(prometheus.CounterOpts{Name: "tandem_lists_crowded_total",
			Help: "Lists refused because others wait for slow clients to read them."}),
		SlowClients: prometheus.NewCounter(prometheus.CounterOpts{Name: "tandem_slow_clients_total",
			Help: "Lists that their client did not take, or not fast enough (--slow-kb)."}),
		ViewChanges: counters("tandem_view_changes_total", "Changes of the views of shards, by what changed.", "reason"),
		FailingChecks: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tandem_node_lacks",
			Help: "1 where a node lacks something that it needs, by node and check (/readyz?verbose has the reasons)."},
			[]string{"node", "check"}),
		UnderReplicated: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tandem_shards_under_replicated",
			Help: "Shards that a node leads without a backup in sync, by node: to lose it would lose them."},
			[]string{"node"}),
		LinksUp: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tandem_links_up",
			Help: "Connections that are up, by node."}, []string{"node"}),
		LinksRejected: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tandem_links_refused",
			Help: "Connections whose two sides do not fit, by node and by what does not."}, []string{"node", "reason"}),
		Unauthorized: counters("tandem_unauthorized_total",
			"Requests without a token that allows them, by status: 401 without one that holds, 403 of another role.", "status"),
		Limited: counters("tandem_limited_total",
			"By --client-rate (requests), --client-connections (connections), overload (active), or large users.", "limit"),
		Panics: prometheus.NewCounter(prometheus.CounterOpts{Name: "tandem_panics_total",
			Help: "Handlers that panicked: bugs of the gateway."}),
	}
	m.Registry.MustRegister(m.Requests, m.Durations, m.NodesTouched, m.Attempts, m.Retries, m.ViewChanges, m.Panics, m.Buffered,
		m.BufferedMax, m.BufferFull, m.SlowClients, m.LinksUp, m.FailingChecks, m.UnderReplicated, m.LinksRejected, m.Unauthorized,
		m.Limited, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	build := prometheus.GaugeOpts{Name: "tandem_build_info", Help: "1, with what this program was built of.",
		ConstLabels: proc.BuildLabels("gateway")}
	m.Registry.MustRegister(prometheus.NewGaugeFunc(build, func() float64 { return 1 }))
	for _, change := range shard.ChangeNames {
		m.ViewChanges.WithLabelValues(change)
	}
	return m
}

// RegisterDroppedLogs shows how many lines of the log were dropped.
func RegisterDroppedLogs(m Metrics, o proc.Output) {
	dropped := prometheus.CounterOpts{Name: "tandem_log_lines_dropped_total",
		Help: "Lines of the log that were dropped, since they could not be written."}
	m.Registry.MustRegister(prometheus.NewCounterFunc(dropped, func() float64 { return float64(o.Dropped()) }))
}

// SetNode shows what a node says that it lacks, and how many shards it leads without a backup
// in sync. Of one to which there is no connection that is not known, and nothing is shown.
func SetNode(m Metrics, name string, up bool, lacks string, underReplicated int) {
	if !up {
		m.FailingChecks.DeletePartialMatch(prometheus.Labels{"node": name})
		m.UnderReplicated.DeleteLabelValues(name)
		return
	}
	m.UnderReplicated.WithLabelValues(name).Set(float64(underReplicated))
	for _, check := range shard.NodeCheckNames {
		value := 0.0
		if shard.FailsCheck(lacks, check) {
			value = 1
		}
		m.FailingChecks.WithLabelValues(name, check).Set(value)
	}
}

// RegisterCertificate shows until when this gateway's certificate holds, if it has one.
func RegisterCertificate(m Metrics, source certs.Source) {
	if !source.On() {
		return
	}
	expires := prometheus.GaugeOpts{Name: "tandem_certificate_expires_seconds",
		Help: "When this gateway's certificate for the nodes expires, in seconds since 1970."}
	m.Registry.MustRegister(prometheus.NewGaugeFunc(expires, func() float64 {
		return float64(source.Now().Leaf.NotAfter.Unix())
	}))
}
