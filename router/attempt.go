package router

import (
	"errors"
	"time"

	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
)

// MaxAttemptsPerNode limits the pending attempts of one operation at one node, so that retries do not pile up at a node
// that hangs. Each of those attempts uses a different connection.
const MaxAttemptsPerNode = 2

// maxPendingAttempts limits the pending attempts of one operation at all nodes together. It allows for the two replicas
// of a shard, and a third node that takes the place of one of them.
const maxPendingAttempts = 3 * MaxAttemptsPerNode

const (
	// attemptMargin is subtracted from an attempt's timeout to get the time by which a node must start the attempt.
	attemptMargin = 2 * time.Millisecond
	shortTimeout  = 15 * time.Millisecond // the attempt timeout if an earlier attempt at the node is still pending
	stalledAfter  = 25 * time.Millisecond // a timer that fires this late shows that the gateway itself has stalled
)

// attempt identifies one transmission of an operation.
type attempt struct {
	sent    int64 // when it was queued at a link
	startBy int64 // the node must not start the attempt after this time

	period     shard.Period // of a write: the same on the cluster's clock; see periodAt
	isSurveyed bool         // of a get: the leader need not have it confirmed
}

// stepProgress tracks the attempts to deliver one request: an operation's Message, or the request of its current step.
type stepProgress struct {
	request *wire.Message // read-only, because links read it
	size    int           // the most bytes that its frame can have; 0 until it is measured
	retry   retryState    // where and when to try

	sent   int                       // the number of attempts
	byNode [shard.MaxNodes]nodeTally // covers all nodes, because the shard may move while the operation runs
	open   []attempt                 // the attempts that a node may have started, or may still start

	latest transmission // of the attempt that the operation is waiting for
	survey readSurvey   // of a get's first attempt

	uncertain bool    // a failed attempt may have executed the write
	rejected  bool    // a node has rejected the write while another attempt was open
	reported  failure // the kind of failure behind the operation's timing.LastError
}

// nodeTally counts the attempts at one node.
type nodeTally struct {
	sent    uint8 // used only to rotate among the node's links, so it may wrap around
	pending uint8 // the number of replies that are still to come
}

// lateness returns how much of Config.Patience an operation has used.
func lateness(c *Config, op *Operation, now int64) time.Duration {
	elapsed := time.Duration(now - op.timing.Start)
	lateFrom := c.Deadline - c.Patience

	return min(max(elapsed-lateFrom, 0), c.Patience)
}

// attemptTimeout returns the timeout of an operation's next attempt. Where queues are longer than a fixed timeout,
// every attempt would be overdue and no write would ever start. So each overdue attempt quadruples it, up to
// Config.MaxTry. A gateway leaves queues to its admission control, and does so only for an operation that is late.
func attemptTimeout(c *Config, op *Operation, isLate bool) time.Duration {
	if !isLate && !c.Paced {
		return c.Try
	}

	// A pace shows that the node is behind, so do not wait for a refusal, which costs it nearly as much as a write.
	quadruplings := op.overdue
	if op.wasPaced {
		quadruplings++
	}

	const maxQuadruplings = 4
	doublings := 2 * min(quadruplings, maxQuadruplings)

	return max(c.Try, min(c.Try<<doublings, c.MaxTry))
}

// mustSettle reports whether a late write should wait for its open attempts instead of sending another. On a slow
// machine, there would otherwise always be a newer attempt, and no rejection could be trusted (rule R20).
func mustSettle(c *Config, op *Operation, now int64) bool {
	awaitsResponse := op.pending > 0 && len(op.open) > 0
	if !op.rejected || !awaitsResponse {
		return false
	}
	newest := op.open[len(op.open)-1]

	return now < newest.sent+int64(c.MaxTry)
}

// measureRequest sets the size of an operation's current request, and fails the operation if no node would accept that
// (rule R126). The size allows for all that a link adds, so either every attempt fits, or none is made.
func measureRequest(w *Wave, op *Operation) {
	numbers := 2 // a write's period, or a get's survey and epoch
	if writesUser(op) {
		for _, list := range [...]*api.TagList{&op.Conditions.IfMatch, &op.Conditions.IfNoneMatch} {
			numbers += 1 + 2*len(list.Tags) // the kind, and each version's epoch and LSN
		}
	}

	if w.meter == (wire.Meter{}) {
		w.meter = wire.NewMeter()
	}
	op.size = wire.Measure(w.meter, op.request) + numbers*wire.MaxNumberSize
	w.size += op.size
	if op.size > wire.MaxRequest {
		op.Outcome.Err = tooLargeError(op.size)
	}
}

// sendAttempt queues an attempt of operation i on a connection to the node that planRetry chose. If that node already
// has the maximum number of pending attempts, nothing is sent and the operation keeps waiting for the pending ones.
// A bulk write that finds no room pauses instead. sendAttempt never blocks.
func sendAttempt(router *Router, w *Wave, i int, p *pass) {
	op := &w.Operations[i]
	node := op.retry.node
	tally := &op.byNode[node]

	// Set the timeout first, because it also ends the wait if nothing can be sent.
	isLate := lateness(&router.Config, op, p.now) > 0
	usual := attemptTimeout(&router.Config, op, isLate)
	timeout := max(usual, transitTo(&p.views.Nodes[node]))
	isBulk := isBulkWrite(w, op)
	if isBulk {
		timeout = max(timeout, bulkSlack(&p.views.Nodes[node]))
	}
	a := attempt{sent: p.now, startBy: min(p.deadline, p.now+int64(timeout-attemptMargin))}
	switch {
	case tally.pending > 0:
		timeout = shortTimeout
	case bypassedIn(p.views, op.retry.view) == 1<<node: // the attempt may still succeed, but nothing waits for it
		timeout = usual
	case awaitsBackup(p.views, op.retry.view, node):
		// A needless retry would make a rejection wait for the backup twice (rule R20).
		timeout = max(timeout, transitTo(&p.views.Nodes[op.retry.view.Backup])/2)
	}
	op.retry.waiting = true
	op.latest.link = nil
	op.retry.due = a.sent + int64(timeout)

	isFull := int(tally.pending) >= min(router.Config.Links, MaxAttemptsPerNode) || op.pending >= maxPendingAttempts
	if isFull || (isLate && mustSettle(&router.Config, op, p.now)) {
		return
	}

	links := p.views.Nodes[node].Links
	var link *Link
	if links != nil {
		link = links[int(tally.sent)%len(links)] // all first attempts share one, so that a socket write can carry many
	}
	var taken room
	if link != nil && isBulk {
		var hasRoom bool
		taken, hasRoom = takeRoom(&link.flow, int64(op.size), rankOf(w), p.now)
		if !hasRoom {
			op.retry.waiting = false
			op.retry.due = p.now + int64(roomPause)
			return
		}
	}

	if op.sent > 0 { // an earlier attempt was sent, so record this one as a retry
		op.retries++
		t := &op.timing
		took := a.sent - t.Start - TotalTime(t.Phases)
		t.Phases = append(t.Phases, Phase{Name: failures[op.retry.last].phase, Duration: took})
		router.metrics.Retried(string(op.retry.last))
	}

	// From here on the attempt is pending, so it must get exactly one reply, even if it cannot be queued.
	op.latest = transmission{link: link, sent: a.sent, timeout: timeout, isBulk: isBulk}
	if link != nil && op.request.Kind == wire.Write {
		a.period = periodAt(link, w, a, op.open)
	}
	backup := linkToSurvey(p.views, op)
	a.isSurveyed = backup != nil
	op.open = append(op.open, a)
	op.pending++
	op.sent++
	tally.pending++
	tally.sent++

	to := replyTo{operation: i, step: op.step, node: node}
	if link == nil {
		w.replies <- reply{err: notMemberError(p.views.Nodes[node].Name), attempt: a, to: to}
		return
	}

	r := request{message: op.request, reply: w.replies, attempt: a, to: to, room: taken}
	if writesUser(op) {
		r.conditions = &op.Conditions
	}
	if a.isSurveyed {
		r.survey, r.epoch = shard.RevisionOf(p.views.Views, &p.views.Topology), op.retry.view.Epoch
		op.pending++
		to.isSurvey = true
		enqueue(backup, request{survey: r.survey, reply: w.replies, to: to})
	}
	enqueue(link, r)
}

// awaitsBackup reports whether a node's response must wait for the backup of a view.
func awaitsBackup(set *ViewSet, v shard.View, node int) bool {
	return node == v.Leader && v.InSync && !conductOf(&set.Nodes[v.Backup]).straggles
}

// checkAttempts takes the reply to operation i, if the pass has one, and otherwise checks for a timeout. A response
// becomes the operation's outcome. It returns why the current attempt has failed, or none.
func checkAttempts(op *Operation, i int, p *pass) failure {
	isMine := isReply(p.got) && p.got.to.operation == i
	if isMine { // even a reply from an earlier step frees a place
		op.pending--
	}
	isForThisStep := isMine && p.got.to.step == op.step

	if awaitsNestedWave(op) {
		// The nested wave ends at the deadline too, and knows why it has missed it.
		if isForThisStep || p.now >= p.deadline {
			collectNestedWave(op)
		}
		return none
	}
	if isForThisStep && p.got.to.isSurvey {
		op.survey.hasEnded, op.survey.hasVouched = true, p.got.err == nil
	}
	if !isForThisStep || p.got.to.isSurvey {
		if op.survey.held.Message != nil {
			settleSurvey(op, p.now)
			return none
		}
		return checkTimeout(op, p)
	}

	node := p.got.to.node
	op.byNode[node].pending--

	var accepted bool
	op.open, accepted = acceptReply(op.open, p.got, writesUser(op))
	if accepted {
		outcome := Outcome{Message: p.got.message, TagSuffix: p.got.tagSuffix, node: node}
		if isConfirmed := !p.got.attempt.isSurveyed || outcome.Message.Touched > 1; isConfirmed {
			op.Outcome = outcome
		} else {
			op.survey.held = outcome
			settleSurvey(op, p.now)
		}
		return none
	}

	kind, cause := classifyReply(p.got, p.views.Nodes[node].Name)
	return recordFailure(op, kind, cause, node)
}

// acceptReply reports whether a reply finishes its operation. Any wire.Outcome does, with one exception: a write that
// was rejected (say, with "not found") is not finished while another attempt may still execute it (rule R20).
//
// acceptReply also returns the attempts that remain open, meaning that a node may have started them or may still start
// them. A reply normally closes its own attempt, but not if it reports that the connection broke or that a node lost
// the response, because the attempt's result is then unknown.
func acceptReply(open []attempt, got reply, write bool) (stillOpen []attempt, accepted bool) {
	isOutcome := got.err == nil && got.message != nil && got.message.Kind == wire.Outcome
	isRejectedWrite := write && isOutcome && shard.IsRejection(got.message.Result)
	accepted = isOutcome

	stillOpen = open[:0]
	for _, a := range open {
		answered := got.err == nil && got.message != nil && got.message.Code != wire.AnswerLost
		if a == got.attempt && (answered || errors.Is(got.err, errNotSent)) {
			continue
		}

		stillOpen = append(stillOpen, a)
		if mayStartLater := got.attempt.sent < a.startBy; isRejectedWrite && mayStartLater {
			accepted = false
		}
	}
	return stillOpen, accepted
}

// checkTimeout returns timedOut if the current attempt has run out of time, and records that. If the gateway itself has
// stalled, however, the response may be waiting unread in a socket, so the attempt is extended instead.
func checkTimeout(op *Operation, p *pass) failure {
	// The request's deadline may pass before the attempt's own timeout, which is no sign that the node is at fault. So
	// it counts only if the operation has no better error to report.
	noBetterError := op.reported == none || op.reported == notLeader
	expired := p.now >= op.retry.due || (p.now >= p.deadline && noBetterError)
	if !op.retry.waiting || !expired {
		return none
	}

	// Progress in sending restarts the timeout (rule R19). The time by which the attempt must start does not change.
	if due := restartedTimeout(&op.latest); due > p.now && p.now < p.deadline {
		op.retry.due = due
		return none
	}

	node := p.views.Nodes[op.retry.node].Name
	timerDelay := p.now - min(op.retry.due, p.deadline)
	if timerDelay < int64(stalledAfter) {
		op.timing.LastError = timeoutError(node)
		op.reported = timedOut
		return timedOut
	}

	// The gateway has stalled.
	if op.reported == none {
		op.timing.LastError = stalledError(node)
	}
	op.retry.due = p.now + int64(shortTimeout)
	return none
}
