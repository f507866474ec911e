package admission

import (
	"cmp"
	"net/http"
	"runtime"
	"sync/atomic"
	"time"

	"tandem/gateway/metrics"
	"tandem/internal/delays"
	"tandem/internal/host"
	"tandem/router"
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

// Config holds the settings from which a Gate's limits are derived.
type Config struct {
	Nodes          int           // the number of nodes at start-up
	MaxRequests    int           // 0 selects a default based on the number of CPUs
	MaxConnections int           // of clients
	Deadline       time.Duration // the time allowed for a request, without any patience
	Intake         *Intake       // may be nil
}

// Gate limits the requests in flight: each request must Enter it, and is started, queued or rejected.
type Gate struct {
	LateAt atomic.Pointer[delays.Log] // when applications' reads or writes ended late

	intake    *Intake      // may be nil
	inbox     chan message // to runGate
	busy      atomic.Bool  // for router.Gate.IsBusy; runGate publishes it, so that the router need not wait
	laneNodes int          // how many nodes have their own queues; see minLaneNodes
	metrics   gateMetrics
}

// NewGate starts an idle gate and registers its metrics. Requests whose rejection is delayed (see Hold) may occupy at
// most seven eighths of the allowed connections.
func NewGate(c Config, m metrics.Metrics) *Gate {
	g := &Gate{
		intake:    c.Intake,
		inbox:     make(chan message, inboxSize),
		laneNodes: max(c.Nodes, minLaneNodes),
		metrics:   newGateMetrics(m),
	}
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
	HasLeft  bool          // the work was not started because its request was canceled in the queue
	Started  int64         // when the work started, in ns on the boot-time clock; 0 if it is not running
	reply    chan decision // from runGate; Recycle keeps it, to save an allocation for each request
}

// Recycle returns an unused pass with the memory of p, whose work must have left.
func Recycle(p *Pass) Pass { return Pass{reply: p.reply} }

// Enter waits until the work that t describes is started or rejected, and reports whether it was started. It stores the
// verdict in p, and stops waiting if the request r is canceled. Each Enter needs a Leave.
func Enter(g *Gate, p *Pass, t admit.Ticket, r *http.Request) bool {
	t.Node %= g.laneNodes
	if p.reply == nil {
		p.reply = make(chan decision, maxReplies)
	}

	// Ask the gate.
	g.inbox <- message{kind: arrive, ticket: t, reply: p.reply}
	d := <-p.reply
	if d.overloaded {
		t.Patience = 0
	}

	// Wait in its queue, if it says so.
	hasLeft := false
	if d.verdict == admit.Wait {
		queuedAt := d.at
		d.verdict = awaitVerdict(g, t, p.reply, time.Duration(d.startBy-host.Clock()), r)
		hasLeft = d.verdict != admit.Start && r.Context().Err() != nil
		d.at = host.Clock()
		g.metrics.queueTimes[t.Class].Observe(time.Duration(d.at - queuedAt).Seconds())
	}

	// A late request may use its patience after a stall, but not under overload. At first the two look alike: only the
	// number of requests behind this one tells them apart. So pass the Intake twice before asking again. During the
	// first wait those requests are read from their sockets, and during the second they reach the gate.
	needsPatience := t.Patience > 0 && d.at > d.startBy-t.Patience
	if needsPatience && d.verdict == admit.Start {
		AwaitIntake(g.intake)
		AwaitIntake(g.intake)
		if isOverloaded(g, p.reply) {
			g.inbox <- message{kind: finish, ticket: t}
			d.verdict = admit.Late
			t.Patience = 0
		}
	}

	// Record the verdict.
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

// isOverloaded asks the gate whether it is overloaded. The channel reply must be empty.
func isOverloaded(g *Gate, reply chan decision) bool {
	g.inbox <- message{kind: askOverload, reply: reply}
	return (<-reply).overloaded
}

// awaitVerdict returns the verdict on a queued ticket. It withdraws the ticket if maxWait passes or r is canceled
// first.
func awaitVerdict(g *Gate, t admit.Ticket, reply chan decision, maxWait time.Duration, r *http.Request) admit.Decision {
	select {
	case d := <-reply:
		return d.verdict
	case <-time.After(maxWait):
	case <-r.Context().Done():
	}

	// The gate may have started the work meanwhile. Either way, it sends exactly one verdict.
	g.inbox <- message{kind: withdraw, ticket: t, reply: reply}
	return (<-reply).verdict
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
	g.inbox <- message{kind: askTurn, lines: lines, reply: reply}
	return (<-reply).at
}

// EndTurn records that a bulk request has finished.
func EndTurn(g *Gate, lines int, began int64) {
	g.inbox <- message{kind: endTurn, lines: lines, took: host.Clock() - began}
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
		IsBusy:     func() bool { return g.busy.Load() },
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
