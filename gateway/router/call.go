package router

import (
	"errors"
	"fmt"
	"time"

	"tandem/gateway/admission"
	"tandem/gateway/api"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/proc"
)

// ErrDeadline is the class of a request that was not answered within its deadline.
var ErrDeadline = errors.New("no answer within the deadline")

// ErrUnavailable is the class of a request that was given up before its deadline, as nobody can answer it.
var ErrUnavailable = errors.New("it cannot be answered now")

// ErrRejected is the class of a request that a node refused for good.
var ErrRejected = errors.New("a node refused the request")

// tryMargin is by how much earlier than the gateway gives a try up a node may no longer begin it.
const tryMargin = 2 * time.Millisecond

// MaxAttemptsPerNode bounds the tries of one request that wait for an answer of the same node: one on each of two connections.
const MaxAttemptsPerNode = 2

// ErrNotAttempted is the reason of a request for which there was no time.
var ErrNotAttempted = errors.New("no node was asked")

// Outcome is what became of a get or a write: the answer, or why there is none.
type Outcome struct {
	Message *wire.Message
	// how many tries there were, if one of them may have done a write although there is no answer, else 0
	UncertainAttempts int
	Err               error
	node              int     // that answered
	TagSuffix         string  // of the cluster that answered
	Timing            *Timing // where the time went, if it was slow, failed or is traced; else nil
}

// failed is the outcome of a request without an answer.
func failed(uncertainTries int, err error) Outcome {
	return Outcome{UncertainAttempts: uncertainTries, Err: err}
}

// Operation is a get or a write on its way through its tries.
type Operation struct {
	Message    wire.Message      // which links read for as long as a try is pending
	Conditions api.Preconditions // of a write; links read them likewise
	tries
}

// tries are the tries of an inquiry so far, and what came of them.
type tries struct {
	nodes         [2]int // that hold its shard; the place of each is its side
	retry         retryState
	pending, sent [2]int // by side: how many tries wait for an answer, and how many there were
	open          []try  // tries of a write that a node may have begun, or may yet begin
	account       Timing
	told          failure // of what kind the account's reason is
	uncertain     bool    // a try that has failed may have done the write
	Outcome       Outcome // with a message or an error once it is over
}

// Wave is inquiries that one goroutine makes at the same time.
type Wave struct {
	Operations []Operation
	replies    chan reply // has a place for the answer to each try that can be pending
	late       *time.Timer
	shared     bool // others may still read its messages or reply to them, so its memory is not used again
}

// NextWave returns a wave of n inquiries, whose messages are to be set: in the memory of the last one, where there is
// one that allows it.
func NextWave(last *Wave, n int) *Wave {
	if last != nil && !last.shared && n <= cap(last.Operations) {
		last.Operations = last.Operations[:n]
		return last
	}
	return &Wave{Operations: make([]Operation, n), replies: make(chan reply, 2*MaxAttemptsPerNode*n), late: time.NewTimer(time.Hour)}
}

// Do sends each get or write of a wave to the leader of its shard until it is answered: again with the same
// request id after a broken connection, a try without an answer and a refusal that may pass, at the replica that
// nextTry says. Every try is listened to until the end, so an outcome counts that comes after its try was given up.
// began, from when on the deadline counts, is in ns on the boot-time clock; nobody is asked if that is over already.
// It returns the inquiries with their outcomes. Errors in those: ErrDeadline and ErrUnavailable with the last reason that
// tells something, ErrRejected.
func Do(router *Router, w *Wave, began int64) []Operation {
	set, now, until := CurrentViews(router.Views), proc.Clock(), began+int64(router.Config.Deadline)
	beginInquiries(w.Operations, set.Views, began, now)
	defer w.late.Stop()
	got, left := reply{}, len(w.Operations)
	from, to := 0, left                    // the inquiries that something may have happened to
	for due, armed := until, int64(0); ; { // when all are looked at next, and when the timer rings
		for i := from; i < to; i++ {
			q := &w.Operations[i]
			if isOver(q) {
				continue
			}
			what, why, accepted := none, error(nil), false
			if isReply(got) && got.to.inquiry == i {
				q.pending[got.to.side]--
				if q.open, accepted = acceptReply(q.open, got, q.Message.Kind == wire.Write); accepted {
					q.Outcome = Outcome{Message: got.message, node: q.nodes[got.to.side], TagSuffix: got.tagSuffix}
				} else {
					what, why = classifyReply(got, router.Members[q.nodes[got.to.side]].Name)
					what = noteFailure(q, what, why, got.to.side)
				}
			} else if isUnanswered(q, now, until) {
				what = noteSilence(q, router.Members[q.retry.node].Name, now, until)
			}
			if what == silence && now < until && !admission.AllowRetry(router.gate) { // a dead node's connection breaks: that retry is free
				what, q.retry.due = none, now+int64(router.Config.Try)
			}
			if !isOver(q) {
				q.retry = nextTry(q.retry, set.Views[q.Message.Shard], what, now)
			}
			if what == busy && !admission.AllowRetry(router.gate) {
				q.retry.due += int64(busyBackoff)
			}
			if !isOver(q) && (now >= until || q.retry.persistent >= len(q.nodes)) {
				q.Outcome = failed(countUncertain(q), FailureError(now >= until, q.account.LastError))
			}
			if isOver(q) {
				q.account.Duration, left = now-began, left-1
				q.Outcome.Timing = closeAccount(router, q.account, q.retry, q.sent, q.Outcome)
				w.shared = w.shared || q.pending != [2]int{} || q.Outcome.Timing != nil
				continue
			}
			if !q.retry.waiting && q.retry.due <= now {
				sendTry(router, w, i, try{now, min(until, now+int64(router.Config.Try-tryMargin))})
			}
			due = min(due, q.retry.due)
		}
		if left == 0 {
			return w.Operations
		}
		if due != armed {
			armed, _ = due, w.late.Reset(time.Duration(due-now))
		}
		changed := set.Changed
		got = awaitReply(w, changed)
		set, now = refreshViews(router.Views, set), proc.Clock()
		if from, to = got.to.inquiry, got.to.inquiry+1; !isReply(got) || set.Changed != changed {
			from, to = 0, len(w.Operations)
			due, armed = until, 0
		}
	}
}

// beginInquiries has each inquiry due at the leader of its shard, and forgets what its memory was used for before.
func beginInquiries(inquiries []Operation, views []shard.View, began, now int64) {
	for i := range inquiries {
		q := &inquiries[i]
		view := views[q.Message.Shard]
		q.tries = tries{nodes: [2]int{view.Leader, view.Backup}, open: q.open[:0],
			retry:   retryState{view: view, node: view.Leader, due: now},
			account: Timing{Message: &q.Message, Start: began, LastError: ErrNotAttempted}}
	}
}

// isOver tells whether an inquiry has its outcome.
func isOver(q *Operation) bool { return q.Outcome.Message != nil || q.Outcome.Err != nil }

// isReply tells a reply from none.
func isReply(got reply) bool { return got.message != nil || got.err != nil }

// isUnanswered tells whether the time of the try under way is over. One that the deadline cuts short tells little, and
// counts only if no other has told more.
func isUnanswered(q *Operation, now, until int64) bool {
	return q.retry.waiting && (now >= q.retry.due || now >= until && (q.told == none || q.told == notLeader))
}

// sideAsked returns the side of the node that is asked now, or next.
func sideAsked(q *Operation) int {
	if q.retry.node == q.nodes[0] {
		return 0
	}
	return 1
}

// noteFailure notes why a try at one side has brought no outcome; none, a refusal that will not pass, ends the inquiry.
// It returns what became of the try under way: none if the failure is of an earlier one.
func noteFailure(q *Operation, what failure, why error, side int) failure {
	q.uncertain = q.uncertain || !notExecuted[what]
	if what == none {
		q.Outcome = failed(countUncertain(q), fmt.Errorf("%w: %w", ErrRejected, why))
	} else if tellsMore(q.told, what) {
		q.account.LastError, q.told = why, what
	}
	if !q.retry.waiting || side != sideAsked(q) {
		return none
	}
	return what
}

// noteSilence notes that the time of the try under way is over, and returns what became of it. If the gateway noticed
// that late, the reply may be there unread, so the try gets a little more time.
func noteSilence(q *Operation, node string, now, until int64) failure {
	if now-min(q.retry.due, until) < int64(stalledAfter) {
		q.account.LastError, q.told = isSilent(node), silence
		return silence
	}

	if q.told == none {
		q.account.LastError = isUnheard(node)
	}
	q.retry.due = now + int64(againAfter)

	return none
}

// tellsMore tells whether why a try has failed is of more use to a client than why an earlier one has: who does not
// lead says little, and that the other replica cannot be reached hides why the one that can be does not serve.
func tellsMore(earlier, what failure) bool {
	switch {
	case earlier == none, earlier == notLeader:
		return true
	case earlier == stuck:
		return what != unreachable && what != unsent && what != notLeader
	}
	return what != notLeader
}

// patienceWith is how long a try is waited for at a node that has left so many earlier ones unanswered.
func patienceWith(try time.Duration, unanswered int) time.Duration {
	if unanswered > 0 {
		return againAfter
	}
	return try
}

// countUncertain returns how many tries there were, if one of them may have done a write: one that still waits for its
// answer, or one whose failure leaves that open. Else it is 0.
func countUncertain(q *Operation) int {
	if q.Message.Kind == wire.Write && (q.uncertain || q.pending != [2]int{}) {
		return q.sent[0] + q.sent[1]
	}
	return 0
}

// FailureError is the error of a request that got no answer, with the reason: that its deadline has passed it says only
// if it has.
func FailureError(late bool, reason error) error {
	if late {
		return fmt.Errorf("%w: %w", ErrDeadline, reason)
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, reason)
}

// acceptReply takes a reply's try off the list of those that a node may have begun, or may yet begin, and tells whether
// the reply is accepted: an outcome is, but for the refusal of a write while an earlier try may still be done after it
// (rule R20). A try whose connection broke, or whose answer a node lost, stays on the list.
func acceptReply(open []try, got reply, write bool) ([]try, bool) {
	outcome := got.err == nil && got.message != nil && got.message.Kind == wire.Outcome
	rest, accepted := open[:0], outcome
	for _, t := range open {
		if t == got.try && (got.err == nil && got.message.Code != wire.AnswerLost || errors.Is(got.err, errNotSent)) {
			continue
		}
		rest = append(rest, t)
		if write && outcome && got.message.Result >= wire.Missing && got.try.sent < t.until {
			accepted = false
		}
	}
	return rest, accepted
}

// classifyReply tells why a reply of a node is no outcome; none stands for a refusal that will not pass.
func classifyReply(got reply, node string) (failure, error) {
	switch {
	case errors.Is(got.err, errPersistent):
		return unreachable, got.err
	case errors.Is(got.err, errNotSent):
		return unsent, got.err
	case got.err != nil:
		return broken, got.err
	case got.message.Kind == wire.Outcome:
		return unsure, fmt.Errorf("%s refused the write, but an earlier try of it may yet be done", node)
	case got.message.Kind != wire.Error:
		return none, fmt.Errorf("%s answered with a frame of kind %d", node, got.message.Kind)
	}
	return failures[got.message.Code], fmt.Errorf("%s: %s", node, got.message.Text)
}

// sendTry hands a try of a wave's inquiry to a link of the node that is due, or fails it at once. A node that has as
// many as it may is only waited for again. It never waits.
func sendTry(router *Router, w *Wave, i int, at try) {
	q := &w.Operations[i]
	a, side := &q.account, sideAsked(q)
	q.retry.waiting, q.retry.due = true, at.sent+int64(patienceWith(router.Config.Try, q.pending[side]))
	if q.pending[side] >= min(router.Config.Links, MaxAttemptsPerNode) {
		return
	}
	if q.sent != [2]int{} {
		a.Phases = append(a.Phases, Phase{lostTo[q.retry.last], at.sent - a.Start - TotalTime(a.Phases)})
		router.metrics.Retries.WithLabelValues(string(q.retry.last)).Inc()
	}
	links := router.Links[q.retry.node] // first tries share a connection, and so its system calls
	link, to := links[q.sent[side]%len(links)], replyTo{i, side}
	q.open, q.pending[side], q.sent[side] = append(q.open, at), q.pending[side]+1, q.sent[side]+1
	select {
	case link.In <- request{message: &q.Message, conditions: &q.Conditions, reply: w.replies, try: at, to: to}:
	default:
		w.replies <- reply{err: queueFull(link.Name), try: at, to: to}
	}
}

// awaitReply waits for a reply to a wave. It returns none when the timer rings or the views have changed; replies that
// are there go first, so that no try is taken for silent that has been answered.
func awaitReply(w *Wave, changed <-chan struct{}) (got reply) {
	if len(w.replies) > 0 {
		return <-w.replies
	}
	select {
	case got = <-w.replies:
	case <-w.late.C:
	case <-changed:
	}
	return got
}
