package unique

import "tandem/shard"

// goal is what a job is for.
type goal uint8

const (
	writing  goal = iota + 1 // write a user, with tokens for the values that it gains
	finding                  // read the user that has a value
	walking                  // make a reservation name an existing user, or find who else has the value
	sweeping                 // remove the owners that do not have a reservation's value
)

// Job is the state of a piece of work between two steps.
type Job struct {
	goal     goal
	asked    Kind   // the request that awaits its response; 0 before the first
	revision uint64 // of the constraints, in all requests since the job last began
	epoch    uint64 // of the user's shard, as last known; its tokens are valid up to it (rule R69)
	setbacks int    // how often the job has had to repeat a step under this revision
	slowest  int64  // the longest Known.Took so far, up to maxTook
	delayed  bool   // it has paused, or one of its requests has needed a retry

	user    shard.Record // only the id is set, unless the write is a create
	wanted  []Value      // the values that remain to be reserved; the job works on the first
	tokens  []shard.Token
	written bool   // the user's leader has found that the write lacks only tokens
	taken   string // the field whose value another user has

	reservation shard.Reservation // as it was last read
	unasked     []string          // the users that remain to be asked for its value, the current one first
	holders     []string          // those that have it
	vacant      bool              // a lookup has found that none has it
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
	return Job{goal: finding, wanted: []Value{{name, shard.ReservationID(name, value)}}}
}

// Walk returns the job that reserves the value of an existing user. Its result has Holders.
func Walk(id string, v Value) Job {
	return Job{goal: walking, user: shard.Record{ID: id}, wanted: []Value{v}}
}

// Sweep returns the job that deletes a reservation if it is stale.
func Sweep(r shard.Record) Job {
	return Job{goal: sweeping, wanted: []Value{{Reservation: r.ID}}, reservation: shard.ReservationOf(&r)}
}

// Known is what the caller of Step knows of the cluster. It may be outdated.
type Known struct {
	Constraints *shard.Constraints
	Views       []shard.View

	Took int64 // ns that the job's last request took, if it needed no retry; otherwise 0
}

// Kind is the kind of a job's request.
type Kind uint8

// The kinds of request.
const (
	WriteUser       Kind = iota + 1 // the caller's own change, with the Revision and Tokens of Next.Change
	ReadUser                        // a get, so Next.Change has no operation
	ReadReservation                 // likewise
	Reserve
	Fence
)

// Next is a job's next request or, if Kind is 0, its result.
type Next struct {
	Kind   Kind
	Shard  int
	Change shard.Change
	Pause  int64 // ns to wait before sending, so that jobs that race for a value do not undo each other for ever

	Reply   shard.Reply // the result of a write or a lookup
	Holders []string    // the result of a walk; more than one means that the value is shared
}
