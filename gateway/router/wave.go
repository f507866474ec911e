package router

import (
	"cmp"
	"math"
	"time"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/shard/unique"
	"tandem/wire"
	"tandem/wire/host"
)

// Wave is a set of operations that one goroutine runs concurrently.
type Wave struct {
	Operations []Operation
	Cancel     <-chan struct{} // if it is closed, Do acts as if the deadline had passed; may be nil
	Expires    int64           // if not 0, the deadline is no later than this

	// HasLeft, if not nil, reports whether the client has stopped waiting. Its write could then undo its next one, so
	// Do acts as if the deadline had passed. It asks only after Budget, which spares ordinary requests a system call,
	// and serves clients that close their side after sending.
	HasLeft func() bool

	replies chan reply // has room for a reply to every attempt that can be pending, so links never block
	timer   *time.Timer
	shared  bool // a link or a Timing still refers to this wave, so it must not be reused

	isRound  bool   // its operations are the requests of another operation's step
	bypassed uint64 // in a round, as for unique.FirstNode
}

// Operation is a get or a write. The caller sets Message and Conditions, and Do sets Outcome. Message and Conditions
// must not change while an attempt is pending, because the links' goroutines read them.
type Operation struct {
	Message    wire.Message
	Conditions api.Preconditions // only for a write
	lookup     *work             // set by LookupWave
	progress
}

// nodeTally counts an operation's attempts at one node.
type nodeTally struct {
	sent    uint8 // used only to rotate among the node's links, so it may wrap around
	pending uint8
}

// progress is the part of an Operation that Do resets and updates.
type progress struct {
	work  *work         // nil unless a unique constraint makes the operation take several steps
	step  *wire.Message // the current request: Message, or that of a step; read-only
	steps int           // how many requests have replaced the first

	stepSent int                       // number of attempts of the current request
	retries  int                       // number of attempts that were not the first of their request
	overdue  int                       // number of attempts that a node could not start in time
	pending  int                       // number of attempts without a reply
	byNode   [shard.MaxNodes]nodeTally // covers all nodes, because the shard may move while the operation runs

	retry     retryState
	open      []attempt // attempts that a node may have started, or may still start
	uncertain bool      // a failed attempt may have executed the write
	rejected  bool      // a node has rejected the write while another attempt was open
	timing    Timing
	reported  failure // the kind of failure behind timing.LastError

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

// event is what Do last woke up for: its start, a reply, the timer, new views or a cancellation.
type event struct {
	got      reply // zero unless the event is a reply
	from, to int   // the index range of the operations that the event may affect

	set           *ViewSet
	now, deadline int64
	wakeAt        int64 // the earliest time at which an operation needs attention
	timerAt       int64 // the time that the wave's timer is set to
}

// NextWave returns a wave of n operations for the caller to fill in. last is the caller's previous wave, or nil. It is
// reused if it is large enough and nothing else refers to it.
func NextWave(last *Wave, n int) *Wave {
	if last != nil && !last.shared && n <= cap(last.Operations) {
		last.Operations = last.Operations[:n]
		last.Expires, last.HasLeft = 0, nil
		return last
	}

	return &Wave{
		Operations: make([]Operation, n),
		replies:    make(chan reply, (maxPendingAttempts+1)*n), // one for the end of a round
		timer:      time.NewTimer(time.Hour),
	}
}

// Do runs the operations of a wave and returns them with their outcomes. The deadline is began + Config.Deadline; if it
// has already passed, nothing is sent.
//
// Each operation goes to the leader of its shard first. After a broken connection, a timeout or a temporary rejection,
// it is sent again with the same request id, to the replica that planRetry chooses. A late response to an earlier
// attempt can still finish the operation.
//
// A write that gives a user a unique value also reserves it, and may end in wire.Taken or wire.NotString; see ReplyOf.
func Do(router *Router, w *Wave, began int64) []Operation {
	deadline := min(began+int64(router.Config.Deadline), cmp.Or(w.Expires, math.MaxInt64))
	e := event{to: len(w.Operations), set: router.Views.Load(), now: host.Clock(), deadline: deadline, wakeAt: deadline}
	defer w.timer.Stop()

	unfinished := 0
	for i := range w.Operations {
		op := &w.Operations[i]
		resetOperation(op, e.set, began, e.now)
		if w.isRound { // like any later step, it waits for no burst
			op.retry.node, op.retry.due = unique.FirstNode(op.retry.view, w.bypassed), e.now
		}
		if op.work != nil {
			takeStep(router, w, i, &e)
		}
		if !isFinished(op) {
			unfinished++
		}
	}

	for {
		if w.HasLeft != nil && e.now-began > int64(Budget) && w.HasLeft() {
			e.deadline = min(e.deadline, e.now)
			e.from, e.to = 0, len(w.Operations)
		}

		for i := e.from; i < e.to; i++ {
			op := &w.Operations[i]
			if isFinished(op) {
				continue
			}

			failed := checkAttempt(op, i, &e)
			if isInRound(op) {
				collectRound(op, i, &e)
			}
			if needsStep(op) {
				takeStep(router, w, i, &e)
			}
			if isInRound(op) {
				continue
			}
			if !isFinished(op) {
				overBudget := needsBudget(&op.retry, failed, &e) && !router.gate.AllowRetry()
				scheduleOrGiveUp(router, op, failed, overBudget, &e)
			}

			if isFinished(op) {
				op.Outcome.UncertainAttempts = uncertainAttempts(op)
				if !w.isRound {
					op.Outcome.Timing = finishTiming(router, e.set, op, e.now)
				}
				w.shared = w.shared || op.pending > 0 || op.Outcome.Timing != nil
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

// resetOperation clears the state left by an earlier use of the wave, and schedules an operation's first attempt at
// the leader of its shard. A new view ends the wait for a burst, like any pause, so pacing does not delay failover.
func resetOperation(op *Operation, set *ViewSet, began, now int64) {
	view := set.Views[op.Message.Shard]
	op.progress = progress{
		work:   workFor(op, set),
		step:   &op.Message,
		retry:  retryState{view: view, node: view.Leader, due: admit.NextBurst(paceOf(&set.Nodes[view.Leader]), now)},
		open:   op.open[:0],
		timing: Timing{Message: &op.Message, Start: began, LastError: ErrNotAttempted},
	}
	if op.retry.due > now {
		op.overdue = 1 // allow more time from the start, since a refusal costs the node nearly as much as a write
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

	// A reply affects one operation. The timer or a new view may affect all of them.
	e.from, e.to = e.got.to.operation, e.got.to.operation+1
	if !isReply(e.got) || e.set.Changed != changed {
		e.from, e.to = 0, len(w.Operations)
		e.wakeAt = e.deadline
		e.timerAt = 0
	}
}

// lateness returns how much of Config.Patience an operation has used.
func lateness(c *Config, op *Operation, now int64) time.Duration {
	return min(max(time.Duration(now-op.timing.Start)-(c.Deadline-c.Patience), 0), c.Patience)
}

func isFinished(op *Operation) bool { return op.Outcome.Message != nil || op.Outcome.Err != nil }

func isReply(got reply) bool { return got.message != nil || got.err != nil }
