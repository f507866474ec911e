package admit

// LinesPerNode is the maximum total Ticket.Cost of the batch lines that may be in flight to one node.
const LinesPerNode = 192

// share limits the total Ticket.Cost that one lane may have in flight. The contended limit applies while any read or
// small write is queued, and the normal limit otherwise.
type share struct{ normal, contended int }

// shares holds each class's limits on the cost in flight per lane. The limit of 900 stays below the 1,000 requests that
// a connection to a node can carry. Large, Lines and Lookup have tight limits, because more of that work at once would
// delay the node's other work, including its lease renewals.
var shares = [Classes]share{
	Read:   {normal: 900, contended: 900},
	Write:  {normal: 900, contended: 900},
	Large:  {normal: 96 << 10, contended: 16 << 10},
	Lines:  {normal: LinesPerNode, contended: 32},
	List:   {normal: 900, contended: 4},
	Batch:  {normal: 900, contended: 2},
	Lookup: {normal: 32, contended: 4},
}

// Waiter is a ticket in a queue.
type Waiter struct {
	Who     any   // the caller's identifier for the waiter; must be comparable and unique
	Cost    int   // as in Ticket
	StartBy int64 // the latest time at which it may start
}

// lane is the work of one class for one node.
type lane struct {
	queue      []Waiter // oldest first
	queuedCost int      // total cost of the queue
	running    int      // tickets that have started and not finished
	cost       int      // total cost of the running work
	latency    int64    // moving average of the time from start to finish
}

func laneOf(g *Gate, t Ticket) *lane { return &g.lanes[int(t.Class)*g.Limits.Nodes+t.Node] }

// hasSlot reports whether a lane may start another request: its running requests must number less than half of the
// gate's unused Limits.InFlight. Batch lines are exempt.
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

// hasShare reports whether a lane can start work of the given cost and keep its total cost in flight within share. An
// idle lane accepts any cost.
func hasShare(l *lane, cost, share int) bool { return l.running == 0 || l.cost+cost <= share }

// occupy records that work has started. Finish undoes it.
func occupy(g *Gate, l *lane, class Class, cost int) {
	l.running++
	l.cost += cost
	if class != Lines {
		g.InFlight++
	}
}

func dropHead(l *lane) {
	l.queue[0] = Waiter{} // so that Who can be collected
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
