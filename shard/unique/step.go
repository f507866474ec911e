package unique

import (
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"tandem/shard"
)

// The pauses of writers that race for a value, in ns. Each has up to as much again as jitter.
const (
	firstPause = int64(time.Millisecond) // after a setback; it doubles with each further one
	maxPause   = 16 * firstPause
	maxTook    = 25 * firstPause // the longest request that a pause allows for
)

// Step takes the results of a job's last round, in the order of its requests, and returns the job and what follows.
// There are none in a job's first step, and none is a refusal: the caller repeats a refused request, or gives up. The
// job that was passed in must not be used again.
func Step(job Job, known Known, replies []shard.Reply) (Job, Next) {
	var next Next
	before := job
	layout := shard.Layout{Shards: len(known.Views)}
	own, _ := shard.ShardOf(layout, job.user.ID)
	job.epoch = known.Views[own].Epoch
	job.slowest = max(job.slowest, min(known.Took, maxTook))
	job.delayed = job.delayed || (len(replies) > 0 && known.Took == 0)
	isUnreserved := func(r shard.Reply) bool { return r.Result == shard.Unreserved }
	outdated := job.asked != WriteUser && slices.ContainsFunc(replies, isUnreserved)

	switch {
	case job.asked == 0:
		next = begin(&job, known)
	case job.asked == WriteUser:
		next = onWritten(&job, known, &replies[0])
	case outdated: // the constraints have changed (rule R70)
		job.setbacks++
		next = begin(&job, known)
	case job.asked == Reserve:
		next = onReserved(&job, replies)
	case job.asked == Fence:
		next = onFenced(&job, replies)
	case job.goal == rechecking:
		next = onRechecked(&job, &replies[0])
	default:
		next = onRead(&job, &replies[0])
	}

	if job.revision != before.revision { // the job has caught up, so it has nothing to wait for
		job.setbacks = 0
	}
	job.asked = next.Kind
	if next.Kind == 0 {
		return job, next
	}

	for i := range next.Requests {
		r := &next.Requests[i]
		r.Shard, _ = shard.ShardOf(layout, r.Change.ID)
		if next.Kind != ReadUser {
			r.Change.Revision = job.revision
		}
	}
	next.Pause = pauseBefore(&before, &job, outdated)
	job.delayed = job.delayed || next.Pause > 0

	return job, next
}

// FirstNode returns the node at which a job first tries a request. bypassed has a bit for each leader whose backup has
// answered an earlier request of the job. If the caller cannot reach such a leader, each step would cost a timeout.
func FirstNode(v shard.View, bypassed uint64) int {
	if v.InSync && bypassed>>v.Leader&1 == 1 {
		return v.Backup // it relays the request (rule R21)
	}

	return v.Leader
}

// pauseBefore returns the pause before a job's next round, given the job before and after a step. A writer that is
// about to fence an owner, or has been fenced, first leaves its rival the time for a request. On a slow cluster the two
// would otherwise void each other's tokens until their deadlines. Most owners are not rivals, so a writer that has
// been delayed once keeps the time that it has left, until it loses a race.
func pauseBefore(before, job *Job, outdated bool) int64 {
	setBack := job.setbacks > before.setbacks
	meetsOwner := before.asked == Reserve && job.asked == Fence
	hurries := job.delayed && job.setbacks == 0
	yields := (setBack || meetsOwner) && !hurries
	if meetsOwner && goesFirst(job) {
		return 0
	}

	var pause int64
	if setBack {
		const maxShift = 8 // beyond maxPause, and far from an overflow
		pause = min(firstPause<<min(before.setbacks, maxShift), maxPause)
	}
	if job.goal == writing && yields && !outdated {
		pause = max(pause, job.slowest)
	}
	if pause == 0 {
		return 0
	}

	// Step must be deterministic, so the jitter comes from the user's id. It changes with each setback.
	jitter := xxhash.Sum64String(job.user.ID) >> (before.setbacks % 32)

	return pause + int64(jitter%uint64(pause))
}

// goesFirst reports whether a writer has some of its tokens, and a lower id than the owners of its other values. If
// writers have divided the values among them, none can finish, so one must not wait for the others (rule R105).
func goesFirst(job *Job) bool {
	return len(job.tokens) > 0 && !slices.ContainsFunc(job.met, func(o owner) bool { return o.id < job.user.ID })
}

// begin returns a job's first round under the known constraints. What it has learned under others is void.
func begin(job *Job, known Known) Next {
	job.revision = known.Constraints.Revision
	job.tokens, job.holders = nil, nil
	job.vacant = false

	switch job.goal {
	case finding:
		if shard.ConstraintOn(known.Constraints, job.constraint).State != shard.Verified { // rule R72
			return Next{Reply: shard.Reply{Result: shard.Unreserved}}
		}
		return readReservation(job)
	case rechecking:
		return readReservation(job)
	case sweeping:
		return fenceAll(job)
	case writing:
		job.wanted = slices.DeleteFunc(Gained(known.Constraints.List, &shard.Record{}, &job.user),
			func(v Value) bool { return v.Reservation == "" }) // the leader rejects those
	}
	job.met = nil

	return reserveAll(job)
}

func readReservation(job *Job) Next {
	return single(ReadReservation, shard.Change{ID: shard.ReservationID(job.constraint, job.sought)})
}

// onRead continues a lookup. An owner without the value means that nobody had it at some moment since the reservation
// was read, because nobody else can take it until the owner has given it up (rule R72). That holds only if the
// constraint was not dropped meanwhile, so the reservation's leader is then asked again, under the same revision.
func onRead(job *Job, reply *shard.Reply) Next {
	if job.asked == ReadReservation && !job.vacant {
		job.seen = versionIn(job, reply)
	}

	switch {
	case job.asked == ReadUser:
		if reply.Result == shard.Found && hasValue(&reply.Record, job.constraint, job.sought) {
			return Next{Reply: *reply}
		}
		if reply.Result == shard.Found {
			job.former = append(job.former, reply.Record)
		}
		job.owners = job.owners[1:]
	case reply.Result == shard.Found && !job.vacant: // the first read of the reservation
		job.owners = shard.ReservationOf(&reply.Record).Owners
	default: // there is no reservation, or its second read has confirmed the revision
		return Next{Reply: shard.Reply{Result: shard.Missing}}
	}

	if len(job.owners) == 0 {
		job.vacant = true
		return readReservation(job) // to confirm the revision
	}

	return single(ReadUser, shard.Change{ID: job.owners[0]})
}

// onRechecked compares versions rather than owners, because another user may have had the value in between.
func onRechecked(job *Job, reply *shard.Reply) Next {
	if versionIn(job, reply) != job.seen {
		return Next{Reply: shard.Reply{Result: shard.Mismatch}}
	}

	return Next{Reply: shard.Reply{Result: shard.Found}}
}

// versionIn returns the version of the reservation that a job has just read.
func versionIn(job *Job, reply *shard.Reply) version {
	return version{job.revision, shard.Position{Epoch: reply.Record.Epoch, LSN: reply.Record.LSN}}
}
