package router

import (
	"cmp"
	"errors"
	"math"
	"time"

	"tandem/internal/host"
	"tandem/shard/unique"
	"tandem/wire"
	"tandem/wire/api"
)

// This file runs gets and writes.
//
//   - An operation is one get or write.
//   - An attempt is one transmission of an operation to a node. Each attempt gets exactly one reply from its link: the
//     node's response, or an error. The attempt is pending until then, even if it has timed out.
//   - A wave is a set of operations that one goroutine runs concurrently. Most waves have only one.
//
// Two things hold attempts back under overload. The retry budget limits the rate of retries at slow or busy nodes. A
// pace spaces out the attempts at a node that has not started earlier ones in time.
//
// An operation that involves a unique value takes several steps, such as reserving the value and then writing the user.
// Each step has its own request and attempts. A step with several requests runs them as a nested wave. Other operations
// have no steps, so you can skip both at first.

// Wave holds the operations for a call of Do. Create it with NextWave.
type Wave struct {
	Operations []Operation
	Cancel     <-chan struct{} // once it is closed, Do acts as if the deadline had passed; may be nil
	Expires    int64           // if not 0, the deadline is no later than this

	// Expiry is the reading of the cluster's clock after which no write may start. If it is 0, the first attempt sets it.
	// It is never converted again, so a stop of this machine's clock cannot extend it (rule R118).
	Expiry int64

	// HasLeft, if not nil, reports whether the client has stopped waiting. A client that gave up may have sent a newer
	// write, which an attempt of this one would overwrite, so that is like Cancel. Do asks before it sends anything.
	HasLeft func(now int64) bool

	replies chan reply // has room for every reply that can be pending, so links never block
	timer   *time.Timer
	meter   wire.Meter // zero before the first request
	size    int        // the sum of the sizes of the requests so far
	began   int64      // when Do was called
	shared  bool       // a link or a Timing still refers to this wave, so it must not be reused

	nesting // zero unless the wave is nested
}

// Operation is a get or a write. The caller sets Message and Conditions, and Do sets Outcome. Message and Conditions
// must not change while an attempt is pending, because the links' goroutines read them.
type Operation struct {
	Message    wire.Message
	Conditions api.Preconditions // only for a write
	lookup     *uniqueJob        // finds the user by a unique value instead of an id; nil otherwise
	progress
}

// progress is the part of an Operation that Do resets and updates.
type progress struct {
	steps        // zero unless the operation involves a unique value
	stepProgress // the current request and its attempts

	// The following fields cover all steps.
	pending  int  // the number of replies that are still to come
	retries  int  // the number of attempts that were not the first of their step
	overdue  int  // the number of attempts that a node could not start in time
	wasPaced bool // the leader's pace was in force when the operation started
	timing   Timing

	Outcome Outcome
}

// Outcome is the result of an operation. Once the operation has finished, either Message or Err is set.
type Outcome struct {
	Message   *wire.Message
	TagSuffix string // the suffix for ETags, which identifies the cluster that responded
	node      int    // the node that responded

	Err               error // wraps ErrDeadline, ErrUnavailable or ErrRejected
	UncertainAttempts int   // the number of attempts if a failed write may have been executed, otherwise 0

	Timing *Timing // nil unless the operation was slow, failed or is traced
}

// NextWave returns a wave of n operations for the caller to fill in. last is the caller's previous wave, or nil. It is
// reused if it is large enough and nothing else refers to it.
func NextWave(last *Wave, n int) *Wave {
	if last != nil && !last.shared && n <= cap(last.Operations) {
		last.Operations = last.Operations[:n]
		last.Expires, last.Expiry = 0, 0
		last.HasLeft = nil
		return last
	}

	const repliesPerOperation = maxPendingAttempts + 1 // a survey, or the end of a nested wave, has a reply too
	return &Wave{
		Operations: make([]Operation, n),
		replies:    make(chan reply, n*repliesPerOperation),
		timer:      time.NewTimer(time.Hour), // awaitNextPass sets it before it waits
	}
}

// pass is what Do knows during one pass through its loop. The first pass begins at once, and each later one after a
// reply, the timer, new views or a cancellation.
type pass struct {
	got      reply // zero unless a reply began the pass
	from, to int   // the pass examines only Operations[from:to]

	now      int64
	views    *ViewSet // as of now
	deadline int64    // of all operations; it is brought forward if the caller gives up
	hasLeft  bool     // Wave.HasLeft has said so
}

// alarm says when the wave's timer must begin the next pass.
type alarm struct {
	// No operation needs attention before wakeAt, unless a reply or a new view arrives. It only moves later when all
	// operations are examined again, so the timer may fire early, but never late.
	wakeAt  int64
	timerAt int64 // the time that the timer is set to; 0 if it must be set again
}

// Do runs the operations of a wave and returns them with their outcomes. The deadline is began + Config.Deadline, or
// Wave.Expires if that is earlier. If it has already passed, nothing is sent.
//
// An ordinary operation passes through the loop twice. The first pass sends an attempt to the leader of its shard, and
// the second takes the response as its outcome.
//
// After a broken connection, a timeout or a refusal, the operation is sent again, usually to the other replica. All
// attempts have the same request id, so a write is applied at most once, and a late response to an earlier attempt can
// still finish the operation.
//
// A write that gives a user a unique value also reserves it, and may end in shard.Taken or shard.WrongType. ReplyOf
// then names the field.
func Do(router *Router, w *Wave, began int64) []Operation {
	defer w.timer.Stop()

	deadline := min(began+int64(router.Config.Deadline), cmp.Or(w.Expires, math.MaxInt64))
	p := pass{to: len(w.Operations), views: router.Views.Load(), now: host.Clock(), deadline: deadline}
	next := alarm{wakeAt: deadline}
	w.size, w.began = 0, p.now

	unfinished := 0
	for i := range w.Operations {
		op := &w.Operations[i]
		startOperation(w, op, began, &p)
		if op.unique != nil { // choose its first step
			takeStep(router, w, i, &p)
		}
		if !hasOutcome(op) { // a lookup fails immediately if its constraint is not verified
			unfinished++
		}
	}

	for {
		// Nothing is sent for a caller that has given up: no first attempt, no retry and no further step.
		// Cancel begins a pass for all operations by itself, once the replies that have arrived are taken. HasLeft
		// cannot, so it widens this pass.
		if host.IsClosed(w.Cancel) {
			p.deadline = min(p.deadline, p.now)
		}
		if w.HasLeft != nil && w.HasLeft(p.now) {
			p.deadline = min(p.deadline, p.now)
			p.hasLeft = true
			p.from, p.to = 0, len(w.Operations)
		}
		if isRefusal(p.got) && w.Expiry != 0 && ClusterClock(router, p.now) > w.Expiry { // as after a paused machine
			p.deadline = min(p.deadline, p.now)
			p.from, p.to = 0, len(w.Operations)
		}

		for i := p.from; i < p.to; i++ {
			op := &w.Operations[i]
			if hasOutcome(op) {
				continue
			}

			// Learn what has happened. The response to a step is not the outcome yet: it leads to the next step.
			failed := checkAttempts(op, i, &p)
			if hasStepResponse(op) {
				takeStep(router, w, i, &p)
			}
			if awaitsNestedWave(op) { // that wave makes the attempts
				continue
			}

			if !hasOutcome(op) && op.size == 0 {
				measureRequest(w, op)
			}

			// Without a response, decide where and when to try next, if at all.
			if !hasOutcome(op) {
				overRetryBudget := needsRetryBudget(&op.retry, failed, &p) && !router.gate.AllowRetry()
				scheduleOrGiveUp(router, op, failed, overRetryBudget, &p)
			}

			// Finish, or send the attempt that is due.
			if hasOutcome(op) {
				finishOperation(router, w, op, &p)
				unfinished--
				continue
			}
			if !op.retry.waiting && op.retry.due <= p.now {
				sendAttempt(router, w, i, &p)
			}
			next.wakeAt = min(next.wakeAt, op.retry.due)
		}

		if unfinished == 0 {
			return w.Operations
		}
		awaitNextPass(router, w, &p, &next)
	}
}

// startOperation clears the state left by an earlier use of the wave, and schedules an operation's first attempt at
// the leader of its shard, unless that is bypassed.
func startOperation(w *Wave, op *Operation, began int64, p *pass) {
	view := p.views.Views[op.Message.Shard]
	first := unique.FirstNode(view, w.bypassed|bypassedIn(p.views, view))
	op.progress = progress{
		steps: steps{unique: uniqueJobFor(op, p.views)},
		stepProgress: stepProgress{
			request: &op.Message,
			retry:   retryState{view: view, node: first, due: p.now},
			open:    op.open[:0],
		},
		timing: Timing{Message: &op.Message, Start: began, LastError: ErrNotAttempted},
	}

	// Wait for that node's pace, if any. A new view ends that pause like any other, so it does not delay failover.
	if due := pacedTime(&p.views.Nodes[first], p.now); due > p.now {
		op.retry.due = due
		op.wasPaced = true
	}

	if w.nested { // its operation has already waited for the pace
		op.retry.due = p.now
	}
}

// awaitNextPass waits for a reply, the alarm, new views or a cancellation, and makes p the pass that follows.
func awaitNextPass(router *Router, w *Wave, p *pass, next *alarm) {
	if next.wakeAt != next.timerAt {
		w.timer.Reset(time.Duration(next.wakeAt - p.now))
		next.timerAt = next.wakeAt
	}

	changed := p.views.Changed
	if len(w.replies) > 0 { // a reply takes priority over the timer, so that its attempt does not count as timed out
		p.got = <-w.replies
	} else {
		p.got = reply{}
		select {
		case p.got = <-w.replies:
		case <-w.timer.C:
		case <-changed:
		case <-w.Cancel:
		}
	}

	p.views = router.Views.Load()
	p.now = host.Clock()

	// A reply affects one operation. Anything else may affect all of them, and each will lower wakeAt again.
	hasSameViews := p.views.Changed == changed
	if isReply(p.got) && hasSameViews {
		p.from, p.to = p.got.to.operation, p.got.to.operation+1
		return
	}
	p.from, p.to = 0, len(w.Operations)
	*next = alarm{wakeAt: p.deadline}
}

// finishOperation completes the outcome of an operation that has its response or its error.
func finishOperation(router *Router, w *Wave, op *Operation, p *pass) {
	// A write that has failed here may still have been executed, by an attempt that is pending or that ended unclearly.
	isFailedWrite := op.Outcome.Err != nil && writesUser(op)
	if isFailedWrite && (op.pending > 0 || op.uncertain) {
		op.Outcome.UncertainAttempts = op.sent
	}

	if p.hasLeft && errors.Is(op.Outcome.Err, ErrDeadline) {
		op.Outcome.Err = classified{op.Outcome.Err, []error{ErrAbandoned}}
	}

	if !w.nested { // otherwise its attempts and its time count for the operation that it serves
		router.metrics.Attempts(float64(countAttempts(op)))
		op.Outcome.Timing = finishTiming(router, p.views, op, p.now)
	}

	// The link of a pending attempt may yet read the message, and will reply. A Timing points to the message too.
	if op.pending > 0 || op.Outcome.Timing != nil {
		w.shared = true
	}
}

func hasOutcome(op *Operation) bool { return op.Outcome.Message != nil || op.Outcome.Err != nil }

func isReply(got reply) bool { return got.message != nil || got.err != nil }

func isRefusal(got reply) bool { return got.message != nil && got.message.Kind == wire.Error }
