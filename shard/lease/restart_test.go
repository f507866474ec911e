package lease

import (
	"testing"

	"tandem/shard"
)

// A backup that restarted together with its leader never takes over with a shorter log. With a complete log it takes
// over once the leader has reported its position. A backup that did not restart need not wait (rule R24).
func TestRestartedBackupWaitsForLeadersPosition(t *testing.T) {
	ping := func(at int64, ends ...LastEntry) Event {
		return Event{Kind: PingReceived, Store: 7, Start: 4, At: at, Lease: 100 * ms, LastEntries: ends, Now: at}
	}
	end := func(epoch, lsn uint64) LastEntry { return LastEntry{0, 1, shard.Position{Epoch: epoch, LSN: lsn}} }
	views := Event{Kind: ViewsLearnt, Store: 7, Now: 510 * ms, Views: []shard.View{inSync, {}, {}}}
	cases := []struct {
		name     string
		end      *LastEntry // what the leader reports from 700 ms on; nil: nothing
		silent   bool       // the leader sends nothing
		compared bool       // the leader has compared the logs in this process
		by       int64      // ms: deadline for the proposal, which must follow the leader's report; 0: never
	}{
		{"level", &LastEntry{0, 1, shard.Position{Epoch: 1, LSN: 9}}, false, false, 710},
		{"the leader has less", &LastEntry{0, 1, shard.Position{Epoch: 1, LSN: 8}}, false, false, 710},
		{"behind in LSN", &LastEntry{0, 1, shard.Position{Epoch: 1, LSN: 10}}, false, false, 0},
		{"behind in epoch", &LastEntry{0, 1, shard.Position{Epoch: 2, LSN: 9}}, false, false, 0},
		{"told of another view", &LastEntry{0, 2, shard.Position{Epoch: 1, LSN: 9}}, false, false, 1520},
		{"never told", nil, false, false, 1520},
		{"no leader is there", nil, true, false, 640},
		{"compared before", nil, false, true, 640},
	}
	for _, c := range cases {
		p := New(Config{Nodes: 3, Self: 1, Peer: 0, Shards: []int{0}, Number: 2,
			LastEntries: []shard.Position{{Epoch: 1, LSN: 9}, {}, {}}, Timing: DefaultTiming()}, 500*ms)
		p, _ = stepAll(p, views)
		if c.compared {
			p, _ = stepAll(p, Event{Kind: NoticeGiven, Notice: shard.LogsCompared, Epoch: 1, Now: 511 * ms})
		}
		first, lacks := int64(0), 0
		for now := 515 * ms; now < 3000*ms && first == 0; now += 5 * ms {
			events := []Event{{Kind: Ticked, Now: now}}
			switch {
			case c.silent || now%(10*ms) != 0:
			case c.end != nil && now >= 700*ms:
				events = append(events, ping(now, *c.end))
			default:
				events = append(events, ping(now))
			}
			var out []Effect
			p, out = stepAll(p, events...)
			if n, _ := countEffects(out, Propose); n > 0 {
				first = now / ms
			}
			n, _ := countEffects(out, LogBehind)
			lacks += n
		}
		told := c.end != nil && c.by > 0 && c.by < 1000 && first < 700
		if (first > 0) != (c.by > 0) || first > c.by || told || (lacks > 0) != (c.by == 0) || lacks > 1 {
			t.Errorf("%s: proposed at %d ms, expected by %d; %d LogBehind effects", c.name, first, c.by, lacks)
		}
	}
	// A backup that did not restart takes over without waiting.
	p, _ := stepAll(sessionAt(1, inSync, 1000*ms),
		Event{Kind: PingReceived, Store: 7, Start: 1, At: 1, Lease: 100 * ms, Now: 1000 * ms})
	p.Shares[0].Unverified = false
	restart := Event{Kind: PingReceived, Store: 7, Start: 2, At: 2, Lease: 100 * ms, Now: 1001 * ms}
	restart.LastEntries = []LastEntry{end(5, 99)}
	if _, out := stepAll(p, restart, Event{Kind: Ticked, Now: 1002 * ms}); len(out) == 0 {
		t.Error("no effects")
	} else if n, _ := countEffects(out, Propose); n != 1 {
		t.Errorf("a backup that did not restart waited for the leader: %+v", out)
	}
}

// A backup stops repeating an earlier proposal once its leader reports a write that it is missing, and still grants no
// leases.
func TestBackupMissingWritesStopsProposing(t *testing.T) {
	p := New(Config{Nodes: 3, Self: 1, Peer: 0, Shards: []int{0}, Number: 2,
		LastEntries: []shard.Position{{Epoch: 1, LSN: 9}, {}, {}}, Timing: DefaultTiming()}, 500*ms)
	p, _ = stepAll(p, Event{Kind: ViewsLearnt, Store: 7, Now: 510 * ms, Views: []shard.View{inSync, {}, {}}})
	p, out := stepAll(p, ticksOf(515*ms, 700*ms)...)
	if n, _ := countEffects(out, Propose); n < 2 {
		t.Fatalf("%+v", out)
	}
	ping := Event{Kind: PingReceived, Store: 7, Start: 4, At: 1,
		LastEntries: []LastEntry{{0, 1, shard.Position{Epoch: 1, LSN: 10}}},
		Claims:      []Claim{{0, 1}}, Now: 701 * ms}
	_, out = stepAll(p, append(append([]Event{ping}, ticksOf(705*ms, 1000*ms)...),
		Event{Kind: RaftElected, Now: 1001 * ms})...)
	if n, _ := countEffects(out, Propose); n > 0 {
		t.Errorf("still proposing: %+v", out)
	}
	if n, pong := countEffects(out, SendPong); n != 1 || len(pong.Claims) > 0 {
		t.Errorf("granted a lease: %+v", out)
	}
}

// A restarted leader reports where its logs end until it learns another view.
func TestRestartedLeaderReportsItsPosition(t *testing.T) {
	p := New(Config{Nodes: 3, Self: 0, Peer: 1, Shards: []int{0}, Number: 2,
		LastEntries: []shard.Position{{Epoch: 1, LSN: 9}, {}, {}}, Timing: DefaultTiming()}, 500*ms)
	p, _ = stepAll(p, Event{Kind: ViewsLearnt, Store: 7, Now: 510 * ms, Views: []shard.View{inSync, {}, {}}})
	p, out := stepAll(p, ticksOf(515*ms, 545*ms)...)
	if n, fx := countEffects(out, SendPing); n == 0 || len(fx.LastEntries) != 1 ||
		fx.LastEntries[0] != (LastEntry{0, 1, shard.Position{Epoch: 1, LSN: 9}}) ||
		len(fx.Claims) > 0 {
		t.Errorf("%+v", out)
	}
	learnt := Event{Kind: ViewsLearnt, Store: 7, Now: 550 * ms,
		Views: []shard.View{{Epoch: 2, Leader: 1, Backup: 0, InSync: false}, {}, {}}}
	_, out = stepAll(p, append([]Event{learnt}, ticksOf(570*ms, 580*ms)...)...)
	if n, fx := countEffects(out, SendPing); n == 0 || len(fx.LastEntries) != 0 {
		t.Errorf("in another view: %+v", out)
	}
}

// A leader's pings name a write that its backup is missing for as long as the view lasts. The backup then does not take
// over, even if the leader fails.
func TestLeaderReportsMissingWrite(t *testing.T) {
	lacked := shard.Position{Epoch: 1, LSN: 9}
	_, out := stepAll(sessionAt(0, inSync, 1000*ms), append([]Event{{Kind: NoticeGiven, Notice: shard.BackupLacks,
		Epoch: 1, Lacked: lacked, Now: 1001 * ms}}, ticksOf(1002*ms, 1025*ms)...)...)
	n, ping := countEffects(out, SendPing)
	if n == 0 || len(ping.LastEntries) != 1 || ping.LastEntries[0] != (LastEntry{0, 1, lacked}) {
		t.Fatalf("%+v", out)
	}
	for lsn, takesOver := range map[uint64]bool{8: false, 9: true} {
		p := New(Config{Nodes: 3, Self: 1, Peer: 0, Shards: []int{0}, Number: 2,
			LastEntries: []shard.Position{{Epoch: 1, LSN: lsn}, {}, {}}, Timing: DefaultTiming()}, 500*ms)
		p, out := stepAll(p, Event{Kind: ViewsLearnt, Store: 7, Now: 510 * ms, Views: []shard.View{inSync, {}, {}}},
			Event{Kind: PingReceived, Store: 7, Start: 1, At: 1, Now: 511 * ms, LastEntries: ping.LastEntries})
		if n, _ := countEffects(out, LogBehind); (n == 0) != takesOver {
			t.Errorf("its log ends at %d: %+v", lsn, out)
		}
		_, out = stepAll(p, ticksOf(520*ms, 3000*ms)...)
		if n, _ := countEffects(out, Propose); (n > 0) != takesOver {
			t.Errorf("its log ends at %d: it takes over: %v", lsn, n > 0)
		}
	}
}

// A store's first process leads the shards of the initial view. A later process, or one that first learns a later view,
// counts as restarted (rule R8).
func TestFirstLeadersLeadImmediately(t *testing.T) {
	for _, c := range []struct {
		number    uint64 // of the process
		epoch     uint64
		restarted bool
	}{{1, 1, false}, {1, 2, true}, {2, 1, true}} {
		p := New(Config{Nodes: 3, Self: 0, Peer: 1, Shards: []int{0}, Number: c.number, Timing: DefaultTiming()}, 0)
		view := shard.View{Epoch: c.epoch, Leader: 0, Backup: 1, InSync: true}
		p, out := stepAll(p, Event{Kind: ViewsLearnt, Store: 7, Now: ms, Views: []shard.View{view}})
		told, said := countEffects(out, TellView)
		if told != 1 || said.Restarted != c.restarted || p.Shares[0].Restarted != c.restarted {
			t.Errorf("%+v: %+v", c, out)
		}
	}
}
