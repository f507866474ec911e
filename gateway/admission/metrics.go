package admission

import (
	"github.com/prometheus/client_golang/prometheus"

	"tandem/gateway/metrics"
	"tandem/shard/admit"
)

// classNames and rejectionNames are the values of the "class" and "reason" labels of the admission metrics.
var (
	classNames = [admit.Classes]string{admit.Read: "read", admit.Write: "write", admit.Large: "large",
		admit.Lines: "lines", admit.List: "list", admit.Batch: "batch", admit.Lookup: "lookup"}
	rejectionNames = map[admit.Decision]string{admit.Late: "late", admit.Full: "full", admit.Expired: "expired",
		admit.Hold: "held"}
)

// gateMetrics count the gate's decisions.
type gateMetrics struct {
	queueTimes [admit.Classes]prometheus.Observer // time spent queued, in seconds, by class
	rejected   *prometheus.CounterVec             // by class and reason
	// limited counts the same rejections, by the limit that was reached. The per-client limits also add to it.
	limited         *prometheus.CounterVec
	retriesDeferred prometheus.Counter
}

// newGateMetrics registers the metrics of the gate's decisions.
func newGateMetrics(shared metrics.Metrics) gateMetrics {
	m := gateMetrics{limited: shared.Limited}
	queueTimes := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "tandem_admission_wait_seconds",
		Help:    "Time that queued requests waited for admission, by class.",
		Buckets: []float64{.001, .005, .02, .05, .1, .15, .2}}, []string{"class"})
	m.rejected = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "tandem_admission_rejected_total",
		Help: "Requests, or groups of batch lines, that admission control rejected, by class and reason."},
		[]string{"class", "reason"})
	m.retriesDeferred = prometheus.NewCounter(prometheus.CounterOpts{Name: "tandem_retries_deferred_total",
		Help: "Times that a retry at a slow or busy node was postponed because the retry budget was empty."})
	shared.Registry.MustRegister(queueTimes, m.rejected, m.retriesDeferred)

	for class, name := range classNames {
		m.queueTimes[class] = queueTimes.WithLabelValues(name)
		for _, reason := range rejectionNames {
			m.rejected.WithLabelValues(name, reason)
		}
	}

	return m
}

// registerGauges registers the gauges of the gate's current load.
func registerGauges(m metrics.Metrics, g *Gate) {
	inFlight := prometheus.GaugeOpts{Name: "tandem_admission_in_flight",
		Help: "Requests to read or write users that have been admitted and have not finished."}
	held := prometheus.GaugeOpts{Name: "tandem_admission_held",
		Help: "Requests whose 503 is being delayed, because the client retried a rejected request without waiting."}
	m.Registry.MustRegister(
		prometheus.NewGaugeFunc(inFlight, func() float64 { return float64(Snapshot(g).InFlight) }),
		prometheus.NewGaugeFunc(held, func() float64 { return float64(Snapshot(g).Held) }))

	for class, name := range classNames {
		queued := prometheus.GaugeOpts{Name: "tandem_admission_queued",
			Help:        "Requests, or groups of batch lines, that are waiting for admission, by class.",
			ConstLabels: prometheus.Labels{"class": name}}
		m.Registry.MustRegister(prometheus.NewGaugeFunc(queued, func() float64 {
			return float64(Snapshot(g).Queued[class])
		}))
	}
}

// countRejection counts rejected work in the metrics.
func countRejection(g *Gate, class admit.Class, verdict admit.Decision) {
	limit := "active"
	if verdict != admit.Late && class == admit.Large {
		limit = "large"
	}

	g.metrics.rejected.WithLabelValues(classNames[class], rejectionNames[verdict]).Inc()
	if class != admit.Lines { // limited counts only whole requests
		g.metrics.limited.WithLabelValues(limit).Inc()
	}
}
