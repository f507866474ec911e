package admission

import (
	"cmp"
	"net/http"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tandem/gateway/metrics"
	"tandem/gateway/router"
	"tandem/internal/delays"
	"tandem/internal/host"
	"tandem/shard"
	"tandem/shard/admit"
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
	rejectionNames = map[admit.Decision]string{admit.Late: "late", admit.Full: "full", admit.Expired: "expired",
		admit.Hold: "held"}
)

// Config holds the settings from which a Gate's limits are derived.
type Config struct {
	Nodes          int // the number of nodes at start-up
	MaxRequests    int // 0 selects a default based on the number of CPUs
	MaxConnections int
	Deadline       time.Duration
	Intake         *Intake // may be nil
}

// Gate limits the requests in flight: each request must Enter it, and is started, queued or rejected.
type Gate struct {
	LateAt atomic.Pointer[delays.Log] // when applications' reads or writes ended late

	intake    *Intake
	inbox     chan message         // to runGate
	busy      atomic.Pointer[bool] // published by runGate, so that the router need not wait for it
	laneNodes int
	metrics   gateMetrics
}

// NewGate starts an idle gate and registers its metrics. Requests whose rejection is delayed (see Hold) may occupy at
// most seven eighths of the allowed connections.
func NewGate(c Config, m metrics.Metrics) *Gate {
	g := &Gate{inbox: make(chan message, 1<<10), laneNodes: max(c.Nodes, minLaneNodes), metrics: newGateMetrics(m)}
	g.intake = c.Intake
	g.busy.Store(new(false))
	g.LateAt.Store(&delays.Log{})
	go runGate(g, admit.Limits{
		Nodes:    g.laneNodes,
		InFlight: cmp.Or(c.MaxRequests, DefaultMaxRequests()),
		Held:     c.MaxConnections - c.MaxConnections/8,
		Bytes:    maxQueuedBytes,
		Deadline: int64(c.Deadline),
	})
	registerGauges(m, g)

	return g
}

// SetDeadline changes Config.Deadline, from which the gate tells a ticket's age.
func SetDeadline(g *Gate, deadline time.Duration) {
	g.inbox <- message{kind: setDeadline, deadline: int64(deadline)}
}

// Snapshot returns a shallow copy of the gate's state. Read only its counters, because its queues are still shared.
func Snapshot(g *Gate) admit.Gate {
	snapshot := make(chan admit.Gate, 1)
	g.inbox <- message{kind: inspect, snapshot: snapshot}
	return <-snapshot
}

// Pass records whether the gate started or rejected a request, or a group of a batch's lines.
type Pass struct {
	Ticket   admit.Ticket // without its Patience, if the gate was overloaded
	Decision admit.Decision
	HasLeft  bool  // the work was not started because its request was canceled in the queue
	Started  int64 // when the work started, in ns on the boot-time clock; 0 if it is not running
	reply    chan decision
}

// Recycle returns an unused pass with the memory of p, whose work must have left.
func Recycle(p *Pass) Pass { return Pass{reply: p.reply} }

// Enter waits until the work that t describes is started or rejected, and reports whether it was started. It stores the
// verdict in p, and stops waiting if the request r is canceled. Each Enter needs a Leave.
func Enter(g *Gate, p *Pass, t admit.Ticket, r *http.Request) bool {
	t.Node %= g.laneNodes
	if p.reply == nil {
		p.reply = make(chan decision, 2)
	}
	g.inbox <- message{kind: arrive, ticket: t, reply: p.reply}
	d := <-p.reply
	if d.overloaded {
		t.Patience = 0
	}

	hasLeft := false
	if d.verdict == admit.Wait {
		queued := d.at
		d.verdict = awaitTurn(g, t, p.reply, time.Duration(d.startBy-host.Clock()), r)
		hasLeft = d.verdict != admit.Start && r.Context().Err() != nil
		d.at = host.Clock()
		g.metrics.queueTimes[t.Class].Observe(time.Duration(d.at - queued).Seconds())
	}

	// The first late requests of an overload look like those after a stall. So let the gate see what is behind them: by
	// the next round of the Intake that has been read from the sockets, and a second pass then queues behind it all.
	if needsPatience := t.Patience > 0 && d.at > d.startBy-t.Patience; needsPatience && d.verdict == admit.Start {
		AwaitIntake(g.intake)
		AwaitIntake(g.intake)
		if isOverloaded(g, p.reply) {
			g.inbox <- message{kind: finish, ticket: t}
			d.verdict, t.Patience = admit.Late, 0
		}
	}

	*p = Pass{Ticket: t, Decision: d.verdict, HasLeft: hasLeft, reply: p.reply}
	if d.verdict == admit.Start {
		p.Started = d.at
		return true
	}

	if !hasLeft {
		countRejection(g, t.Class, d.verdict)
	}

	return false
}

func isOverloaded(g *Gate, reply chan decision) bool {
	g.inbox <- message{kind: askOverload, reply: reply}
	return (<-reply).overloaded
}

// awaitTurn returns the verdict on a queued ticket. It withdraws the ticket if maxWait passes or r is canceled first.
func awaitTurn(g *Gate, t admit.Ticket, reply chan decision, maxWait time.Duration, r *http.Request) admit.Decision {
	select {
	case d := <-reply:
		return d.verdict
	case <-time.After(maxWait):
	case <-r.Context().Done():
	}

	g.inbox <- message{kind: withdraw, ticket: t, reply: reply}
	return (<-reply).verdict
}

// countRejection counts rejected work in the metrics.
func countRejection(g *Gate, class admit.Class, verdict admit.Decision) {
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
	if p.Started != 0 {
		g.inbox <- message{kind: finish, ticket: p.Ticket, took: host.Clock() - p.Started}
		p.Started = 0
	}
}

// AwaitTurn waits until a bulk request may begin, and returns that time, which the caller must pass to EndTurn.
func AwaitTurn(g *Gate, lines int) (began int64) {
	reply := make(chan decision, 1)
	g.inbox <- message{kind: askTurn, ticket: admit.Ticket{Cost: lines}, reply: reply}
	return (<-reply).at
}

// EndTurn records that a bulk request has finished.
func EndTurn(g *Gate, lines int, began int64) {
	g.inbox <- message{kind: endTurn, ticket: admit.Ticket{Cost: lines}, took: host.Clock() - began}
}

// AllowRetry reports whether the retry budget allows one more retry, and if so deducts it from the budget. Retries that
// are needed for failover skip this check.
func AllowRetry(g *Gate) bool {
	allowed := hasRoomAfter(g, retry)
	if !allowed {
		g.metrics.retriesDeferred.Inc()
	}

	return allowed
}

// ForRouter returns the functions with which a router consults the gate.
func ForRouter(g *Gate) router.Gate {
	return router.Gate{
		IsBusy:     func() bool { return *g.busy.Load() },
		AllowRetry: func() bool { return AllowRetry(g) },
	}
}

// Hold delays the rejection of a request that got the verdict admit.Hold, to slow down a client that retries without
// waiting. It reports whether, after the delay, the gateway has spare capacity for the connection's next request.
//
// A graceful shutdown does not interrupt Hold. The delayed requests are released anyway, because the load falls.
func Hold(g *Gate) (hasRoom bool) { return hasRoomAfter(g, hold) }

// hasRoomAfter sends a message of the kind hold or retry, and waits for the decision.
func hasRoomAfter(g *Gate, kind messageKind) bool {
	reply := make(chan decision, 1)
	g.inbox <- message{kind: kind, reply: reply}
	return (<-reply).hasRoom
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
