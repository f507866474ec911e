package router

import (
	"time"

	"tandem/shard"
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
	stuck       failure = "stuck"       // like unavailable, but for so long that a retry is pointless
	overdue     failure = "overdue"     // the node could not start the attempt in time
	busy        failure = "busy"        // the node is overloaded
	diskError   failure = "disk"        // the node's disk failed
	ambiguous   failure = "unsure"      // the node rejected a write that another attempt may still execute
	outdated    failure = "view"        // the shard's view has changed

	// RetryCover labels the retry of a count or a list with a different set of nodes.
	RetryCover failure = "cover"
)

// retryReasons lists all failures.
var retryReasons = [...]failure{timedOut, unsent, broken, unreachable, notLeader, notHere, unavailable, stuck, overdue,
	busy, diskError, ambiguous, outdated, RetryCover}

// retryableCodes has the error codes after which a request is sent again.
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

// notExecuted has the failures after which an attempt has certainly not executed its write. notLeader and unavailable
// are not among them: a leader that is replaced rejects its pending writes, but the new leader may already have stored
// them.
var notExecuted = map[failure]bool{
	none:        true,
	unsent:      true,
	unreachable: true,
	overdue:     true,
	busy:        true,
	notHere:     true,
}

// persistent has the failures that will not end within a deadline. If both replicas have one, the request fails early.
var persistent = map[failure]bool{stuck: true, unreachable: true}

const (
	pauseStep        = 5 * time.Millisecond  // added to the pause for each of retryState.fastFailures
	maxPause         = 15 * time.Millisecond // the longest pause that pauseStep can add up to
	unavailablePause = 10 * time.Millisecond // the minimum pause after a node cannot serve the shard
	busyBackoff      = 30 * time.Millisecond // added to the pause if the node is busy and the retry budget is used up
)

// retryState says which node an operation tries, and when.
type retryState struct {
	view    shard.View // the newest view seen
	waiting bool       // an attempt is in flight; otherwise the operation pauses before the next one
	node    int        // the node of the attempt in flight, or of the next one
	due     int64      // when the attempt times out, or the pause ends

	last         failure // why the previous attempt failed
	fastFailures int     // attempts that failed without waiting for a timeout
	persistent   int     // the number of consecutive persistent failures; 2 means that both replicas had one
}

// planRetry decides which replica to try next, and when. view is the shard's current view. failed is the failure of the
// current attempt, or none if it is still in flight or the operation is pausing.
//
// After a failure, the replicas take turns: either the leader is healthy and only the connection failed, or the backup
// is about to take over.
func planRetry(retry retryState, view shard.View, failed failure, now int64) retryState {
	newer := view.Epoch > retry.view.Epoch
	moved := newer && view.Leader != retry.node
	if newer {
		retry.view = view
		retry.persistent = 0
	}

	if failed == none {
		// A new view ends a pause. It ends an attempt only if another node is the leader now.
		if moved || newer && !retry.waiting {
			retry.waiting = false
			retry.node = view.Leader
			retry.due = now
			retry.last = outdated
		}
		return retry
	}

	if persistent[failed] && !newer {
		retry.persistent++
	} else {
		retry.persistent = 0
	}

	// Choose the node.
	pause := min(time.Duration(retry.fastFailures)*pauseStep, maxPause)
	switch {
	case moved:
		retry.node = view.Leader
	case retry.node == retry.view.Leader && (failed == busy || failed == overdue || failed == ambiguous):
		pause = unavailablePause // stay with the leader: it is alive, and the backup would only forward to it
	case !newer:
		retry.node = retry.view.Leader + retry.view.Backup - retry.node // the other replica
	}

	// Choose the pause.
	switch failed {
	case timedOut, stuck, unreachable:
		pause = 0
	case unavailable, diskError, notHere, busy:
		pause = max(unavailablePause, pause)
	case unsent, broken, notLeader:
		retry.fastFailures++
	}
	otherMayBeUp := failed == unsent && retry.last != unsent && !persistent[retry.last]
	if moved || otherMayBeUp {
		pause = 0
	}

	retry.waiting = false
	retry.due = now + int64(pause)
	retry.last = failed
	return retry
}
