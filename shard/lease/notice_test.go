package lease

import (
	"testing"

	"tandem/shard"
)

// learnerTakeover runs node 2, which starts at 0, is the learner of shard 0 from namedAt, and its backup from cutAt.
// The leader's pings arrive from firstPing to lastPing, and name its last write. The result is when node 2 proposes to
// take over, or 0. All times are in ms.
func learnerTakeover(restarted bool, namedAt, cutAt, firstPing, lastPing int64) int64 {
	sessions := NewSessions(Config{Nodes: 3, Self: 2, Shards: []int{0}, Number: 2, Timing: DefaultTiming(),
		LastEntries: []shard.Position{{Epoch: 1, LSN: 8}}}, 0)
	learn := func(v shard.View, learner int, now int64) {
		views := []shard.View{v}
		topology := shard.Topology{Learners: []int{learner}}
		Assign(sessions, 2, views, &topology, now)
		for _, p := range sessions {
			if p != nil {
				*p, _ = Step(*p, &Event{Kind: ViewsLearnt, Now: now, Store: 7, Views: views, Topology: topology}, nil)
			}
		}
	}
	if !restarted {
		learn(inSync, shard.NoNode, ms)
	}
	learn(inSync, 2, namedAt*ms)

	for at := namedAt; at < 3000; at += 5 {
		if at == cutAt {
			learn(shard.View{Epoch: 2, Leader: 0, Backup: 2, InSync: true}, shard.NoNode, at*ms)
		}

		events := []Event{{Kind: Ticked, Now: at * ms}}
		if firstPing <= at && at <= lastPing {
			events = append(events, Event{Kind: PingReceived, Store: 7, Start: 4, At: at * ms, Now: at * ms,
				LastEntries: report(2, shard.Position{Epoch: 1, LSN: 9})})
		}

		var out []Effect
		*sessions[0], out = stepAll(*sessions[0], events...)
		if n, _ := countEffects(out, Propose); n > 0 {
			return at
		}
	}

	return 0
}

func TestTakeoverAfterACutover(t *testing.T) {
	for _, c := range []struct {
		name                                      string
		restarted                                 bool
		namedAt, cutAt, firstPing, lastPing, want int64
	}{
		{name: "the leader died before the cutover was granted",
			namedAt: 500, cutAt: 1080, firstPing: 500, lastPing: 1000, want: 1125},
		{name: "the leader died just as it was granted",
			namedAt: 500, cutAt: 1080, firstPing: 500, lastPing: 1075, want: 1200},
		{name: "a restarted learner lacks a write",
			restarted: true, namedAt: 500, cutAt: 1080, firstPing: 500, lastPing: 3000},
		{name: "the same, and the cutover precedes the first ping",
			restarted: true, namedAt: 500, cutAt: 505, firstPing: 545, lastPing: 3000},
	} {
		if got := learnerTakeover(c.restarted, c.namedAt, c.cutAt, c.firstPing, c.lastPing); got != c.want {
			t.Errorf("%s: got a takeover at %d ms, want %d (0 for none)", c.name, got, c.want)
		}
	}
}

// The planner removes the learner of a cancelled move with a new epoch, possibly after the leader has failed. A
// leader with a slow disk still pings, but requests no lease.
func TestRemovingALearnerDoesNotDelayATakeover(t *testing.T) {
	renewed := inSync
	renewed.Epoch++

	p, _ := stepAll(sessionAt(1, inSync, 1000*ms),
		Event{Kind: ViewsLearnt, Store: 7, Now: 1000 * ms, Views: []shard.View{inSync, {}, {}},
			Topology: shard.Topology{Learners: []int{2, shard.NoNode, shard.NoNode}}},
		Event{Kind: PingReceived, Store: 7, Start: 1, At: 1, Claims: claimsIn(1), Now: 1000 * ms})
	p, _ = stepAll(p, ticksOf(1005*ms, 1100*ms)...)
	p, _ = stepAll(p, Event{Kind: PingReceived, Store: 7, Start: 1, At: 2, Unhealthy: true, Now: 1100 * ms},
		Event{Kind: ViewsLearnt, Store: 7, Now: 1100 * ms, Views: []shard.View{renewed, {}, {}}})

	_, out := stepAll(p, ticksOf(1105*ms, 1125*ms)...)
	if n, _ := countEffects(out, Propose); n != 1 {
		t.Errorf("a grace period after the last grant: got %+v, want a takeover", out)
	}
}

func TestSuspendedBackupIsNotReadmitted(t *testing.T) {
	for _, suspended := range []bool{false, true} {
		_, out := stepAll(sessionAt(0, shard.View{Epoch: 2, Leader: 0, Backup: 1}, 1000*ms),
			Event{Kind: NoticeGiven, Now: 1001 * ms, Notice: shard.AckRequired, Epoch: 2},
			Event{Kind: PingReceived, Now: 1001 * ms, Store: 7, Start: 1, At: 1001 * ms, Unhealthy: suspended},
			Event{Kind: NoticeGiven, Now: 1001 * ms, Notice: shard.CaughtUp, Epoch: 2})

		readmits := false
		for _, fx := range out {
			readmits = readmits || (fx.Kind == Propose && fx.Proposals[0].View.InSync)
		}
		if readmits == suspended {
			t.Errorf("the backup is suspended: %t; its readmission is proposed: %t", suspended, readmits)
		}
	}
}
