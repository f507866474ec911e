package unique

import (
	"slices"
	"strings"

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
	job.slowest = max(job.slowest, min(known.Took, maxTook))

	switch {
	case job.asked == 0:
		next = begin(&job, known)
	case job.asked == WriteUser:
		next = onWritten(&job, known, reply)
	case reply.Result == shard.Unreserved: // the constraints have changed (rule R70)
		job.setbacks++
		next = begin(&job, known)
	case job.asked == Reserve:
		next = onReserved(&job, reply)
	case job.asked == Fence:
		next = onFenced(&job, reply)
	default:
		next = onRead(&job, reply)
	}

	job.asked = next.Kind
	if next.Kind == 0 {
		return job, next
	}

	layout := shard.Layout{Shards: len(known.Views)}
	next.Shard, _ = shard.ShardOf(layout, next.Change.ID)
	if next.Kind != ReadUser {
		next.Change.Revision = job.revision
	}
	if next.Kind == Reserve && job.goal != sweeping && next.Change.Name == job.user.ID { // rule R69
		s, _ := shard.ShardOf(layout, job.user.ID)
		next.Change.Group = int64(known.Views[s].Epoch)
	}
	next.Pause = pauseBefore(&before, &job, known)

	return job, next
}

// pauseBefore returns the pause before a job's next request, given the job before and after a step. A writer that is
// about to fence an owner, or has been fenced, first leaves its rival the time for a request. On a slow cluster the two
// would otherwise void each other's tokens until their deadlines.
func pauseBefore(before, job *Job, known Known) int64 {
	s, _ := shard.ShardOf(shard.Layout{Shards: len(known.Views)}, job.user.ID)
	hasRival := len(before.tokens) == 0 || before.tokens[0].UpTo >= known.Views[s].Epoch // or else a view change

	var pause int64
	if job.setbacks > before.setbacks {
		pause = min(int64(firstPause)<<min(before.setbacks, 8), maxPause)
	}
	if job.goal == writing && hasRival && (pause > 0 || before.asked == Reserve && job.asked == Fence) {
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
		job.unasked = shard.Owners(&job.reservation)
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

	return Next{Kind: Reserve, Change: shard.Change{Op: shard.Reserve, ID: job.wanted[0].Reservation, Name: job.user.ID}}
}

// onWritten handles the response of the user's leader, which names one value at a time that lacks a token.
func onWritten(job *Job, known Known, reply *shard.Reply) Next {
	switch {
	case reply.Result != shard.Unreserved:
		return Next{Reply: *reply}
	case job.taken != "":
		return Next{Reply: shard.Reply{Result: shard.Taken, Record: shard.Record{Name: job.taken}}}
	}

	lacking := Value{Field: reply.Record.Name, Reservation: reply.Record.ID}
	isVoid := func(t shard.Token) bool { return t.Reservation == lacking.Reservation }
	kept := slices.DeleteFunc(slices.Clone(job.tokens), isVoid)
	if len(kept) < len(job.tokens) {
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
	r := &reply.Record

	switch {
	case reply.Result == shard.Mismatch && job.goal != sweeping: // another job was faster
		job.setbacks++
		job.holders = nil
		return reserveNext(job)

	case reply.Result == shard.Exists:
		job.reservation, job.holders = *r, nil
		job.unasked = shard.Owners(r)
		if i := slices.Index(job.unasked, job.user.ID); i < 0 && job.goal == walking {
			job.unasked = append(job.unasked, job.user.ID) // it may have lost the value since the scan
		} else if i >= 0 && job.goal == writing {
			job.unasked = slices.Delete(job.unasked, i, i+1)
		}
		return fenceNext(job)

	case job.goal != writing:
		return Next{Holders: job.holders}
	}

	job.tokens = append(job.tokens, shard.Token{Reservation: r.ID, Epoch: r.Epoch, LSN: r.LSN, UpTo: uint64(r.Group)})
	job.wanted = job.wanted[1:]

	return reserveNext(job)
}

// fenceNext returns the request that fences the next of a reservation's owners. Only the first owner can have a token.
func fenceNext(job *Job) Next {
	r := &job.reservation
	token := shard.Token{Reservation: r.ID, Epoch: r.Epoch, LSN: r.LSN}
	if first, _, _ := strings.Cut(r.Name, ","); first == job.unasked[0] {
		token.UpTo = uint64(r.Group)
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
			return Next{Reply: shard.Reply{Result: shard.Taken, Record: shard.Record{Name: job.taken}}}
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

	r := &job.reservation
	owners := strings.Join(job.holders[:min(len(job.holders), shard.MaxOwners)], ",")
	if job.goal == writing {
		owners = job.user.ID
	} else if owners == r.Name {
		return Next{Holders: job.holders}
	}

	unchanged := shard.Condition{Kind: shard.OneOf, Versions: []shard.Position{{Epoch: r.Epoch, LSN: r.LSN}}}

	return Next{Kind: Reserve, Change: shard.Change{Op: shard.Reserve, ID: r.ID, Name: owners, Match: unchanged}}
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
		job.unasked = shard.Owners(&reply.Record)
	default:
		return Next{Reply: shard.Reply{Result: shard.Missing}}
	}

	if len(job.unasked) == 0 {
		job.vacant = true
		return Next{Kind: ReadReservation, Change: shard.Change{ID: wanted.Reservation}}
	}

	return Next{Kind: ReadUser, Change: shard.Change{ID: job.unasked[0]}}
}
