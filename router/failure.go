package router

import (
	"errors"
	"fmt"

	"tandem/wire"
)

// failure is the reason why an attempt failed. Its values are labels of tandem_retries_total.
type failure string

const (
	none        failure = ""
	timedOut    failure = "silence"     // no response within the attempt timeout
	unsent      failure = "unsent"      // there was no connection, or its queue was full
	broken      failure = "broken"      // the connection broke, and the frame may have been sent
	unreachable failure = "gone"        // there has been no connection for unreachableAfter
	notLeader   failure = "not_leader"  // the node does not lead the shard
	notHere     failure = "not_here"    // the node has no replica of the shard
	unavailable failure = "unavailable" // the node cannot serve the shard at the moment
	stuck       failure = "stuck"       // the node has long been unable to serve the shard; a retry is pointless
	overdue     failure = "overdue"     // the node could not start the attempt in time
	busy        failure = "busy"        // the node is overloaded
	diskError   failure = "disk"        // the node's disk failed
	ambiguous   failure = "unsure"      // the node rejected a write that another attempt may still execute
	outdated    failure = "view"        // the shard's view has changed

	// RetryCover labels the retry of a count or a list with a different set of nodes.
	RetryCover failure = "cover"
)

// RetryReasons lists every kind of failure that can cause a retry.
var RetryReasons = [...]failure{timedOut, unsent, broken, unreachable, notLeader, notHere, unavailable, stuck, overdue,
	busy, diskError, ambiguous, outdated, RetryCover}

// retryableCodes maps each error code that allows a retry to its kind of failure.
var retryableCodes = map[wire.Code]failure{
	wire.NotLeader:   notLeader,
	wire.NotHere:     notHere,
	wire.Unavailable: unavailable,
	wire.Stuck:       stuck,
	wire.Overdue:     overdue,
	wire.Busy:        busy,
	wire.Disk:        diskError,
	wire.AnswerLost:  broken,
}

// failures says what each kind of failure implies. notLeader and unavailable leave a write uncertain: a replaced leader
// refuses its pending writes, although the new leader may already have stored them.
var failures = map[failure]struct {
	phase       string // the name of the attempt's Phase, which includes the pause before the next attempt
	notExecuted bool   // the attempt certainly did not execute its write
	persistent  bool   // it should outlast the deadline, so a request that meets it at both replicas fails early
	polls       bool   // the retry only asks whether the shard has recovered
}{
	none:        {phase: "silence", notExecuted: true},
	timedOut:    {phase: "silence"},
	unsent:      {phase: "connection", notExecuted: true, polls: true},
	broken:      {phase: "connection"},
	unreachable: {phase: "connection", notExecuted: true, persistent: true},
	notLeader:   {phase: "new_view", polls: true},
	unavailable: {phase: "new_view", polls: true},
	outdated:    {phase: "new_view"},
	stuck:       {phase: "new_view", persistent: true},
	notHere:     {phase: "new_view", notExecuted: true},
	overdue:     {phase: "busy_node", notExecuted: true},
	busy:        {phase: "busy_node", notExecuted: true},
	ambiguous:   {phase: "busy_node"},
	diskError:   {phase: "broken_disk", polls: true},
}

// classifyReply returns the kind and cause of failure for a reply that did not finish its operation. The kind is the
// constant none if a retry would not help.
func classifyReply(got reply, node string) (failure, error) {
	switch {
	case errors.Is(got.err, errPersistent): // before errNotSent, which such an error matches too
		return unreachable, got.err
	case errors.Is(got.err, errNotSent):
		return unsent, got.err
	case got.err != nil:
		return broken, got.err
	case got.message.Kind == wire.Outcome:
		return ambiguous, fmt.Errorf("%s rejected the write, but an earlier attempt may still succeed", node)
	case got.message.Kind != wire.Error:
		return none, fmt.Errorf("%s responded with unexpected frame kind %d", node, got.message.Kind)
	case got.message.Code == wire.Unsupported:
		return none, classified{fmt.Errorf("%s: %s", node, got.message.Text), []error{ErrUnsupported}}
	}
	return retryableCodes[got.message.Code], fmt.Errorf("%s: %s", node, got.message.Text)
}

// recordFailure records the result of classifyReply for an attempt at the given node. A kind of none means that a retry
// would not help, and fails the operation.
//
// The result is the failure for planRetry to act on: kind if the operation is still waiting for an attempt at that
// node, and none if the operation has already moved on.
func recordFailure(op *Operation, kind failure, cause error, node int) failure {
	op.uncertain = op.uncertain || !failures[kind].notExecuted
	op.rejected = op.rejected || kind == ambiguous
	if kind == overdue || kind == busy { // a busy node may have kept it in a queue
		op.overdue++
	}

	if kind == none {
		op.Outcome.Err = fmt.Errorf("%w: %w", ErrRejected, cause)
	} else if isMoreInformative(kind, op.reported) {
		op.timing.LastError = cause
		op.reported = kind
	}

	if !op.retry.waiting || node != op.retry.node {
		return none
	}
	return kind
}

// isMoreInformative reports whether a new failure makes a better error message for the client than an earlier one. "Not
// the leader" explains little, and "unreachable" from one replica must not replace the reason why the other replica
// cannot serve the shard.
func isMoreInformative(kind, earlier failure) bool {
	switch earlier {
	case none, notLeader:
		return true
	case stuck:
		return kind != unreachable && kind != unsent && kind != notLeader
	}
	return kind != notLeader
}
