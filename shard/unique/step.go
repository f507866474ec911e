package unique

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"tandem/shard"
)

// The pauses of writers that race for a value, in ns. Each has up to as much again as jitter.
const (
	firstPause = 1000 * 1000 // after a setback; it doubles with each further one
	maxPause   = 16 * firstPause
	maxTook    = 25 * firstPause // the longest request that a pause allows for
)

// Step takes the result of a job's last request, and returns the job and what follows. reply is nil in a job's first
// step, and never a refusal: the caller repeats a refused request, or gives up. The job that was passed in must not be
// used again.
func Step(job Job, known Known, reply *shard.Reply) (Job, Next) {
	var next Next
	before := job
	layout := shard.Layout{Shards: len(known.Views)}
	own, _ := shard.ShardOf(layout, job.user.ID)
	job.epoch = known.Views[own].Epoch
	job.slowest = max(job.slowest, min(known.Took, maxTook))
	job.delayed = job.delayed || (reply != nil && known.Took == 0)
	outdated := reply != nil && reply.Result == shard.Unreserved && job.asked != WriteUser

	switch {
	case job.asked == 0:
		next = begin(&job, known)
	case job.asked == WriteUser:
		next = onWritten(&job, known, reply)
	case outdated: // the constraints have changed (rule R70)
		job.setbacks++
		next = begin(&job, known)
	case job.asked == Reserve:
		next = onReserved(&job, reply)
	case job.asked == Fence:
		next = onFenced(&job, reply)
	default:
		next = onRead(&job, reply)
	}

	if job.revision != before.revision { // the job has caught up, so it has nothing to wait for
		job.setbacks = 0
	}
	job.asked = next.Kind
	if next.Kind == 0 {
		return job, next
	}

	next.Shard, _ = shard.ShardOf(layout, next.Change.ID)
	if next.Kind != ReadUser {
		next.Change.Revision = job.revision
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

// pauseBefore returns the pause before a job's next request, given the job before and after a step. A writer that is
// about to fence an owner, or has been fenced, first leaves its rival the time for a request. On a slow cluster the two
// would otherwise void each other's tokens until their deadlines. Most owners are not rivals, so a writer that has
// been delayed once keeps the time that it has left, until it loses a race.
func pauseBefore(before, job *Job, outdated bool) int64 {
	setBack := job.setbacks > before.setbacks
	meetsOwner := before.asked == Reserve && job.asked == Fence
	hurries := job.delayed && job.setbacks == 0
	yields := (setBack || meetsOwner) && !hurries

	var pause int64
	if setBack {
		pause = min(int64(firstPause)<<min(before.setbacks, 8), maxPause)
	}
	if job.goal == writing && yields && !outdated {
		pause = max(pause, job.slowest)
	}
	if pause == 0 {
		return 0
	}

	return pause + int64(xxhash.Sum64String(job.user.ID)>>(before.setbacks%32)%uint64(pause))
}

// begin returns a job's first request under the known constraints. What it has learned under others is void.
func begin(job *Job, known Known) Next {
	job.revision = known.Constraints.Revision
	job.tokens, job.holders = nil, nil
	job.vacant = false

	switch job.goal {
	case finding:
		if shard.ConstraintOn(known.Constraints, job.wanted[0].Field).State != shard.Verified { // rule R72
			return Next{Reply: shard.Reply{Result: shard.Unreserved}}
		}
		return Next{Kind: ReadReservation, Change: shard.Change{ID: job.wanted[0].Reservation}}
	case sweeping:
		job.unasked = job.reservation.Owners
		return fenceNext(job)
	case writing:
		job.wanted = slices.DeleteFunc(Gained(known.Constraints.List, &shard.Record{}, &job.user),
			func(v Value) bool { return v.Reservation == "" }) // the leader rejects those
	}

	return reserveNext(job)
}

// reserveNext returns the request for the next wanted value, or for the user's write once there is none.
func reserveNext(job *Job) Next {
	if len(job.wanted) == 0 {
		return Next{Kind: WriteUser, Change: shard.Change{ID: job.user.ID, Tokens: slices.Clip(job.tokens)}}
	}

	return Next{Kind: Reserve, Change: shard.ReserveFor(job.wanted[0].Reservation, []string{job.user.ID}, job.epoch)}
}

// onWritten handles the response of the user's leader, which names one value at a time that lacks a token.
func onWritten(job *Job, known Known, reply *shard.Reply) Next {
	switch {
	case reply.Result != shard.Unreserved:
		return Next{Reply: *reply}
	case job.taken != "":
		return Next{Reply: shard.Reply{Result: shard.Taken, Field: job.taken}}
	}

	lacking := Value{Field: reply.Field, Reservation: reply.Record.ID}
	isVoid := func(t shard.Token) bool { return t.Reservation == lacking.Reservation }
	kept := slices.DeleteFunc(slices.Clone(job.tokens), isVoid)
	isExpired := func(t shard.Token) bool { return t.UpTo < job.epoch }
	if len(kept) < len(job.tokens) && !slices.ContainsFunc(job.tokens, isExpired) { // a view change is not a lost race
		job.setbacks++
	}
	if job.revision != known.Constraints.Revision {
		job.revision, kept = known.Constraints.Revision, nil
	}
	job.tokens, job.wanted = kept, []Value{lacking}
	job.written = true

	return reserveNext(job)
}

// onReserved handles the response of the reservation's leader.
func onReserved(job *Job, reply *shard.Reply) Next {
	r := shard.ReservationOf(&reply.Record)

	switch {
	case reply.Result == shard.Mismatch && job.goal != sweeping:
		// Another job was faster, unless the reservation names this user. Then the request has met its own earlier
		// attempt, as after a failover, which leaves no time for a pause.
		if !slices.Equal(r.Owners, []string{job.user.ID}) {
			job.setbacks++
		}
		job.holders = nil
		return reserveNext(job)

	case reply.Result == shard.Exists:
		job.reservation, job.holders = r, nil
		job.unasked = slices.Clone(r.Owners)
		if i := slices.Index(job.unasked, job.user.ID); i < 0 && job.goal == walking {
			job.unasked = append(job.unasked, job.user.ID) // it may have lost the value since the scan
		} else if i >= 0 && job.goal == writing {
			job.unasked = slices.Delete(job.unasked, i, i+1)
		}
		return fenceNext(job)

	case job.goal != writing:
		return Next{Holders: job.holders}
	}

	job.tokens = append(job.tokens, r.Token)
	job.wanted = job.wanted[1:]

	return reserveNext(job)
}

// fenceNext returns the request that fences the next of a reservation's owners. Only the first owner can have a token.
func fenceNext(job *Job) Next {
	token := job.reservation.Token
	if job.unasked[0] != job.reservation.Owners[0] {
		token.UpTo = 0
	}

	return Next{Kind: Fence, Change: shard.Change{Op: shard.Fence, ID: job.unasked[0], Tokens: []shard.Token{token}}}
}

// onFenced records whether an owner has the value. After the last owner, it replaces those that do not, provided that
// the reservation is still the one that was fenced.
func onFenced(job *Job, reply *shard.Reply) Next {
	if reply.Result == shard.Taken && job.goal == writing {
		// The write may be the retry of one that has succeeded, or fail for a reason that takes precedence. Only the
		// user's leader knows.
		job.taken, job.wanted = job.wanted[0].Field, nil
		if job.written {
			return Next{Reply: shard.Reply{Result: shard.Taken, Field: job.taken}}
		}
		return reserveNext(job)
	}

	if reply.Result == shard.Taken {
		job.holders = append(job.holders, job.unasked[0])
	}
	job.unasked = job.unasked[1:]
	if len(job.unasked) > 0 {
		return fenceNext(job)
	}

	owners := job.holders[:min(len(job.holders), shard.MaxOwners)]
	if job.goal == writing {
		owners = []string{job.user.ID}
	} else if slices.Equal(owners, job.reservation.Owners) {
		return Next{Holders: job.holders}
	}

	var upTo uint64
	if slices.Equal(owners, []string{job.user.ID}) {
		upTo = job.epoch
	}
	fenced := job.reservation.Token
	change := shard.ReserveFor(fenced.Reservation, owners, upTo)
	change.Match = shard.Condition{Kind: shard.OneOf, Versions: []shard.Position{{Epoch: fenced.Epoch, LSN: fenced.LSN}}}

	return Next{Kind: Reserve, Change: change}
}

// onRead continues a lookup. An owner without the value means that nobody had it at some moment since the reservation
// was read, because nobody else can take it until the owner has given it up (rule R72). That holds only if the
// constraint was not dropped meanwhile, so the reservation's leader is then asked again, under the same revision.
func onRead(job *Job, reply *shard.Reply) Next {
	wanted := job.wanted[0]

	switch {
	case job.asked == ReadUser:
		values := Gained([]shard.Constraint{{Field: wanted.Field}}, &shard.Record{}, &reply.Record)
		if reply.Result == shard.Found && Includes(values, wanted.Reservation) {
			return Next{Reply: *reply}
		}
		job.unasked = job.unasked[1:]
	case reply.Result == shard.Found && !job.vacant:
		job.unasked = shard.ReservationOf(&reply.Record).Owners
	default:
		return Next{Reply: shard.Reply{Result: shard.Missing}}
	}

	if len(job.unasked) == 0 {
		job.vacant = true
		return Next{Kind: ReadReservation, Change: shard.Change{ID: wanted.Reservation}}
	}

	return Next{Kind: ReadUser, Change: shard.Change{ID: job.unasked[0]}}
}
