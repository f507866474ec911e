package router

import (
	"strings"
	"testing"
	"time"

	"tandem/shard"
	"tandem/wire"
)

func TestAStalledGatewayAccusesNoNode(t *testing.T) {
	const due, until = int64(time.Second), int64(time.Hour)
	for lateBy, want := range map[time.Duration]failure{time.Millisecond: silence, stalledAfter: none} {
		q := &Operation{tries: tries{retry: retryState{waiting: true, due: due}}}
		got := noteSilence(q, "db-0", due+int64(lateBy), until)
		if got != want || strings.Contains(q.account.LastError.Error(), "gateway stalled") != (want == none) {
			t.Errorf("late by %v: %q, %v", lateBy, got, q.account.LastError)
		}
	}
}

// TestARefusalIsBelievedOnlyWhenNoEarlierTryCanFollow: else the client would be told 409 for a write that is done a
// moment later (rule R20).
func TestARefusalIsBelievedOnlyWhenNoEarlierTryCanFollow(t *testing.T) {
	early, late := try{sent: 10, until: 60}, try{sent: 61, until: 110}
	answer := func(result wire.Result, at try) reply {
		return reply{message: &wire.Message{Kind: wire.Outcome, Result: result}, try: at}
	}
	for name, c := range map[string]struct {
		open  []try
		got   reply
		write bool
		want  bool
		left  int
	}{
		"the only try":                {[]try{early}, answer(wire.Exists, early), true, true, 0},
		"after the first was overdue": {[]try{early, late}, answer(wire.Exists, late), true, true, 1},
		"while the first may still follow": {[]try{early, {sent: 30, until: 80}},
			answer(wire.Exists, try{sent: 30, until: 80}), true, false, 1},
		"of the first, while a second may": {[]try{early, late}, answer(wire.Missing, early), true, false, 1},
		"a success":                        {[]try{early, late}, answer(wire.Created, early), true, true, 1},
		"a get":                            {[]try{early, late}, answer(wire.Missing, early), false, true, 1},
		"a broken connection":              {[]try{early}, reply{err: errLink, try: early}, true, false, 1},
		"a frame that did not leave":       {[]try{early}, reply{err: errNotSent, try: early}, true, false, 0},
		"an answer that a node has lost": {[]try{early}, reply{message: &wire.Message{Kind: wire.Error,
			Code: wire.AnswerLost}, try: early}, true, false, 1},
		"a refusal to do it at all": {[]try{early}, reply{message: &wire.Message{Kind: wire.Error,
			Code: wire.Busy}, try: early}, true, false, 0},
		"no reply yet": {[]try{early}, reply{}, true, false, 1},
	} {
		open, accepted := acceptReply(c.open, c.got, c.write)
		if accepted != c.want || len(open) != c.left {
			t.Errorf("%s: accepted %v, %d tries left", name, accepted, len(open))
		}
	}
}

// Of several tries that fail the reason is given that says most: that a copy is damaged, and not that the other replica
// cannot be reached.
func TestTheReasonThatSaysMost(t *testing.T) {
	for _, c := range []struct {
		earlier, what failure
		want          bool
	}{
		{none, notLeader, true}, {none, stuck, true}, {notLeader, notLeader, true}, {notLeader, unreachable, true},
		{stuck, unreachable, false}, {stuck, unsent, false}, {stuck, notLeader, false}, {stuck, silence, true},
		{stuck, stuck, true}, {unreachable, stuck, true}, {silence, notLeader, false}, {silence, unreachable, true},
	} {
		if got := tellsMore(c.earlier, c.what); got != c.want {
			t.Errorf("%q behind %q: %v", c.what, c.earlier, got)
		}
	}
}

// TestPersistentFailuresAreCounted: only one after the other, at both replicas, in the same view.
func TestPersistentFailuresAreCounted(t *testing.T) {
	initial, taken := shard.View{Epoch: 1, Leader: 1, Backup: 2, InSync: true}, shard.View{Epoch: 2, Leader: 2, Backup: 1}
	for name, c := range map[string]struct {
		whats []failure
		last  shard.View
		want  int
	}{
		"both":                         {[]failure{stuck, unreachable}, initial, 2},
		"both, the other way around":   {[]failure{unreachable, stuck}, initial, 2},
		"one":                          {[]failure{stuck}, initial, 1},
		"one, and one that may pass":   {[]failure{stuck, unsent}, initial, 0},
		"one that may pass between":    {[]failure{stuck, notLeader, unreachable}, initial, 1},
		"the second in a newer view":   {[]failure{stuck, unreachable}, taken, 0},
		"waiting in between is no end": {[]failure{stuck, none, unreachable}, initial, 2},
	} {
		at := retryState{view: initial, node: 1}
		for i, what := range c.whats {
			view := initial
			if i == len(c.whats)-1 {
				view = c.last
			}
			at.waiting = true
			at = nextTry(at, view, what, 0)
		}
		if at.persistent != c.want {
			t.Errorf("%s: %d, expected %d", name, at.persistent, c.want)
		}
	}
}

func TestNextTry(t *testing.T) {
	const ms = int64(time.Millisecond)
	initial := shard.View{Epoch: 1, Leader: 1, Backup: 2, InSync: true}
	taken, alone := shard.View{Epoch: 2, Leader: 2, Backup: 1}, shard.View{Epoch: 2, Leader: 1, Backup: 2}
	waits := retryState{view: initial, node: 1, waiting: true, due: 50 * ms}
	pauses := retryState{view: initial, node: 1, due: 50 * ms, last: notLeader, immediate: 2}
	for name, c := range map[string]struct {
		from  retryState
		view  shard.View
		what  failure
		node  int
		after int64 // ms until the next try; -1: the state stays as it was
	}{
		"nothing yet":    {waits, initial, none, 1, -1},
		"in a pause":     {pauses, initial, none, 1, -1},
		"silence":        {waits, initial, silence, 2, 0},
		"not the leader": {waits, initial, notLeader, 2, 0},
		"not the leader again": {retryState{view: initial, node: 2, waiting: true, last: notLeader, immediate: 1},
			initial, notLeader, 1, 5},
		"not the leader for the third time": {
			retryState{view: initial, node: 2, waiting: true, last: notLeader, immediate: 2}, initial, notLeader, 1, 10},
		"not the leader for the tenth time": {
			retryState{view: initial, node: 2, waiting: true, last: notLeader, immediate: 9}, initial, notLeader, 1, 15},
		"cannot serve now": {waits, initial, unavailable, 2, 10},
		"cannot serve now, long since": {retryState{view: initial, node: 1, waiting: true, last: unavailable, immediate: 9},
			initial, unavailable, 2, 15},
		"a disk error": {waits, initial, diskError, 2, 10},
		"not here":     {waits, initial, notHere, 2, 10},
		"too busy":     {waits, initial, busy, 1, 10},
		"overdue":      {waits, initial, overdue, 1, 10},
		"broken":       {waits, initial, broken, 2, 0},
		"no connection": {retryState{view: initial, node: 1, waiting: true, last: notLeader, immediate: 9},
			initial, unsent, 2, 0},
		"no connection to either": {retryState{view: initial, node: 2, waiting: true, last: unsent, immediate: 1},
			initial, unsent, 1, 5},
		"another leads while it waits":        {waits, taken, none, 2, 0},
		"another leads, in a pause":           {pauses, taken, none, 2, 0},
		"the same leads alone, in a pause":    {pauses, alone, none, 1, 0},
		"the same leads alone while it waits": {waits, alone, none, 1, -1},
		"not the leader, and the other is":    {waits, taken, notLeader, 2, 0},
		"cannot serve, and the other does":    {waits, taken, unavailable, 2, 0},
		"silent, and the other leads":         {waits, taken, silence, 2, 0},
		"stuck":                               {waits, initial, stuck, 2, 0},
		"unreachable":                         {waits, initial, unreachable, 2, 0},
		"no connection, and the other stuck": {retryState{view: initial, node: 1, waiting: true, last: stuck, immediate: 1},
			initial, unsent, 2, 5},
		"no connection, and the other unreachable": {
			retryState{view: initial, node: 1, waiting: true, last: unreachable, immediate: 9}, initial, unsent, 2, 15},

		"a backup that is too busy": {retryState{view: initial, node: 2, waiting: true}, initial, busy, 1, 10},
		"about to lead": {retryState{view: initial, node: 2, waiting: true, last: silence, immediate: 1},
			taken, notLeader, 2, 5},
		"an older view": {retryState{view: taken, node: 2, waiting: true}, initial, notLeader, 1, 0},
	} {
		got := nextTry(c.from, c.view, c.what, 20*ms)
		want := retryState{view: got.view, node: c.node, due: (20 + c.after) * ms, last: got.last, immediate: got.immediate,
			persistent: got.persistent}
		if c.after < 0 {
			want.waiting, want.due = c.from.waiting, c.from.due
		}
		if got != want || got.view != c.from.view && got.view.Epoch <= c.from.view.Epoch ||
			got.immediate < c.from.immediate {

			t.Errorf("%s: %+v, expected %+v", name, got, want)
		}
	}
}
