package admission

import (
	"cmp"
	"net/http"
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tandem/gateway/metrics"
	"tandem/gateway/router"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/wire/host"
)

// defaultRequestsPerCPU is the default of --max-requests for each CPU.
const defaultRequestsPerCPU = 1000

// DefaultMaxRequests returns the default of --max-requests.
func DefaultMaxRequests() int { return defaultRequestsPerCPU * runtime.GOMAXPROCS(0) }

const (
	LargeUserBytes = 1 << 10  // a write with a body of more bytes than this is in class admit.Large
	maxQueuedBytes = 32 << 20 // the limit on the total size of the queued admit.Large writes
)

// minLaneNodes is the minimum number of nodes that get their own queues (lanes) in the gate. It is large enough for the
// cluster to grow while the gateway runs; a node whose number is beyond it shares the queues of another node. It is
// less than shard.MaxNodes because the gate scans all queues whenever a request finishes, so unused queues would slow
// down an overloaded gateway.
const minLaneNodes = shard.MaxGrownNodes + 1 // one extra, because a replacement joins before the old node leaves

// classNames and rejectionNames are the values of the "class" and "reason" labels of the admission metrics.
var (
	classNames = [admit.Classes]string{admit.Read: "read", admit.Write: "write", admit.Large: "large",
		admit.Lines: "lines", admit.List: "list", admit.Batch: "batch", admit.Lookup: "lookup"}
	rejectionNames = map[admit.Verdict]string{admit.Late: "late", admit.Full: "full", admit.Expired: "expired",
		admit.Hold: "held"}
)

// Config holds the settings from which a Gate's limits are derived.
type Config struct {
	Nodes          int // the number of nodes at start-up
	MaxRequests    int // 0 selects a default based on the number of CPUs
	MaxConnections int
	Deadline       time.Duration
}

// Gate limits the requests in flight: each request must Enter it, and is started, queued or rejected.
type Gate struct {
	State     chan admit.Gate // one-slot channel used as a lock: receive the state, change it, and send it back
	laneNodes int
	metrics   gateMetrics
}

// NewGate returns an idle gate and registers its metrics. Requests whose rejection is delayed (see Hold) may occupy at
// most seven eighths of the allowed connections.
func NewGate(c Config, m metrics.Metrics) *Gate {
	g := &Gate{State: make(chan admit.Gate, 1), laneNodes: max(c.Nodes, minLaneNodes), metrics: newGateMetrics(m)}
	g.State <- admit.New(admit.Limits{
		Nodes:    g.laneNodes,
		InFlight: cmp.Or(c.MaxRequests, DefaultMaxRequests()),
		Held:     c.MaxConnections - c.MaxConnections/8,
		Bytes:    maxQueuedBytes,
		Deadline: int64(c.Deadline),
	})
	registerGauges(m, g)

	return g
}

// Snapshot returns a shallow copy of the gate's state. Read only its counters, because its queues are still shared.
func Snapshot(g *Gate) admit.Gate {
	gate := <-g.State
	g.State <- gate
	return gate
}

// Pass records whether the gate started or rejected a request, or a group of a batch's lines.
type Pass struct {
	Ticket  admit.Ticket
	Verdict admit.Verdict
	Started int64 // when the work started, in ns on the boot-time clock; 0 if it is not running
}

// Enter waits until the work that t describes is started or rejected, and reports whether it was started. It stores the
// verdict in p, and stops waiting if the request r is canceled. Each Enter needs a Leave.
func Enter(g *Gate, p *Pass, t admit.Ticket, r *http.Request) bool {
	t.Node %= g.laneNodes
	now := host.Clock()
	gate, verdict, startBy := admit.Arrive(<-g.State, t, now)

	if verdict != admit.Wait {
		g.State <- gate
	} else {
		turn := make(chan admit.Verdict, 1)
		g.State <- admit.Enqueue(gate, t, turn, startBy)
		verdict = awaitTurn(turn, time.Duration(startBy-now), r)

		if verdict == admit.Wait {
			gate, withdrawn := admit.Withdraw(<-g.State, t, turn)
			g.State <- gate

			verdict = admit.Expired
			if !withdrawn {
				verdict = <-turn
			}
		}

		queued := now
		now = host.Clock()
		g.metrics.queueTimes[t.Class].Observe(time.Duration(now - queued).Seconds())
	}

	*p = Pass{Ticket: t, Verdict: verdict}
	if verdict == admit.Start {
		p.Started = now
		return true
	}

	countRejection(g, t.Class, verdict)

	return false
}

// awaitTurn returns the verdict received from turn, or admit.Wait if maxWait passes or r is canceled first.
func awaitTurn(turn <-chan admit.Verdict, maxWait time.Duration, r *http.Request) admit.Verdict {
	timeout := time.NewTimer(maxWait)
	defer timeout.Stop()

	select {
	case verdict := <-turn:
		return verdict
	case <-timeout.C:
	case <-r.Context().Done():
	}

	return admit.Wait
}

// countRejection counts rejected work in the metrics.
func countRejection(g *Gate, class admit.Class, verdict admit.Verdict) {
	limit := "active"
	if verdict != admit.Late && class == admit.Large {
		limit = "large"
	}

	g.metrics.rejected.WithLabelValues(classNames[class], rejectionNames[verdict]).Inc()
	if class != admit.Lines {
		g.metrics.limited.WithLabelValues(limit).Inc()
	}
}

// Leave records that the work of p has finished, and wakes the queued requests that can now start or have expired. It
// does nothing if the work was rejected or has already left.
func Leave(g *Gate, p *Pass) {
	if p.Started == 0 {
		return
	}

	now := host.Clock()
	gate := admit.Finish(<-g.State, p.Ticket, now-p.Started)
	p.Started = 0

	for gate.Queued != [admit.Classes]int{} {
		next, waiter, verdict := admit.Next(gate, now)
		gate = next
		if verdict == admit.Wait {
			break
		}
		waiter.Who.(chan admit.Verdict) <- verdict
	}

	g.State <- gate
}

// AllowRetry reports whether the retry budget allows one more retry, and if so deducts it from the budget. Retries that
// are needed for failover skip this check.
func AllowRetry(g *Gate) bool {
	gate, allowed := admit.SpendRetry(<-g.State)
	g.State <- gate

	if !allowed {
		g.metrics.retriesDeferred.Inc()
	}

	return allowed
}

// ForRouter returns the functions with which a router consults the gate.
func ForRouter(g *Gate) router.Gate {
	return router.Gate{
		InFlight:   func() int { return Snapshot(g).InFlight },
		AllowRetry: func() bool { return AllowRetry(g) },
	}
}

// Hold delays the rejection of a request that got the verdict admit.Hold, to slow down a client that retries without
// waiting. It reports whether, after the delay, the gateway has spare capacity for the connection's next request.
//
// A graceful shutdown does not interrupt Hold. The delayed requests are released anyway, because the load falls.
func Hold(g *Gate) (hasRoom bool) {
	released := make(chan bool, 1)
	gate, first := admit.EnqueueHeld(<-g.State, released, host.Clock())
	g.State <- gate

	if first {
		go releaseHeld(g)
	}

	return <-released
}

// releaseHeld periodically unblocks the calls of Hold whose delay is over. It returns when no call is blocked any more.
func releaseHeld(g *Gate) {
	tick := time.NewTicker(admit.ReleaseEvery)
	defer tick.Stop()

	for range tick.C {
		gate, released := admit.Release(<-g.State, host.Clock())
		g.State <- gate

		for _, who := range released.Who {
			who.(chan bool) <- released.HasRoom
		}
		if released.Last {
			return
		}
	}
}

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
