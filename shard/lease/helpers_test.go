package lease

import (
	"testing"
	"time"

	"tandem/shard"
)

const ms = int64(time.Millisecond)

var (
	inSync = shard.View{Epoch: 1, Leader: 0, Backup: 1, InSync: true}
	alone  = shard.View{Epoch: 2, Leader: 0, Backup: 1}
)

// sessionAt returns the session of node self (0 or 1) with the other node, for shard 0 of a three-node cluster. The
// process started at 0 and learns the view v at now.
func sessionAt(self int, v shard.View, now int64) Session {
	p := New(Config{Nodes: 3, Self: self, Peer: 1 - self, Shards: []int{0}, Number: 2,
		Timing: DefaultTiming()}, 0)
	p, _ = Step(p, &Event{Kind: Ticked, Now: now}, nil)
	p, _ = Step(p, &Event{Kind: ViewsLearnt, Now: now, Store: 7, Views: []shard.View{{Epoch: v.Epoch - 1}, {}, {}}}, nil)
	p, _ = Step(p, &Event{Kind: ViewsLearnt, Now: now, Store: 7, Views: []shard.View{v, {}, {}}}, nil)
	p.Shares[0].Restarted = false
	return p
}

func stepAll(p Session, events ...Event) (Session, []Effect) {
	var out []Effect
	for i := range events {
		events[i].Lag = LagOf(Sessions{&p}, 0, events[i].Sync, events[i].Now)
		p, out = Step(p, &events[i], out)
	}
	return p, out
}

// ticksOf returns a tick every 5 ms, as a running process receives them.
func ticksOf(from, to int64) (list []Event) {
	for now := from; now <= to; now += 5 * ms {
		list = append(list, Event{Kind: Ticked, Now: now})
	}
	return list
}

// countEffects returns how many effects are of a kind, and the last of them.
func countEffects(effects []Effect, kind EffectKind) (n int, last Effect) {
	for _, fx := range effects {
		if fx.Kind == kind {
			n++
			last = fx
		}
	}
	return n, last
}

func hasEffect(effects []Effect, kind EffectKind) bool {
	n, _ := countEffects(effects, kind)
	return n > 0
}

// claimsIn returns the claims of a ping or pong for shard 0.
func claimsIn(epoch uint64) []Claim { return []Claim{{Shard: 0, Epoch: epoch}} }

// learns returns the event in which a session learns that shard 0 of three has the view v.
func learns(v shard.View, now int64) Event {
	return Event{Kind: ViewsLearnt, Store: 7, Now: now, Views: []shard.View{v, {}, {}}}
}

// stepUntilProposal applies events until one causes a proposal. It returns that event's time, or 0, and all effects.
func stepUntilProposal(p Session, events []Event) (proposedAt int64, all []Effect) {
	for _, e := range events {
		var out []Effect
		p, out = stepAll(p, e)
		all = append(all, out...)
		if hasEffect(out, Propose) {
			return e.Now, all
		}
	}
	return 0, all
}

// wantEffects ends the test unless exactly want effects are of a kind, and returns the last of them.
func wantEffects(t *testing.T, when string, effects []Effect, kind EffectKind, want int) Effect {
	t.Helper()
	got, last := countEffects(effects, kind)
	if got != want {
		t.Fatalf("%s: got %d effects of kind %d, want %d; all effects: %+v", when, got, kind, want, effects)
	}
	return last
}

// lastEffect returns the last effect of a kind, and ends the test if there is none.
func lastEffect(t *testing.T, effects []Effect, kind EffectKind) Effect {
	t.Helper()
	n, last := countEffects(effects, kind)
	if n == 0 {
		t.Fatalf("got the effects %+v, want one of kind %d", effects, kind)
	}
	return last
}

// wantBetween checks that a time in ms is in a closed range.
func wantBetween(t *testing.T, what string, got, from, to int64) {
	t.Helper()
	if got < from || got > to {
		t.Errorf("%s: got %d ms, want %d to %d ms", what, got, from, to)
	}
}
