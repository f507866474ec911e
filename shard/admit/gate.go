package admit

// Class is a kind of work.
type Class int

// The classes of work. Those before List have a lane for each node.
const (
	Read  Class = iota // a read of one user
	Write              // a write of one small user
	Large              // a write of a large user; its cost is its bytes
	Lines              // lines of an admitted batch; they take no slot, and each short line costs 1
	List               // a list or count request
	Batch

	Classes = iota
)

// LinesPerNode is the max total cost of the batch lines that may be in flight to one node.
const LinesPerNode = 192

// share is the total cost that a lane may have in flight: normally, and while reads or small writes are queued.
type share struct{ normal, contended int }

// shares holds the share of each class. A gateway's connection to a node carries at most 1,000 requests. Allowing more
// large writes or batch lines concurrently would delay the node's other work, including its lease renewals.
var shares = [Classes]share{
	Read:  {900, 900},
	Write: {900, 900},
	Large: {96 << 10, 16 << 10},
	Lines: {LinesPerNode, 32},
	List:  {900, 4},
	Batch: {900, 2},
}

// Limits are the settings of a gate.
type Limits struct {
	Nodes    int
	InFlight int   // max requests in flight
	Held     int   // max requests whose rejection is being delayed
	Bytes    int   // max total size of the queued large writes
	Deadline int64 // total time allowed for a request, in ns
}

// Ticket describes work that wants to start.
type Ticket struct {
	Class     Class
	Node      int   // the node that leads the request's shard; 0 for a list or a batch
	Cost      int   // at least 1
	Deadline  int64 // when it must be finished
	Impatient bool  // the request immediately followed a rejection on the same connection
}

// Waiter is a ticket in a queue.
type Waiter struct {
	Who     any // the caller's handle, comparable and unique
	Cost    int
	StartBy int64
}

type lane struct {
	queue      []Waiter
	queuedCost int
	running    int
	cost       int   // total cost of the running work
	latency    int64 // moving average of the time from start to finish
}

// Gate is the state of a gateway's admission control.
type Gate struct {
	Limits   Limits
	InFlight int          // requests that have started and not finished
	Queued   [Classes]int // number of waiters in each class
	Held     int

	lanes         []lane // by class, then by node
	turn          int    // the lane that Next looks at first
	queuedBytes   int
	retryCredit   int
	holds         holds
	rejectionsDue int64 // when the budget of immediate rejections is full again
	lastRejected  int64 // when Arrive last rejected a ticket
}

// New returns an empty gate.
func New(limits Limits) Gate {
	return Gate{Limits: limits, lanes: make([]lane, Classes*limits.Nodes), retryCredit: maxRetryCredit}
}

// Verdict is the gate's decision about a ticket.
type Verdict int

// The verdicts. All after Wait are rejections.
const (
	Start   Verdict = iota // the work may start; call Finish when it is done
	Wait                   // the work must queue; call Enqueue before any other function
	Late                   // it was too old when the gateway read it
	Full                   // the queue ahead of it is too long
	Expired                // its turn did not come in time
	Hold                   // call EnqueueHeld, and reject it when Release returns it
)

// Arrive decides about a new ticket. startBy is the last moment at which it may start.
func Arrive(g Gate, t Ticket, now int64) (_ Gate, _ Verdict, startBy int64) {
	l := laneOf(&g, t)
	startBy = t.Deadline - reserve(t.Class, l.latency, g.Limits.Deadline)
	slack := startBy - now

	// By Little's law the lane finishes what it has in flight once per latency.
	wait := l.latency * int64(l.queuedCost) / int64(max(l.cost, t.Cost))

	delay := now - (t.Deadline - g.Limits.Deadline) + wait // from its arrival to its predicted start
	g.holds.sample.arrivals++
	g.holds.sample.inFlight += g.InFlight
	g.holds.sample.delay += delay

	if t.Impatient && mustHold(&g, delay) {
		g.Held++
		g.lastRejected = now
		return g, Hold, startBy
	}

	// Under sustained overload a long queue only adds latency, so the queue is kept shorter than during a burst.
	isSingle := t.Class == Read || t.Class == Write
	overloaded := g.lastRejected != 0 && now-g.lastRejected < g.Limits.Deadline
	standing := isSingle && overloaded && delay > g.Limits.Deadline/3
	if slack < 0 || standing && wait == 0 {
		verdict := reject(&g, t.Class, Late, now)
		return g, verdict, startBy
	}

	if len(l.queue) == 0 && hasSlot(&g, l, t.Class) && hasShare(l, t.Cost, shareOf(&g, t.Class)) {
		occupy(&g, l, t.Class, t.Cost)
		return g, Start, startBy
	}

	switch {
	case t.Class == Lines: // this queue is bounded by the number of batches in flight
		return g, Wait, startBy
	case wait > slack, standing, t.Class == Large && g.queuedBytes+t.Cost > g.Limits.Bytes:
		verdict := reject(&g, t.Class, Full, now)
		return g, verdict, startBy
	}

	return g, Wait, startBy
}

// Enqueue puts a ticket that has to wait at the end of its lane.
func Enqueue(g Gate, t Ticket, who any, startBy int64) Gate {
	l := laneOf(&g, t)
	l.queue = append(l.queue, Waiter{Who: who, Cost: t.Cost, StartBy: startBy})
	countQueued(&g, l, t.Class, t.Cost, 1)

	return g
}

// Withdraw takes a waiter out of its queue. It reports false if Next has returned the waiter already.
func Withdraw(g Gate, t Ticket, who any) (Gate, bool) {
	l := laneOf(&g, t)
	for i, w := range l.queue {
		if w.Who == who {
			copy(l.queue[1:], l.queue[:i]) // it is usually near the head
			dropHead(l)
			countQueued(&g, l, t.Class, t.Cost, -1)
			return g, true
		}
	}

	return g, false
}

// Finish frees what a started ticket took, and records how long it ran.
func Finish(g Gate, t Ticket, took int64) Gate {
	l := laneOf(&g, t)

	// The average spans about four times as many requests as are running, so that one stall does not dominate it.
	l.latency += (min(took, g.Limits.Deadline) - l.latency) / int64(4*l.running)
	l.running--
	l.cost -= t.Cost

	earned := t.Cost
	if t.Class != Lines {
		g.InFlight--
		earned = 1
	}
	g.retryCredit = min(g.retryCredit+earned, maxRetryCredit)

	return g
}

// Next removes a waiter from its queue and returns it with the verdict Start or Expired. It returns Wait if every
// waiter must keep waiting. After Finish, call Next until it returns Wait. Lanes are served round-robin.
func Next(g Gate, now int64) (Gate, Waiter, Verdict) {
	if g.Queued == [Classes]int{} {
		return g, Waiter{}, Wait
	}

	for i := range g.lanes {
		at := (g.turn + i) % len(g.lanes)
		l := &g.lanes[at]
		if len(l.queue) == 0 {
			continue
		}

		head, class := l.queue[0], Class(at/g.Limits.Nodes)
		expired := head.StartBy < now
		if !expired && !(hasSlot(&g, l, class) && hasShare(l, head.Cost, shareOf(&g, class))) {
			continue
		}

		dropHead(l)
		countQueued(&g, l, class, head.Cost, -1)
		if expired {
			return g, head, Expired
		}

		occupy(&g, l, class, head.Cost)
		g.turn = at + 1
		return g, head, Start
	}

	return g, Waiter{}, Wait
}

func laneOf(g *Gate, t Ticket) *lane { return &g.lanes[int(t.Class)*g.Limits.Nodes+t.Node] }

// reserve returns how much time must remain before the deadline for work to start. The lower bound covers ordinary
// jitter. The upper bound lets new requests start after a stall, so that the average latency can recover.
func reserve(class Class, latency, deadline int64) int64 {
	floor := deadline / 4
	if class == Lines { // the reserve was already applied to their batch
		floor = 0
	}

	return min(max(2*latency, floor), deadline/2)
}

// hasSlot reports whether a lane is within its part of the free slots.
func hasSlot(g *Gate, l *lane, class Class) bool {
	return class == Lines || 2*l.running < g.Limits.InFlight-g.InFlight
}

// shareOf returns the cost that a lane of a class may have in flight now.
func shareOf(g *Gate, class Class) int {
	if g.Queued[Read]+g.Queued[Write] > 0 {
		return shares[class].contended
	}

	return shares[class].normal
}

// hasShare reports whether a cost fits a lane's share. An idle lane takes any cost.
func hasShare(l *lane, cost, share int) bool { return l.running == 0 || l.cost+cost <= share }

func occupy(g *Gate, l *lane, class Class, cost int) {
	l.running++
	l.cost += cost
	if class != Lines {
		g.InFlight++
	}
}

func dropHead(l *lane) {
	l.queue[0] = Waiter{}
	l.queue = l.queue[1:]
}

// countQueued adds a waiter to the queue counters (sign 1) or subtracts it (sign -1).
func countQueued(g *Gate, l *lane, class Class, cost, sign int) {
	g.Queued[class] += sign
	l.queuedCost += sign * cost
	if class == Large {
		g.queuedBytes += sign * cost
	}
}
