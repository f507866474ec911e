package admission

import (
	"github.com/prometheus/client_golang/prometheus"

	"tandem/gateway/metrics"
	"tandem/shard/admit"
)

// gateMetrics count the gate's decisions.
type gateMetrics struct {
	queueTimes      [admit.Classes]prometheus.Observer // seconds
	rejected        *prometheus.CounterVec             // by class and reason
	limited         *prometheus.CounterVec             // rejections by limit; the per-client limits count here too
	retriesDeferred prometheus.Counter
}

// newGateMetrics registers the metrics of the gate's decisions.
func newGateMetrics(shared metrics.Metrics) gateMetrics {
	m := gateMetrics{limited: shared.Limited}
	queueTimes := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "tandem_admission_wait_seconds",
		Help:    "Time that queued requests waited for admission, by class.",
		Buckets: []float64{.001, .005, .02, .05, .1, .15, .2}}, []string{"class"})
	m.rejected = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "tandem_admission_rejected_total",
		Help: "Work that was rejected before it started, by class and reason."}, []string{"class", "reason"})
	m.retriesDeferred = prometheus.NewCounter(prometheus.CounterOpts{Name: "tandem_retries_deferred_total",
		Help: "Times that a retry at a slow or busy node was put off because the retry budget was empty."})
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
	inFlight := prometheus.GaugeOpts{Name: "tandem_admission_in_flight", Help: "Requests for users that are being served."}
	held := prometheus.GaugeOpts{Name: "tandem_admission_held", Help: "Immediate retries whose rejection is being delayed."}
	m.Registry.MustRegister(
		prometheus.NewGaugeFunc(inFlight, func() float64 { return float64(Snapshot(g).InFlight) }),
		prometheus.NewGaugeFunc(held, func() float64 { return float64(Snapshot(g).Held) }))

	for class, name := range classNames {
		queued := prometheus.GaugeOpts{Name: "tandem_admission_queued", Help: "Work that waits to start, by class.",
			ConstLabels: prometheus.Labels{"class": name}}
		m.Registry.MustRegister(prometheus.NewGaugeFunc(queued, func() float64 {
			return float64(Snapshot(g).Queued[class])
		}))
	}
}
