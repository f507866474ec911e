package unique

import (
	"slices"

	"tandem/shard"
)

// goal is what a job is for.
type goal uint8

const (
	writing    goal = iota + 1 // write a user, with tokens for the values that it gains
	finding                    // read the user that has a value
	rechecking                 // find out whether a reservation has changed since a lookup read it
	walking                    // make a reservation name an existing user, or find who else has the value
	sweeping                   // remove the owners that do not have a reservation's value
)

// Job is the state of a piece of work between two steps.
type Job struct {
	goal     goal
	asked    Kind   // of the round that awaits its responses; 0 before the first
	revision uint64 // of the constraints, in all requests since the job last began
	epoch    uint64 // of the user's shard, as last known; its tokens are valid up to it (rule R69)
	setbacks int    // how often the job has had to repeat a step under this revision
	slowest  int64  // the longest Known.Took so far, up to maxTook
	delayed  bool   // it has paused, or one of its requests has needed a retry

	user   shard.Record  // only the id is set, unless the write is a create
	wanted []Value       // the values to reserve; only a write can want several
	tokens []shard.Token // those that the last round of reservations has granted
	taken  Value         // a wanted value that another user has

	met     []owner  // the users to fence before the wanted values can be taken over
	owners  []string // of the reservation that was read last; a lookup removes those that it has asked
	holders []string // those that have its value

	constraint, sought string         // of a lookup
	vacant             bool           // it has found that no owner has the value
	seen               version        // of the reservation, when it read the owners from it
	former             []shard.Record // the owners that it has read, and that lack the value
}

// version identifies a state of a reservation. Its position is zero while there is no reservation.
type version struct {
	revision uint64 // of the constraints
	shard.Position
}

// owner is a user that the reservation of a wanted value names.
type owner struct {
	id    string
	value int         // the index in Job.wanted
	token shard.Token // the reservation's, as the job has found it
}

// Write returns the job that applies a change. The caller keeps the change, and sends it for each request of the kind
// WriteUser. A create reserves its values first. Any other write is tried first, because it seldom changes them.
func Write(op shard.Op, user *shard.Record) Job {
	job := Job{goal: writing, user: shard.Record{ID: user.ID}}
	if op == shard.Create {
		job.user = *user
	}

	return job
}

// Written is like Write, for a change that was sent without tokens. The first Step takes the response.
func Written(id string) Job { return Job{goal: writing, asked: WriteUser, user: shard.Record{ID: id}} }

// Find returns the job that reads the user with a value, given in its Canonical form. Its result is Found, Missing, or
// Unreserved if the named constraint is not verified.
func Find(name, value string) Job {
	return Job{goal: finding, constraint: name, sought: value}
}

// FormerOwners returns the users that a finished lookup has read, but that lack its value. Such a user may have changed
// to another value that the same query seeks (rule R114).
func FormerOwners(lookup *Job) []shard.Record { return lookup.former }

// Recheck returns the job that reads the reservation of a finished lookup again. Its result is Found if that has not
// changed, and otherwise Mismatch (rule R114).
func Recheck(lookup *Job) Job {
	return Job{goal: rechecking, constraint: lookup.constraint, sought: lookup.sought, seen: lookup.seen}
}

// Walk returns the job that reserves the value of an existing user. Its result has Holders.
func Walk(id string, v Value) Job {
	return Job{goal: walking, user: shard.Record{ID: id}, wanted: []Value{v}}
}

// IsDuplicate reports whether a walked user has the value of an earlier holder (rule R71). Holders keep their order,
// so a repeated walk counts the same users as the first.
func IsDuplicate(id string, holders []string) bool { return slices.Index(holders, id) > 0 }

// Sweep returns the job that deletes a reservation if it is stale.
func Sweep(r shard.Record) Job {
	job := Job{goal: sweeping, wanted: []Value{{Reservation: r.ID}}}
	meetOwners(&job, 0, shard.ReservationOf(&r))

	return job
}

// Known is what the caller of Step knows of the cluster. It may be outdated.
type Known struct {
	Constraints *shard.Constraints
	Views       []shard.View

	Took int64 // ns that the job's last round took, if it needed no retry; otherwise 0
}

// Kind is the kind of a job's request.
type Kind uint8

// The kinds of request.
const (
	WriteUser       Kind = iota + 1 // the caller's own change, with the Revision and Tokens of Request.Change
	ReadUser                        // a get, so Request.Change has no operation
	ReadReservation                 // likewise
	Reserve
	Fence
)

// Request is a change or a read for the leader of a shard.
type Request struct {
	Shard  int
	Change shard.Change
}

// Next is a job's next round of requests or, if Kind is 0, its result.
type Next struct {
	Kind     Kind
	Requests []Request // to be sent together; only Reserve and Fence can have several
	Pause    int64     // ns to wait before sending, so that jobs that race for a value do not undo each other for ever

	Reply   shard.Reply // the result of a write or a lookup
	Holders []string    // the result of a walk: the users with the value, in the order in which they were found
}

func single(kind Kind, c shard.Change) Next {
	return Next{Kind: kind, Requests: []Request{{Change: c}}}
}
