package lease

import (
	"testing"

	"tandem/shard"
)

// A backup that restarted together with its leader never takes over if its log is shorter than the leader's. With a
// complete log, it takes over once the leader has reported where its own log ends. A backup that did not restart need
// not wait for that report (rule R24).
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
		{"the logs are equal", &LastEntry{0, 1, shard.Position{Epoch: 1, LSN: 9}}, false, false, 710},
		{"the leader's log is shorter", &LastEntry{0, 1, shard.Position{Epoch: 1, LSN: 8}}, false, false, 710},
		{"behind in LSN", &LastEntry{0, 1, shard.Position{Epoch: 1, LSN: 10}}, false, false, 0},
		{"behind in epoch", &LastEntry{0, 1, shard.Position{Epoch: 2, LSN: 9}}, false, false, 0},
		{"the report is for another view", &LastEntry{0, 2, shard.Position{Epoch: 1, LSN: 9}}, false, false, 1520},
		{"the leader never reports", nil, false, false, 1520},
		{"the leader is down", nil, true, false, 640},
		{"the logs were already compared", nil, false, true, 640},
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
			t.Errorf("%s: got a proposal at %d ms, want one by %d ms (0 means none); got %d LogBehind effects, want one only without a proposal", c.name, first, c.by, lacks)
		}
	}
	// A backup that did not restart takes over without waiting.
	p, _ := stepAll(sessionAt(1, inSync, 1000*ms),
		Event{Kind: PingReceived, Store: 7, Start: 1, At: 1, Lease: 100 * ms, Now: 1000 * ms})
	p.Shares[0].Unverified = false
	restart := Event{Kind: PingReceived, Store: 7, Start: 2, At: 2, Lease: 100 * ms, Now: 1001 * ms}
	restart.LastEntries = []LastEntry{end(5, 99)}
	if _, out := stepAll(p, restart, Event{Kind: Ticked, Now: 1002 * ms}); len(out) == 0 {
		t.Error("got no effects after the leader restarted, want a proposal")
	} else if n, _ := countEffects(out, Propose); n != 1 {
		t.Errorf("a backup that did not restart: got %+v, want one immediate proposal", out)
	}
}

// Once its leader reports a write that the backup is missing, the backup stops repeating its proposal to take over. It
// still grants no leases, because the proposal may have been accepted.
func TestBackupMissingWritesStopsProposing(t *testing.T) {
	p := New(Config{Nodes: 3, Self: 1, Peer: 0, Shards: []int{0}, Number: 2,
		LastEntries: []shard.Position{{Epoch: 1, LSN: 9}, {}, {}}, Timing: DefaultTiming()}, 500*ms)
	p, _ = stepAll(p, Event{Kind: ViewsLearnt, Store: 7, Now: 510 * ms, Views: []shard.View{inSync, {}, {}}})
	p, out := stepAll(p, ticksOf(515*ms, 700*ms)...)
	if n, _ := countEffects(out, Propose); n < 2 {
		t.Fatalf("before the leader's report: got %+v, want repeated proposals", out)
	}
	ping := Event{Kind: PingReceived, Store: 7, Start: 4, At: 1,
		LastEntries: []LastEntry{{0, 1, shard.Position{Epoch: 1, LSN: 10}}},
		Claims:      []Claim{{0, 1}}, Now: 701 * ms}
	_, out = stepAll(p, append(append([]Event{ping}, ticksOf(705*ms, 1000*ms)...),
		Event{Kind: RaftElected, Now: 1001 * ms})...)
	if n, _ := countEffects(out, Propose); n > 0 {
		t.Errorf("after the leader's report: got %+v, want no proposal", out)
	}
	if n, pong := countEffects(out, SendPong); n != 1 || len(pong.Claims) > 0 {
		t.Errorf("got %+v, want one pong that grants no lease", out)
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
		t.Errorf("got %+v, want pings that report LSN 9 of epoch 1 and request no lease", out)
	}
	learnt := Event{Kind: ViewsLearnt, Store: 7, Now: 550 * ms,
		Views: []shard.View{{Epoch: 2, Leader: 1, Backup: 0, InSync: false}, {}, {}}}
	_, out = stepAll(p, append([]Event{learnt}, ticksOf(570*ms, 580*ms)...)...)
	if n, fx := countEffects(out, SendPing); n == 0 || len(fx.LastEntries) != 0 {
		t.Errorf("after a view change: got %+v, want pings without LastEntries", out)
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
		t.Fatalf("got %+v, want a ping that names the missing write", out)
	}
	for lsn, takesOver := range map[uint64]bool{8: false, 9: true} {
		p := New(Config{Nodes: 3, Self: 1, Peer: 0, Shards: []int{0}, Number: 2,
			LastEntries: []shard.Position{{Epoch: 1, LSN: lsn}, {}, {}}, Timing: DefaultTiming()}, 500*ms)
		p, out := stepAll(p, Event{Kind: ViewsLearnt, Store: 7, Now: 510 * ms, Views: []shard.View{inSync, {}, {}}},
			Event{Kind: PingReceived, Store: 7, Start: 1, At: 1, Now: 511 * ms, LastEntries: ping.LastEntries})
		if n, _ := countEffects(out, LogBehind); (n == 0) != takesOver {
			t.Errorf("the backup's log ends at LSN %d: got %+v, want a LogBehind effect only below LSN 9", lsn, out)
		}
		_, out = stepAll(p, ticksOf(520*ms, 3000*ms)...)
		if n, _ := countEffects(out, Propose); (n > 0) != takesOver {
			t.Errorf("the backup's log ends at LSN %d: got takeover %v, want %v", lsn, n > 0, takesOver)
		}
	}
}

// A store's first process leads the shards of the initial view. A later process, or one that first learns a later view,
// counts as restarted (rule R8).
func TestFirstLeadersLeadImmediately(t *testing.T) {
	for _, c := range []struct {
		number    uint64 // the start number of the process
		epoch     uint64
		restarted bool
	}{{1, 1, false}, {1, 2, true}, {2, 1, true}} {
		p := New(Config{Nodes: 3, Self: 0, Peer: 1, Shards: []int{0}, Number: c.number, Timing: DefaultTiming()}, 0)
		view := shard.View{Epoch: c.epoch, Leader: 0, Backup: 1, InSync: true}
		p, out := stepAll(p, Event{Kind: ViewsLearnt, Store: 7, Now: ms, Views: []shard.View{view}})
		told, said := countEffects(out, TellView)
		if told != 1 || said.Restarted != c.restarted || p.Shares[0].Restarted != c.restarted {
			t.Errorf("%+v: got %+v, want one TellView effect with Restarted %v", c, out, c.restarted)
		}
	}
}

// An empty suffix cannot reveal that a restarted backup has lost writes, so a leader that pings gets time (rule R24).
func TestRestartedBackupWaitsBeforeItFetches(t *testing.T) {
	witnessed := shard.View{Epoch: 2, Leader: 0, Backup: 1, Witness: shard.Witness{Node: 2, Named: 2}}
	p := New(Config{Nodes: 3, Self: 1, Peer: 0, Shards: []int{0}, Number: 2, Timing: DefaultTiming()}, 0)
	p, _ = stepAll(p, Event{Kind: ViewsLearnt, Store: 7, Views: []shard.View{witnessed, {}, {}}})

	for _, tick := range ticksOf(5*ms, 1100*ms) {
		var out []Effect
		p, out = stepAll(p, Event{Kind: PingReceived, Store: 7, Start: 4, At: tick.Now, Lease: 100 * ms, Now: tick.Now}, tick)
		if n, _ := countEffects(out, TellFetch); (n > 0) != (tick.Now >= p.Timing.FreshFor) {
			t.Fatalf("got %d fetches at %d ms, want one at each tick from a second on", n, tick.Now/ms)
		}
	}
}
