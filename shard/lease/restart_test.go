package lease

import (
	"slices"
	"testing"

	"tandem/shard"
)

// In these tests a node restarts at restartAt, and learns the view inSync at learnsAt. Node 0 leads in that view.
const (
	restartAt = 500 * ms
	learnsAt  = 510 * ms
)

// logEnd is where the restarted node's log ends, unless a test says otherwise.
var logEnd = shard.Position{Epoch: 1, LSN: 9}

// restartedSession returns the session of node self (0 or 1) after a restart with a log that ends at last.
func restartedSession(self int, last shard.Position) Session {
	p := New(Config{
		Nodes:       3,
		Self:        self,
		Peer:        1 - self,
		Shards:      []int{0},
		LastEntries: []shard.Position{last},
		Number:      2,
		Timing:      DefaultTiming(),
	}, restartAt)
	p, _ = stepAll(p, learns(inSync, learnsAt))

	return p
}

// report returns the LastEntries of a ping that names a write of shard 0, in the view with the given epoch.
func report(viewEpoch uint64, at shard.Position) []LastEntry {
	return []LastEntry{{Shard: 0, Epoch: viewEpoch, At: at}}
}

// restartedPing returns a ping of the peer's second process, which requests no lease.
func restartedPing(now int64, entries []LastEntry) Event {
	return Event{Kind: PingReceived, Store: 7, Start: 4, At: now, LastEntries: entries, Now: now}
}

// A backup that restarted together with its leader never takes over if its log is shorter than the leader's. With a
// complete log, it takes over once the leader has reported where its own log ends (rule R24).
func TestRestartedBackupWaitsForLeadersPosition(t *testing.T) {
	const (
		pingEvery = 10 * ms // also how late a takeover may be
		reportsAt = 700 * ms
	)
	graceEnds := learnsAt + DefaultTiming().Grace
	stopsWaiting := learnsAt + DefaultTiming().FreshFor

	for _, c := range []struct {
		name       string
		report     []LastEntry // what the leader's pings name from reportsAt on
		leaderDown bool
		compared   bool // the leader has already compared the logs in this process

		behind bool  // the backup must log that it is behind, and never take over
		due    int64 // otherwise, when it must take over
	}{
		{name: "the logs are equal", report: report(1, logEnd), due: reportsAt},
		{name: "the leader's log is shorter", report: report(1, shard.Position{Epoch: 1, LSN: 8}), due: reportsAt},
		{name: "behind in LSN", report: report(1, shard.Position{Epoch: 1, LSN: 10}), behind: true},
		{name: "behind in epoch", report: report(1, shard.Position{Epoch: 2, LSN: 9}), behind: true},
		{name: "the report is for another view", report: report(2, logEnd), due: stopsWaiting},
		{name: "the leader never reports", due: stopsWaiting},
		{name: "the leader is down", leaderDown: true, due: graceEnds},
		{name: "the logs were already compared", compared: true, due: graceEnds},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := restartedSession(1, logEnd)
			if c.compared {
				p, _ = stepAll(p, Event{Kind: NoticeGiven, Notice: shard.LogsCompared, Epoch: 1, Now: learnsAt + ms})
			}

			var events []Event
			for _, tick := range ticksOf(515*ms, 3000*ms) {
				events = append(events, tick)
				switch {
				case c.leaderDown || tick.Now%pingEvery != 0:
				case tick.Now < reportsAt:
					events = append(events, restartedPing(tick.Now, nil))
				default:
					events = append(events, restartedPing(tick.Now, c.report))
				}
			}
			proposedAt, out := stepUntilProposal(p, events)

			if c.behind {
				wantEffects(t, "with a shorter log", out, Propose, 0)
				wantEffects(t, "with a shorter log", out, LogBehind, 1)
				return
			}
			wantEffects(t, "with a complete log", out, LogBehind, 0)
			wantBetween(t, "the takeover", proposedAt/ms, c.due/ms, (c.due+pingEvery)/ms)
		})
	}
}

// A backup that did not restart has lost no writes, whatever its restarted leader reports (rule R24).
func TestRunningBackupTakesOverWithoutWaiting(t *testing.T) {
	p, _ := stepAll(sessionAt(1, inSync, 1000*ms),
		Event{Kind: PingReceived, Store: 7, Start: 1, At: 1, Now: 1000 * ms})
	p.Shares[0].Unverified = false

	farAhead := report(1, shard.Position{Epoch: 5, LSN: 99})
	_, out := stepAll(p, restartedPing(1001*ms, farAhead), Event{Kind: Ticked, Now: 1002 * ms})
	wantEffects(t, "at the first tick after the leader's restart", out, Propose, 1)
}

// Once its leader reports a write that the backup is missing, the backup stops repeating its proposal to take over. It
// still grants no leases, because the proposal may have been accepted.
func TestBackupMissingWritesStopsProposing(t *testing.T) {
	p, out := stepAll(restartedSession(1, logEnd), ticksOf(515*ms, 700*ms)...)
	if n, _ := countEffects(out, Propose); n < 2 {
		t.Fatalf("before the leader's report: got %d proposals, want at least 2", n)
	}

	ping := restartedPing(701*ms, report(1, shard.Position{Epoch: 1, LSN: 10}))
	ping.Claims = claimsIn(1)
	election := Event{Kind: RaftElected, Now: 1001 * ms}
	_, out = stepAll(p, slices.Concat([]Event{ping}, ticksOf(705*ms, 1000*ms), []Event{election})...)

	wantEffects(t, "after the leader's report", out, Propose, 0)
	if pong := wantEffects(t, "after the leader's report", out, SendPong, 1); len(pong.Claims) > 0 {
		t.Errorf("got the leases %v, want none", pong.Claims)
	}
}

// A restarted leader reports where its logs end until it learns another view.
func TestRestartedLeaderReportsItsPosition(t *testing.T) {
	p, out := stepAll(restartedSession(0, logEnd), ticksOf(515*ms, 545*ms)...)
	ping := lastEffect(t, out, SendPing)
	if want := report(1, logEnd); !slices.Equal(ping.LastEntries, want) {
		t.Errorf("got a ping that reports %+v, want %+v", ping.LastEntries, want)
	}
	if len(ping.Claims) > 0 {
		t.Errorf("got a ping that requests the leases %v, want none", ping.Claims)
	}

	replaced := learns(shard.View{Epoch: 2, Leader: 1, Backup: 0}, 550*ms)
	_, out = stepAll(p, append([]Event{replaced}, ticksOf(570*ms, 580*ms)...)...)
	if ping := lastEffect(t, out, SendPing); len(ping.LastEntries) > 0 {
		t.Errorf("after a view change: got a ping that reports %+v, want nothing", ping.LastEntries)
	}
}

// A leader's pings name a write that its backup is missing for as long as the view lasts. The backup then does not take
// over, even if the leader fails.
func TestLeaderReportsMissingWrite(t *testing.T) {
	lacked := shard.Position{Epoch: 1, LSN: 9}
	notice := Event{Kind: NoticeGiven, Notice: shard.BackupLacks, Epoch: 1, Lacked: lacked, Now: 1001 * ms}
	_, out := stepAll(sessionAt(0, inSync, 1000*ms), append([]Event{notice}, ticksOf(1002*ms, 1025*ms)...)...)

	reported := lastEffect(t, out, SendPing).LastEntries
	if want := report(1, lacked); !slices.Equal(reported, want) {
		t.Fatalf("got a ping that reports %+v, want %+v", reported, want)
	}

	for _, c := range []struct {
		name   string
		last   shard.Position
		behind bool
	}{
		{name: "the backup lacks the write", last: shard.Position{Epoch: 1, LSN: 8}, behind: true},
		{name: "the backup has the write", last: lacked},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, out := stepAll(restartedSession(1, c.last), restartedPing(learnsAt+ms, reported))
			if got := hasEffect(out, LogBehind); got != c.behind {
				t.Errorf("logged as behind: got %t, want %t", got, c.behind)
			}

			_, out = stepAll(p, ticksOf(520*ms, 3000*ms)...)
			if got, want := hasEffect(out, Propose), !c.behind; got != want {
				t.Errorf("takes over from the silent leader: got %t, want %t", got, want)
			}
		})
	}
}

// A store's first process leads the shards of the initial view. A later process, or one that first learns a later view,
// counts as restarted (rule R8).
func TestFirstLeadersLeadImmediately(t *testing.T) {
	for _, c := range []struct {
		name           string
		process, epoch uint64
		restarted      bool
	}{
		{name: "first process, initial view", process: 1, epoch: 1},
		{name: "first process, later view", process: 1, epoch: 2, restarted: true},
		{name: "second process, initial view", process: 2, epoch: 1, restarted: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := New(Config{Nodes: 3, Self: 0, Peer: 1, Shards: []int{0}, Number: c.process, Timing: DefaultTiming()}, 0)
			p, out := stepAll(p, learns(shard.View{Epoch: c.epoch, Leader: 0, Backup: 1, InSync: true}, ms))

			if got := p.Shares[0].Restarted; got != c.restarted {
				t.Errorf("Restarted in the session: got %t, want %t", got, c.restarted)
			}
			if told := wantEffects(t, "on learning the view", out, TellView, 1); told.Restarted != c.restarted {
				t.Errorf("Restarted as told to the replica: got %t, want %t", told.Restarted, c.restarted)
			}
		})
	}
}

// An empty suffix cannot reveal that a restarted backup has lost writes, so a leader that pings gets time (rule R24).
func TestRestartedBackupWaitsBeforeItFetches(t *testing.T) {
	witnessed := shard.View{Epoch: 2, Leader: 0, Backup: 1, Witness: shard.Witness{Node: 2, Named: 2}}
	p := New(Config{Nodes: 3, Self: 1, Peer: 0, Shards: []int{0}, Number: 2, Timing: DefaultTiming()}, 0)
	p, _ = stepAll(p, learns(witnessed, 0))

	for _, tick := range ticksOf(5*ms, 1100*ms) {
		var out []Effect
		p, out = stepAll(p, restartedPing(tick.Now, nil), tick)
		if got, want := hasEffect(out, TellFetch), tick.Now >= p.Timing.FreshFor; got != want {
			t.Fatalf("fetches at %d ms: got %t, want %t", tick.Now/ms, got, want)
		}
	}
}
