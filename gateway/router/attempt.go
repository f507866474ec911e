package router

import (
	"errors"
	"fmt"
	"time"

	"tandem/wire"
)

// MaxAttemptsPerNode limits the pending attempts of one operation at one node, so that retries do not pile up at a node
// that hangs. Each uses a different connection.
const MaxAttemptsPerNode = 2

const (
	attemptMargin = 2 * time.Millisecond  // a node must start an attempt at least this long before it times out
	shortTimeout  = 15 * time.Millisecond // replaces the attempt timeout at a node that already owes a response
	stalledAfter  = 25 * time.Millisecond // a timer that fires this late shows that the gateway itself has stalled
)

// attempt identifies one transmission of an operation.
type attempt struct {
	sent    int64
	startBy int64 // the node must not start it after this time
}

// sendAttempt queues an attempt of operation i on a link to the node whose turn it is. If that node already has the
// maximum number of attempts, the operation just waits for those again. sendAttempt never blocks.
func sendAttempt(router *Router, w *Wave, i int, a attempt) {
	op := &w.Operations[i]
	side := currentSide(op)

	timeout := router.Config.Try
	if op.pending[side] > 0 {
		timeout = shortTimeout
	}
	op.retry.waiting = true
	op.retry.due = a.sent + int64(timeout)
	if op.pending[side] >= min(router.Config.Links, MaxAttemptsPerNode) {
		return
	}

	if op.sent != [2]int{} { // a retry
		t := &op.timing
		t.Phases = append(t.Phases, Phase{failurePhases[op.retry.last], a.sent - t.Start - TotalTime(t.Phases)})
		router.metrics.Retries.WithLabelValues(string(op.retry.last)).Inc()
	}

	// All first attempts use the same link, so that they share its system calls.
	links := router.Links[op.retry.node]
	link := links[op.sent[side]%len(links)]

	op.open = append(op.open, a)
	op.pending[side]++
	op.sent[side]++

	to := replyTo{operation: i, side: side}
	select {
	case link.requests <- request{message: &op.Message, conditions: &op.Conditions, reply: w.replies, attempt: a, to: to}:
	default:
		w.replies <- reply{err: queueFullError(link.name), attempt: a, to: to}
	}
}

// currentSide returns the side of the current attempt or, during a pause, of the next one. Side 0 is the replica that
// was the leader when the operation began, and side 1 is the other.
func currentSide(op *Operation) int {
	if op.retry.node == op.nodes[0] {
		return 0
	}
	return 1
}

// acceptReply reports whether a reply finishes its operation. Any outcome does, except a negative one for a write while
// another attempt may still execute that write afterwards (rule R20).
//
// It also returns the attempts that remain open, which a node may have started or may still start. The attempt that
// this reply belongs to remains open if its connection broke or a node lost its response.
func acceptReply(open []attempt, got reply, write bool) (stillOpen []attempt, accepted bool) {
	isOutcome := got.err == nil && got.message != nil && got.message.Kind == wire.Outcome
	accepted = isOutcome

	stillOpen = open[:0]
	for _, a := range open {
		if a == got.attempt && (got.err == nil && got.message.Code != wire.AnswerLost || errors.Is(got.err, errNotSent)) {
			continue
		}

		stillOpen = append(stillOpen, a)
		if write && isOutcome && got.message.Result >= wire.Missing && got.attempt.sent < a.startBy {
			accepted = false
		}
	}
	return stillOpen, accepted
}

// classifyReply returns the kind and cause of failure for a reply that was not accepted. The kind is none if a retry
// would not help.
func classifyReply(got reply, node string) (failure, error) {
	switch {
	case errors.Is(got.err, errPersistent):
		return unreachable, got.err
	case errors.Is(got.err, errNotSent):
		return unsent, got.err
	case got.err != nil:
		return broken, got.err
	case got.message.Kind == wire.Outcome:
		return ambiguous, fmt.Errorf("%s rejected the write, but an earlier attempt may still succeed", node)
	case got.message.Kind != wire.Error:
		return none, fmt.Errorf("%s responded with unexpected frame kind %d", node, got.message.Kind)
	}
	return retryableCodes[got.message.Code], fmt.Errorf("%s: %s", node, got.message.Text)
}

// recordFailure records the result of classifyReply for an attempt at the given side. Kind none finishes the operation.
// It returns the failure of the current attempt, which is none if the reply belongs to an earlier one.
func recordFailure(op *Operation, kind failure, cause error, side int) failure {
	op.uncertain = op.uncertain || !notExecuted[kind]

	if kind == none {
		op.Outcome.Err = fmt.Errorf("%w: %w", ErrRejected, cause)
		op.Outcome.UncertainAttempts = uncertainAttempts(op)
	} else if isMoreInformative(kind, op.reported) {
		op.timing.LastError = cause
		op.reported = kind
	}

	if !op.retry.waiting || side != currentSide(op) {
		return none
	}
	return kind
}

// isMoreInformative reports whether a client learns more from a new failure than from an earlier one. "Not the leader"
// says little, and an unreachable replica must not hide why the reachable one is stuck.
func isMoreInformative(kind, earlier failure) bool {
	switch earlier {
	case none, notLeader:
		return true
	case stuck:
		return kind != unreachable && kind != unsent && kind != notLeader
	}
	return kind != notLeader
}

// isTimedOut reports whether the current attempt has run out of time. An attempt that the deadline cuts short says
// little about the node, so it counts only if there is no better error to report.
func isTimedOut(op *Operation, now, deadline int64) bool {
	noBetterError := op.reported == none || op.reported == notLeader
	return op.retry.waiting && (now >= op.retry.due || now >= deadline && noBetterError)
}

// recordTimeout records that the current attempt has run out of time, and returns timedOut. But if the gateway has
// stalled, the response may be waiting in a socket: then it extends the attempt and returns none.
func recordTimeout(op *Operation, node string, now, deadline int64) failure {
	if now-min(op.retry.due, deadline) < int64(stalledAfter) {
		op.timing.LastError = timeoutError(node)
		op.reported = timedOut
		return timedOut
	}

	if op.reported == none {
		op.timing.LastError = stalledError(node)
	}
	op.retry.due = now + int64(shortTimeout)
	return none
}

// uncertainAttempts returns the number of attempts if the operation is a write that a pending or failed attempt may
// have executed, and 0 otherwise.
func uncertainAttempts(op *Operation) int {
	if op.Message.Kind == wire.Write && (op.uncertain || op.pending != [2]int{}) {
		return op.sent[0] + op.sent[1]
	}
	return 0
}
