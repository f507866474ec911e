package router

import (
	"cmp"
	"math"
	"time"

	"tandem/gateway/api"
	"tandem/shard/unique"
	"tandem/wire"
	"tandem/wire/host"
)

// This file runs gets and writes. It has three terms:
//
//   - An operation is one get or write.
//   - An attempt is one transmission of an operation to a node. Each attempt gets exactly one reply from its link: the
//     node's response, or an error. The attempt is pending until then, even if it has timed out.
//   - A wave is a set of operations that one goroutine runs concurrently. Most waves have only one.

// Wave holds the operations for a call of Do. Create it with NextWave.
type Wave struct {
	Operations []Operation
	Cancel     <-chan struct{} // if it is closed, Do acts as if the deadline had passed; may be nil
	Expires    int64           // if not 0, the deadline is no later than this

	// HasLeft, if not nil, reports whether the client has stopped waiting. Its write could then undo its next one, so
	// Do acts as if the deadline had passed. It asks only after Budget, which spares ordinary requests a system call,
	// and serves clients that close their side after sending.
	HasLeft func() bool

	replies chan reply // has room for every reply that can be pending, so links never block
	timer   *time.Timer
	shared  bool // a link or a Timing still refers to this wave, so it must not be reused

	// A nested wave sends several requests on behalf of one operation of another wave, such as the reservations of a
	// user's unique values.
	nested bool

	// bypassed has a bit for each leader whose backup has answered an earlier request of that operation. The nested
	// wave tries that backup first, which saves a timeout.
	bypassed uint64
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
	// Most operations send only their Message. One that involves a unique value takes several steps, such as reserving
	// the value and then writing the user. Each step has its own request, and its own attempts.
	unique       *uniqueJob // chooses the steps; nil for other operations
	step         int        // the number of the current step, from 1; 0 for other operations
	stepProgress            // the current request and its attempts

	// The following fields cover all steps.
	pending int // the number of replies that are still to come
	retries int // the number of attempts that were not the first of their step
	overdue int // the number of attempts that a node could not start in time
	timing  Timing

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
		last.Expires = 0
		last.HasLeft = nil
		return last
	}

	const repliesPerOperation = maxPendingAttempts + 1 // the end of a nested wave is announced by a reply too
	return &Wave{
		Operations: make([]Operation, n),
		replies:    make(chan reply, n*repliesPerOperation),
		timer:      time.NewTimer(time.Hour), // awaitEvent sets it before it waits
	}
}

// event is what Do last woke up for: its start, a reply, the timer, new views or a cancellation.
type event struct {
	got      reply // zero unless the event is a reply
	from, to int   // the event can affect only Operations[from:to]

	set      *ViewSet // the views at the time now
	now      int64
	deadline int64 // of all operations; a cancellation brings it forward

	// No operation needs attention before wakeAt, unless a reply or a new view arrives. It only moves later when all
	// operations are examined again, so the timer may fire early, but never late.
	wakeAt  int64
	timerAt int64 // the time that the wave's timer is set to; 0 if it must be set again
}

// Do runs the operations of a wave and returns them with their outcomes. The deadline is began + Config.Deadline; if it
// has already passed, nothing is sent.
//
// An ordinary operation passes through the loop twice. The first pass sends an attempt to the leader of its shard, and
// the second takes the response as its outcome.
//
// After a broken connection, a timeout or a temporary rejection, the operation is sent again, usually to the other
// replica. All attempts have the same request id, so a write is applied at most once, and a late response to an earlier
// attempt can still finish the operation.
//
// A write that gives a user a unique value also reserves it, and may end in wire.Taken or wire.NotString. ReplyOf then
// names the field.
func Do(router *Router, w *Wave, began int64) []Operation {
	defer w.timer.Stop()

	deadline := min(began+int64(router.Config.Deadline), cmp.Or(w.Expires, math.MaxInt64))
	e := event{to: len(w.Operations), set: router.Views.Load(), now: host.Clock(), deadline: deadline, wakeAt: deadline}

	unfinished := 0
	for i := range w.Operations {
		op := &w.Operations[i]
		startOperation(w, op, began, &e)
		if op.unique != nil {
			takeStep(router, w, i, &e)
		}
		if !hasOutcome(op) { // a lookup fails immediately if its constraint is not verified
			unfinished++
		}
	}

	for {
		isSlow := e.now-began > int64(Budget)
		if isSlow && w.HasLeft != nil && w.HasLeft() {
			e.deadline = min(e.deadline, e.now)
			e.from, e.to = 0, len(w.Operations)
		}

		for i := e.from; i < e.to; i++ {
			op := &w.Operations[i]
			if hasOutcome(op) {
				continue
			}

			// Learn what has happened. The response to a step is not the outcome yet: it leads to the next step.
			failed := applyEvent(op, i, &e)
			if hasStepResponse(op) {
				takeStep(router, w, i, &e)
			}
			if awaitsNestedWave(op) { // which makes its own attempts
				continue
			}

			// Without a response, decide where and when to try next, if at all.
			if !hasOutcome(op) {
				overBudget := needsBudget(&op.retry, failed, &e) && !router.gate.AllowRetry()
				scheduleOrGiveUp(router, op, failed, overBudget, &e)
			}

			// Finish, or send the attempt that is due.
			if hasOutcome(op) {
				finishOperation(router, w, op, &e)
				unfinished--
				continue
			}
			if !op.retry.waiting && op.retry.due <= e.now {
				sendAttempt(router, w, i, &e)
			}
			e.wakeAt = min(e.wakeAt, op.retry.due)
		}

		if unfinished == 0 {
			return w.Operations
		}
		awaitEvent(router, w, &e)
	}
}

// startOperation clears the state left by an earlier use of the wave, and schedules an operation's first attempt at
// the leader of its shard.
func startOperation(w *Wave, op *Operation, began int64, e *event) {
	view := e.set.Views[op.Message.Shard]
	op.progress = progress{
		unique: uniqueJobFor(op, e.set),
		stepProgress: stepProgress{
			request: &op.Message,
			retry:   retryState{view: view, node: view.Leader, due: e.now},
			open:    op.open[:0],
		},
		timing: Timing{Message: &op.Message, Start: began, LastError: ErrNotAttempted},
	}

	// Attempts at an overloaded leader are spaced out. A new view ends that pause like any other, so it does not delay
	// failover. The attempt also gets longer to start, since a refusal costs the node nearly as much as a write.
	if due := pacedTime(&e.set.Nodes[view.Leader], e.now); due > e.now {
		op.retry.due = due
		op.overdue = 1
	}

	if w.nested { // its operation has already waited for the pace
		op.retry.node = unique.FirstNode(view, w.bypassed)
		op.retry.due = e.now
	}
}

// awaitEvent waits for the next event, and stores it in e.
func awaitEvent(router *Router, w *Wave, e *event) {
	if e.wakeAt != e.timerAt {
		w.timer.Reset(time.Duration(e.wakeAt - e.now))
		e.timerAt = e.wakeAt
	}

	changed := e.set.Changed
	if len(w.replies) > 0 { // a reply takes priority over the timer, so that its attempt does not count as timed out
		e.got = <-w.replies
	} else {
		e.got = reply{}
		select {
		case e.got = <-w.replies:
		case <-w.timer.C:
		case <-changed:
		case <-w.Cancel:
		}
	}

	e.set = router.Views.Load()
	e.now = host.Clock()
	if !isReply(e.got) && host.IsClosed(w.Cancel) {
		e.deadline = e.now
	}

	// A reply affects one operation. Anything else may affect all of them, and each will lower wakeAt again.
	hasSameViews := e.set.Changed == changed
	if isReply(e.got) && hasSameViews {
		e.from, e.to = e.got.to.operation, e.got.to.operation+1
		return
	}
	e.from, e.to = 0, len(w.Operations)
	e.wakeAt = e.deadline
	e.timerAt = 0
}

// finishOperation completes the outcome of an operation that has its response or its error.
func finishOperation(router *Router, w *Wave, op *Operation, e *event) {
	// A write that has failed here may still have been executed, by an attempt that is pending or that ended unclearly.
	isFailedWrite := op.Outcome.Err != nil && writesUser(op)
	if isFailedWrite && (op.pending > 0 || op.uncertain) {
		op.Outcome.UncertainAttempts = op.sent
	}

	if !w.nested { // otherwise its attempts and its time count for the operation that it serves
		router.metrics.Attempts(float64(countAttempts(op)))
		op.Outcome.Timing = finishTiming(router, e.set, op, e.now)
	}

	// The link of a pending attempt may yet read the message, and will reply. A Timing points to the message too.
	if op.pending > 0 || op.Outcome.Timing != nil {
		w.shared = true
	}
}

func hasOutcome(op *Operation) bool { return op.Outcome.Message != nil || op.Outcome.Err != nil }

func isReply(got reply) bool { return got.message != nil || got.err != nil }
