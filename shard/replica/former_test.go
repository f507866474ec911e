package replica

import (
	"slices"
	"testing"

	"tandem/shard"
	"tandem/shard/lag"
)

// formerReplica returns node 2, whose copy ends at LSN 9 of epoch 1, just after it has asked the leader about it.
func formerReplica(t *testing.T) (State, Effect) {
	t.Helper()
	view := &NewView{View: shard.View{Epoch: 3, Backup: 1, InSync: true}, Tenure: shard.Tenure{Unbroken: 1}}
	r, effects := drive(New(Config{Self: 2, LSN: 9, History: []shard.Position{{Epoch: 1, LSN: 1}}}, 0),
		Event{Kind: StreamUp, Stream: 1}, Event{Kind: StreamUp, Node: 1, Stream: 2},
		Event{Kind: ViewLearnt, Now: 1, Learnt: view})

	at := slices.IndexFunc(effects, func(fx Effect) bool { return fx.Kind == SendServingQuery })
	if at < 0 || count(effects, Drop) > 0 {
		t.Fatalf("got the effects %+v, want a question and no drop", effects)
	}

	return r, effects[at]
}

func TestFormerCopyIsErasedOnlyOnACurrentAnswerThatContainsIt(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*Event)
		want   shard.Fate
		kind   AsideKind
	}{
		{name: "the leader has its writes", change: func(*Event) {}, want: shard.Erase},
		{name: "the answer has expired", change: func(e *Event) { e.Now = e.Until }, want: shard.Keep},
		{name: "the answer is for another epoch", change: func(e *Event) { e.Epoch-- }, want: shard.Keep},
		{name: "the backup answers", change: func(e *Event) { e.Node = 1 }, want: shard.Keep},
		{name: "its last write was in flight", want: shard.SetAside, kind: Leftover,
			change: func(e *Event) { e.Snapshot.History[1].LSN = 9 }},
		{name: "the leader was salvaged", want: shard.SetAside, kind: Proof,
			change: func(e *Event) { e.Snapshot.History = e.Snapshot.History[1:] }},
	} {
		r, question := formerReplica(t)
		answer := Event{Kind: ServingConfirmed, Now: 2, Epoch: 3, LSN: 12, Until: question.At,
			Snapshot: &SnapshotPart{History: []shard.Position{{Epoch: 1, LSN: 1}, {Epoch: 2, LSN: 10}}}}
		c.change(&answer)

		got, kind := shard.Keep, AsideKind(0)
		_, effects := drive(r, answer)
		for _, fx := range effects {
			if fx.Kind == Drop && fx.Aside {
				got, kind = shard.SetAside, fx.AsideKind
			} else if fx.Kind == Drop {
				got = shard.Erase
			}
		}
		if got != c.want || kind != c.kind {
			t.Errorf("%s: got the fate %d and the kind %d, want %d and %d", c.name, got, kind, c.want, c.kind)
		}
	}
}

// If every lease arrives expired, a leader that waited for a valid one would block all drains.
func TestLeaderAnswersWithALateLease(t *testing.T) {
	const now = 10 * second
	for _, c := range []struct {
		leaseUntil, messageLag int64
		want                   bool
	}{{now + 1, 0, true}, {now, 0, false}, {now - second/2, second, true}, {0, second, false}} {
		r := State{Known: true, View: shard.View{Epoch: 3, Backup: 1, InSync: true}, CompleteSince: now,
			LeaseUntil: c.leaseUntil, Lag: lag.Lag{Message: c.messageLag}}

		onServingQuery(&r, &Event{Epoch: 3, Now: now})
		if c.leaseUntil > 0 {
			r.Confirmed = now + 1
		}
		answers := count(respond(&r, now, nil), SendServing) > 0
		if consents := Consents(&r, r.View, false, 0, now); answers != c.want || consents != c.want {
			t.Errorf("%+v: got answers = %t and consents = %t", c, answers, consents)
		}
	}
}

// Rules R38 and R110.
func TestLeaderAllowsAnErasureOnlyAfterAConfirmation(t *testing.T) {
	question := Event{Kind: servingQueried, Caller: "former", Epoch: 1, Until: 77, Now: 10}

	r, effects := drive(connectedLeader(second), question, confirms(1, 10))
	if count(effects, SendServing) > 0 || Consents(&r, r.View, false, 10, 11) {
		t.Fatalf("got the effects %+v or a consent, want neither before a later ping", effects)
	}
	r, effects = drive(r, confirms(1, 11))
	if fx := lastEffect(t, effects, SendServing); fx.Caller != "former" || fx.At != 77 || fx.LSN != 7 {
		t.Errorf("got the answer %+v", fx)
	}
	if !Consents(&r, r.View, false, 10, 11) {
		t.Error("got no consent after the confirmation")
	}

	question.Now = 20
	for _, end := range []Event{learn(alone), {Kind: Ticked, Now: 20 + WaitFor}} {
		r, effects = drive(connectedLeader(second), question, end)
		if count(effects, SendServing)+count(effects, Answer)+len(r.Waiting) > 0 {
			t.Errorf("got the effects %+v, want the question dropped without a response", effects)
		}
	}
}

func TestWitnessSetsItsFormerCopyAsideForASnapshot(t *testing.T) {
	r, _ := formerReplica(t)
	r.View = shard.View{Epoch: 4, Backup: 2, Witness: shard.Witness{Node: 2, Named: 4}}
	r.Standing = Learning

	out := beginSnapshot(&r, &Event{Snapshot: &SnapshotPart{}}, nil)
	if len(out) != 1 || out[0].Kind != Wipe || !out[0].Aside {
		t.Errorf("got the effects %+v, want a wipe that sets the files aside", out)
	}
}

func TestSuffixWithoutAnAnswerIsSetAside(t *testing.T) {
	learn := func(v shard.View) Event {
		return Event{Kind: ViewLearnt, Now: 1, Learnt: &NewView{View: v}}
	}

	r, effects := drive(New(Config{Self: 2, Suffix: shard.Suffix{Named: 2, End: 9}}, 0), Event{Kind: StreamUp, Stream: 1},
		learn(shard.View{Epoch: 2, Backup: 1, Witness: shard.Witness{Node: 2, Named: 2}}),
		learn(shard.View{Epoch: 3, Backup: 1, InSync: true}), Event{Kind: SuffixDropDue, Now: 2})
	if count(effects, Drop) != 0 || count(effects, SendServingQuery) != 1 {
		t.Fatalf("got the effects %+v, want a question and no drop", effects)
	}

	_, effects = drive(r, Event{Kind: SuffixDropDue, Now: 2 + answerLife(&r)})
	if count(effects, Drop) != 1 || !effects[len(effects)-1].Aside {
		t.Errorf("got the effects %+v, want a drop that sets the files aside", effects)
	}
}
