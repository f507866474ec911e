package admit

// Class is a kind of work.
type Class int

// The classes of work. Read, Write, Large and Lines each have one lane (queue) per node.
const (
	Read   Class = iota // a read of one user
	Write               // a write of one small user
	Large               // a write of a large user; its Ticket.Cost is its size in bytes
	Lines               // lines of a running batch request; not counted in Gate.InFlight; a short line has Ticket.Cost 1
	List                // a list or count request
	Batch               // a batch request, whose lines then take tickets of their own
	Lookup              // a list or count of the users with one email

	Classes = iota
)

// Ticket describes work that wants to start.
type Ticket struct {
	Class          Class
	Node           int   // the node that leads the request's shard; 0 for a list, a lookup or a batch
	Cost           int   // how much of its lane's capacity the work takes, in a unit that depends on Class; at least 1
	Deadline       int64 // the time by which the work must be finished, in ns
	Patience       int64 // how much later it may be finished unless the gate IsOverloaded, in ns
	ImmediateRetry bool  // the request immediately followed a rejection on the same connection
	Bulk           bool  // the request is part of bulk work; see Turns
}

// WithRequests returns the ticket of a write that may have n requests in flight at once, because it reserves that many
// unique values. Each counts as a write, or together they would overfill the connections, which reads share.
func WithRequests(t Ticket, n int) Ticket {
	// In any class, that takes the same fraction of the lane as n small writes take of theirs.
	t.Cost = max(t.Cost, n*shares[t.Class].normal/shares[Write].normal)

	return t
}
