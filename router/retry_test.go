package router

import (
	"strings"
	"testing"
	"time"

	"tandem/shard"
	"tandem/wire"
)

func TestStalledGatewayDoesNotBlameNode(t *testing.T) {
	const due, until = int64(time.Second), int64(time.Hour)
	for lateBy, want := range map[time.Duration]failure{time.Millisecond: timedOut, stalledAfter: none} {
		q := &Operation{}
		q.retry = retryState{waiting: true, due: due}
		got := checkTimeout(q, &pass{views: &ViewSet{Nodes: make([]Node, 1)}, now: due + int64(lateBy), deadline: until})
		if got != want {
			t.Errorf("timer late by %v: got failure %q, want %q", lateBy, got, want)
		}

		wantsStall := want == none
		if err := q.timing.LastError; strings.Contains(err.Error(), "gateway stalled") != wantsStall {
			t.Errorf("timer late by %v: got the error %q, want it to blame the gateway: %t", lateBy, err, wantsStall)
		}
	}
}

// A rejection of a write counts only if no other attempt can still execute the write. Otherwise a client could get 409
// for a write that succeeds a moment later (rule R20).
func TestAcceptReply(t *testing.T) {
	early, late := attempt{sent: 10, startBy: 60}, attempt{sent: 61, startBy: 110}
	response := func(result shard.Result, at attempt) reply {
		return reply{message: &wire.Message{Kind: wire.Outcome, Result: result}, attempt: at}
	}
	refusal := func(code wire.Code) reply {
		return reply{message: &wire.Message{Kind: wire.Error, Code: code}, attempt: early}
	}
	overlapping := attempt{sent: 30, startBy: 80}

	for name, c := range map[string]struct {
		open         []attempt
		got          reply
		isGet        bool
		wantAccepted bool
		wantOpen     int
	}{
		"the only attempt": {
			open: []attempt{early}, got: response(shard.Exists, early), wantAccepted: true, wantOpen: 0},
		"rejected after the first attempt expired": {
			open: []attempt{early, late}, got: response(shard.Exists, late), wantAccepted: true, wantOpen: 1},
		"rejected while the first attempt may still run": {
			open: []attempt{early, overlapping}, got: response(shard.Exists, overlapping), wantOpen: 1},
		"first attempt rejected while a second may still run": {
			open: []attempt{early, late}, got: response(shard.Missing, early), wantOpen: 1},
		"a success": {
			open: []attempt{early, late}, got: response(shard.Created, early), wantAccepted: true, wantOpen: 1},
		"a get": {
			open: []attempt{early, late}, got: response(shard.Missing, early), isGet: true, wantAccepted: true, wantOpen: 1},

		"a broken connection":             {open: []attempt{early}, got: reply{err: errLink, attempt: early}, wantOpen: 1},
		"a frame that was not sent":       {open: []attempt{early}, got: reply{err: errNotSent, attempt: early}, wantOpen: 0},
		"a response that a node has lost": {open: []attempt{early}, got: refusal(wire.AnswerLost), wantOpen: 1},
		"a busy node":                     {open: []attempt{early}, got: refusal(wire.Busy), wantOpen: 0},
		"no reply yet":                    {open: []attempt{early}, got: reply{}, wantOpen: 1},
	} {
		open, accepted := acceptReply(c.open, c.got, !c.isGet)
		if accepted != c.wantAccepted {
			t.Errorf("%s: got accepted = %t, want %t", name, accepted, c.wantAccepted)
		}
		if len(open) != c.wantOpen {
			t.Errorf("%s: got %d open attempts, want %d", name, len(open), c.wantOpen)
		}
	}
}

// For example, a client should learn that one replica is corrupt, not that the other is unreachable.
func TestMostInformativeFailureIsReported(t *testing.T) {
	for _, c := range []struct {
		earlier, failed failure
		want            bool
	}{
		{none, notLeader, true}, {none, stuck, true}, {notLeader, notLeader, true}, {notLeader, unreachable, true},
		{stuck, unreachable, false}, {stuck, unsent, false}, {stuck, notLeader, false}, {stuck, timedOut, true},
		{stuck, stuck, true}, {unreachable, stuck, true}, {timedOut, notLeader, false}, {timedOut, unreachable, true},
	} {
		if got := isMoreInformative(c.failed, c.earlier); got != c.want {
			t.Errorf("isMoreInformative(%q, %q) = %v, want %v", c.failed, c.earlier, got, c.want)
		}
	}
}

// Persistent failures count only if they are consecutive and in the same view.
func TestPersistentFailuresAreCounted(t *testing.T) {
	initial, taken := shard.View{Epoch: 1, Leader: 1, Backup: 2, InSync: true}, shard.View{Epoch: 2, Leader: 2, Backup: 1}
	for name, c := range map[string]struct {
		failures []failure
		last     shard.View
		want     int
	}{
		"both":                           {[]failure{stuck, unreachable}, initial, 2},
		"both, the other way around":     {[]failure{unreachable, stuck}, initial, 2},
		"one":                            {[]failure{stuck}, initial, 1},
		"one, then a transient failure":  {[]failure{stuck, unsent}, initial, 0},
		"a transient failure in between": {[]failure{stuck, notLeader, unreachable}, initial, 1},
		"the second in a newer view":     {[]failure{stuck, unreachable}, taken, 0},
		"a wait in between does not reset the count": {[]failure{stuck, none, unreachable}, initial, 2},
	} {
		at := retryState{view: initial, node: 1}
		for i, failed := range c.failures {
			view := initial
			if i == len(c.failures)-1 {
				view = c.last
			}
			at.waiting = true
			at = planRetry(at, view, failed, 0)
		}
		if at.persistent != c.want {
			t.Errorf("%s: got %d persistent failures, want %d", name, at.persistent, c.want)
		}
	}
}

func TestPlanRetry(t *testing.T) {
	const ms = int64(time.Millisecond)
	initial := shard.View{Epoch: 1, Leader: 1, Backup: 2, InSync: true}
	taken, alone := shard.View{Epoch: 2, Leader: 2, Backup: 1}, shard.View{Epoch: 2, Leader: 1, Backup: 2}
	waits := retryState{view: initial, node: 1, waiting: true, due: 50 * ms}
	pauses := retryState{view: initial, node: 1, due: 50 * ms, last: notLeader, fastFailures: 2}
	for name, c := range map[string]struct {
		from   retryState
		view   shard.View
		failed failure
		node   int
		after  int64 // ms until the next attempt; -1 if the state is unchanged
	}{
		"still waiting":  {waits, initial, none, 1, -1},
		"in a pause":     {pauses, initial, none, 1, -1},
		"timeout":        {waits, initial, timedOut, 2, 0},
		"not the leader": {waits, initial, notLeader, 2, 0},
		"not the leader again": {retryState{view: initial, node: 2, waiting: true, last: notLeader, fastFailures: 1},
			initial, notLeader, 1, 5},
		"not the leader for the third time": {
			retryState{view: initial, node: 2, waiting: true, last: notLeader, fastFailures: 2}, initial, notLeader, 1, 10},
		"not the leader for the tenth time": {
			retryState{view: initial, node: 2, waiting: true, last: notLeader, fastFailures: 9}, initial, notLeader, 1, 15},
		"cannot serve now": {waits, initial, unavailable, 2, 10},
		"cannot serve now, after many failures": {retryState{view: initial, node: 1, waiting: true, last: unavailable, fastFailures: 9},
			initial, unavailable, 2, 15},
		"a disk error": {waits, initial, diskError, 2, 10},
		"not here":     {waits, initial, notHere, 2, 10},
		"too busy":     {waits, initial, busy, 1, 10},
		"overdue":      {waits, initial, overdue, 1, 10},
		"broken":       {waits, initial, broken, 2, 0},
		"no connection": {retryState{view: initial, node: 1, waiting: true, last: notLeader, fastFailures: 9},
			initial, unsent, 2, 0},
		"no connection to either": {retryState{view: initial, node: 2, waiting: true, last: unsent, fastFailures: 1},
			initial, unsent, 1, 5},
		"new leader during an attempt":       {waits, taken, none, 2, 0},
		"new leader during a pause":          {pauses, taken, none, 2, 0},
		"backup lost during a pause":         {pauses, alone, none, 1, 0},
		"backup lost during an attempt":      {waits, alone, none, 1, -1},
		"not the leader, and a new leader":   {waits, taken, notLeader, 2, 0},
		"cannot serve now, and a new leader": {waits, taken, unavailable, 2, 0},
		"timeout, and a new leader":          {waits, taken, timedOut, 2, 0},
		"stuck":                              {waits, initial, stuck, 2, 0},
		"unreachable":                        {waits, initial, unreachable, 2, 0},
		"no connection, and the other stuck": {retryState{view: initial, node: 1, waiting: true, last: stuck, fastFailures: 1},
			initial, unsent, 2, 5},
		"no connection, and the other unreachable": {
			retryState{view: initial, node: 1, waiting: true, last: unreachable, fastFailures: 9}, initial, unsent, 2, 15},

		"a backup that is too busy": {retryState{view: initial, node: 2, waiting: true}, initial, busy, 1, 10},
		"about to lead": {retryState{view: initial, node: 2, waiting: true, last: timedOut, fastFailures: 1},
			taken, notLeader, 2, 5},
		"a new leader that waits for its witness": {retryState{view: taken, node: 2, waiting: true}, taken, unavailable, 2, 2},
		"a leader that keeps waiting":             {retryState{view: taken, node: 2, waiting: true, notReady: 9}, taken, unavailable, 2, 10},
		"an older view":                           {retryState{view: taken, node: 2, waiting: true}, initial, notLeader, 1, 0},
	} {
		got := planRetry(c.from, c.view, c.failed, 20*ms)
		want := retryState{view: got.view, node: c.node, due: (20 + c.after) * ms, last: got.last, fastFailures: got.fastFailures,
			persistent: got.persistent, notReady: got.notReady}
		if c.after < 0 {
			want.waiting, want.due = c.from.waiting, c.from.due
		}
		if got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
		if got.view != c.from.view && got.view.Epoch <= c.from.view.Epoch {
			t.Errorf("%s: got the view %+v, want %+v or a newer one", name, got.view, c.from.view)
		}
		if got.fastFailures < c.from.fastFailures {
			t.Errorf("%s: got %d fast failures, want at least %d", name, got.fastFailures, c.from.fastFailures)
		}
	}
}

func TestOverdueAttemptsLengthenTheTimeoutOnlyUpToMaxTry(t *testing.T) {
	var op Operation
	for _, want := range []time.Duration{50, 200, 800, 1000, 1000, 1000} {
		fixed := attemptTimeout(&Config{Try: 50}, &op, true)
		growing := attemptTimeout(&Config{Try: 50, MaxTry: 1000}, &op, true)
		if fixed != 50 {
			t.Errorf("after %d overdue attempts, without MaxTry: got %d, want 50", op.overdue, fixed)
		}
		if growing != want {
			t.Errorf("after %d overdue attempts: got %d, want %d", op.overdue, growing, want)
		}
		recordFailure(&op, overdue, errNotSent, 0)
	}
}
