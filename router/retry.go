package router

import (
	"time"

	"tandem/shard"
)

const (
	pauseStep        = 5 * time.Millisecond  // each failure in retryState.fastFailures lengthens the pause by this
	maxPause         = 15 * time.Millisecond // the limit to which pauseStep can lengthen the pause
	unavailablePause = 10 * time.Millisecond // the minimum pause after a node responds that it cannot serve a shard
	readyPause       = 2 * time.Millisecond  // the step by which the pause grows while a new leader is not ready yet
	busyBackoff      = 30 * time.Millisecond // added to the pause if the node is busy and the retry budget is used up

	// A late operation pauses longer, or hundreds of them would poll a slow machine every 10 ms. A new view still ends
	// the pause.
	latePauseDivisor = 8
	maxLatePause     = 100 * time.Millisecond
)

const replicasPerShard = 2

// retryState says which node an operation tries, and when.
type retryState struct {
	view    shard.View // the newest view seen
	waiting bool       // true while an attempt is in flight, false during the pause before the next attempt
	node    int        // the node of the attempt in flight, or of the next one
	due     int64      // when the attempt times out, or the pause ends

	last         failure // why the previous attempt failed
	fastFailures int     // the number of attempts that failed with unsent, broken or notLeader
	notReady     int     // how often the leader responded "unavailable" in this view, with its backup out of sync
	persistent   int     // the number of consecutive persistent failures; 2 means that both replicas had one
}

// needsRetryBudget reports whether the next attempt is a retry at a slow or busy node, which the retry budget limits.
// That does not delay failover, because a dead node is detected by its broken connection. A backup that is out of sync
// has probably hung, so going back from it to the leader is a failover too.
func needsRetryBudget(retry *retryState, failed failure, p *pass) bool {
	isAtLostBackup := !retry.view.InSync && retry.node != retry.view.Leader
	isSlow := failed == timedOut && p.now < p.deadline && !isAtLostBackup

	return failed == busy || isSlow
}

// scheduleOrGiveUp plans an operation's next attempt, which comes later if it is over the retry budget. It fails the
// operation at the deadline, or earlier if both replicas have long been unreachable or unable to serve.
func scheduleOrGiveUp(router *Router, op *Operation, failed failure, overBudget bool, p *pass) {
	if failed == timedOut && overBudget { // give the attempt more time, instead of sending another
		failed = none
		op.retry.due = p.now + int64(router.Config.Try)
	}
	op.retry = planRetry(op.retry, p.views.Views[op.request.Shard], failed, p.now)

	// Lengthen the pause where an early retry would only add to the load.
	late := lateness(&router.Config, op, p.now)
	switch {
	case failed == overdue:
		op.retry.due = pacedTime(&p.views.Nodes[op.retry.node], op.retry.due)
	case failed == busy && overBudget:
		op.retry.due += int64(busyBackoff)
	case late > 0 && failures[failed].polls && op.retry.due > p.now:
		op.retry.due += int64(min(late/latePauseDivisor, maxLatePause))
	}

	// A node whose disk fails is replaced, but on a busy machine not within Budget. If the error outlasts that too, no
	// other disk can help, and the waiting writes would crowd out a gateway's reads.
	isLateAtGateway := late > 0 && !router.Config.Paced
	diskStillFails := failed == diskError && isLateAtGateway &&
		time.Duration(p.now-op.timing.Start) > shard.StuckFor+slackFactor*Slack(p.views.Nodes)
	bothReplicasFail := op.retry.persistent >= replicasPerShard
	expired := p.now >= p.deadline
	if expired || diskStillFails || bothReplicasFail {
		op.Outcome.Err = FailureError(expired, op.timing.LastError)
	}
}

// planRetry decides which replica to try next, and when. view is the shard's current view. failed is the failure of the
// current attempt, or none if that attempt is still in flight or the operation is pausing.
//
// After a failure, attempts usually alternate between the two replicas, because the gateway cannot tell whether only
// its connection to the leader failed, or the leader is dead and the backup is about to take over.
func planRetry(retry retryState, view shard.View, failed failure, now int64) retryState {
	// A view normally counts as newer if its epoch is higher. But the operation may have begun with a wrong view: one
	// guessed from --nodes before any node had reported, or one from before a recovery. There are two signs of that: the
	// current view differs although its epoch is the same, or the node that was tried has no replica of the shard.
	replaced := view != retry.view && (view.Epoch == retry.view.Epoch || failed == notHere)
	newer := view.Epoch > retry.view.Epoch || replaced
	moved := newer && view.Leader != retry.node // the new leader is not the node that the operation is trying
	if newer {
		retry.view = view
		retry.persistent = 0
		retry.notReady = 0
	}

	if failed == none {
		// After a view change, a pausing operation retries immediately. An operation with an attempt in flight does so
		// only if that attempt went to a node other than the new view's leader.
		if moved || (newer && !retry.waiting) {
			retry.waiting = false
			retry.node = view.Leader
			retry.due = now
			retry.last = outdated
		}
		return retry
	}

	// Attempts alternate after such failures, so two in a row come from both replicas.
	if failures[failed].persistent && !newer {
		retry.persistent++
	} else {
		retry.persistent = 0
	}

	// With the backup out of sync, only the leader can serve. If the leader is unavailable, it has probably just taken
	// over and is waiting for its witness, so retry the leader soon. Trying the backup in between would waste the
	// little time that remains until the deadline.
	isAtLeader := retry.node == retry.view.Leader
	isAtSoleReplica := isAtLeader && !retry.view.InSync
	if failed == unavailable && isAtSoleReplica && !moved {
		retry.notReady++
		retry.waiting = false
		retry.due = now + int64(min(time.Duration(retry.notReady)*readyPause, unavailablePause))
		retry.last = failed
		return retry
	}

	// Choose the node. If a newer view has confirmed the leader that has failed, it gets another attempt.
	pause := min(time.Duration(retry.fastFailures)*pauseStep, maxPause)
	isAlive := failed == busy || failed == overdue || failed == ambiguous
	switch {
	case moved:
		retry.node = view.Leader
	case isAtLeader && isAlive:
		pause = unavailablePause // stay with the leader: it is alive, and the backup would only forward to it
	case !isAtLeader:
		retry.node = retry.view.Leader
	case !newer:
		retry.node = retry.view.Backup
	}

	// Choose the pause.
	switch failed {
	case timedOut, stuck, unreachable: // waiting will not help this node
		pause = 0
	case unavailable, diskError, notHere, busy: // the shard needs time to recover
		pause = max(unavailablePause, pause)
	case unsent, broken, notLeader: // these come at once, so without growing pauses the retries would spin
		retry.fastFailures++
	}
	otherMayBeUp := failed == unsent && retry.last != unsent && !failures[retry.last].persistent
	if moved || otherMayBeUp {
		pause = 0
	}

	retry.waiting = false
	retry.due = now + int64(pause)
	retry.last = failed
	return retry
}
