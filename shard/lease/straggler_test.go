package lease

import (
	"math"
	"slices"
	"testing"

	"tandem/shard"
	"tandem/shard/diskhealth"
)

// ward runs the sessions of node 0, whose shard 0 has its other replica on node 1. Node 2 is the third node.
type ward struct {
	sessions Sessions
	now      int64
	trips    [3]int64 // by node: the round trip; -1 if it is silent
	pings    [3]Event // by node: what its pings say
	due      [3][]Event
	effects  []Effect // of the session with node 1, during the last run
}

var withWitness = shard.View{Epoch: 2, Leader: 0, Backup: 1, Witness: shard.Witness{Node: 2, Named: 2}}

func newWard(v shard.View) *ward {
	timing := DefaultTiming()
	timing.AloneAfter = 1000 * ms
	w := &ward{now: 1000 * ms, sessions: NewSessions(Config{Nodes: 3, Shards: []int{0, 1, 2}, Number: 1, Timing: timing}, 0)}
	w.learn(inSync)
	w.run(200)
	w.learn(v)
	w.run(1000)

	return w
}

func (w *ward) step(peer int, e Event) {
	e.Now, e.Store = w.now, 7
	CompleteEvent(w.sessions, peer, &e)

	var out []Effect
	*w.sessions[peer], out = Step(*w.sessions[peer], &e, nil)
	for _, fx := range out {
		if fx.Kind == SendPing && w.trips[peer] >= 0 {
			w.due[peer] = append(w.due[peer], Event{Kind: PongReceived, At: fx.At, Claims: fx.Claims, Now: w.now + w.trips[peer]})
		}
	}
	if peer == 1 {
		w.effects = append(w.effects, out...)
	}
}

func (w *ward) learn(v shard.View) {
	views := []shard.View{v, {Epoch: 1, Leader: 1, Backup: 2, InSync: true}, {Epoch: 1, Leader: 2, Backup: 0, InSync: true}}
	Assign(w.sessions, 0, views, &shard.Topology{}, w.now)
	for peer := range 3 {
		w.step(peer, Event{Kind: ViewsLearnt, Views: views})
	}
}

// run lets some milliseconds pass.
func (w *ward) run(duration int64) {
	w.effects = nil
	for end := w.now + duration*ms; w.now < end; w.now += 5 * ms {
		for peer := 1; peer < 3; peer++ {
			w.step(peer, Event{Kind: Ticked})
			for len(w.due[peer]) > 0 && w.due[peer][0].Now <= w.now {
				w.step(peer, w.due[peer][0])
				w.due[peer] = w.due[peer][1:]
			}
			if ping := w.pings[peer]; w.trips[peer] >= 0 && w.now%(20*ms) == 0 {
				ping.Kind, ping.At, ping.Start = PingReceived, w.now, ping.Start+2
				w.step(peer, ping)
			}
		}
	}
}

func (w *ward) keepsOut(t *testing.T) bool {
	t.Helper()
	return lastEffect(t, w.effects, TellLease).KeptOut
}

// sicken returns a ward in which node 1 is a straggler, and out of sync.
func sicken(t *testing.T) *ward {
	w := newWard(withWitness)
	w.trips[1] = 300 * ms
	if w.run(1500); !w.keepsOut(t) {
		t.Fatal("a backup with round trips of 300 ms is not kept out")
	}

	return w
}

func TestOnlyANodeThatAloneIsLateForTheBudgetStraggles(t *testing.T) {
	for _, c := range []struct {
		trip, thirdTrip int64
		want            bool
	}{{80, 0, false}, {100, 0, false}, {125, 0, true}, {300, 0, true}, {300, 300, false}, {300, -1, false}} {
		w := newWard(withWitness)
		w.trips[1], w.trips[2] = c.trip*ms, c.thirdTrip*ms
		if w.run(3000); w.keepsOut(t) != c.want {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}

func TestStragglerReturnsWhenCuredRestartedOrNeeded(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*ward)
		within int64
	}{
		"cured":            {func(w *ward) { w.trips[1] = 0 }, 3500},
		"restarted":        {func(w *ward) { w.trips[1] = 0; w.run(400); w.pings[1].Start = 2 }, 100},
		"the witness dies": {func(w *ward) { w.trips[2] = -1 }, 250},
		"the witness is full": {func(w *ward) {
			w.step(1, Event{Kind: NoticeGiven, Notice: shard.WitnessFailed, Epoch: 2})
		}, 50},
		"the leader stops": {func(w *ward) { w.step(1, Event{Kind: LeaveAsked}) }, 50},
	} {
		w := sicken(t)
		c.change(w)
		if w.run(c.within); w.keepsOut(t) || hasProposal(&w.sessions[1].Shares[0]) {
			t.Errorf("%s: got the shard's state %+v, want the backup to be readmitted", name, w.sessions[1].Shares[0])
		}
	}
}

func TestStragglerLengthensOnlyWaitsForItself(t *testing.T) {
	w := sicken(t)

	if sick, well := w.sessions[1].Slack, w.sessions[2].Slack; sick < 600*ms || well > briefSlack {
		t.Errorf("got a slack of %d ms for the straggler and of %d ms for another node", sick/ms, well/ms)
	}
	if w.sessions[2].WholeLag.Message < 600*ms {
		t.Errorf("got the lag %+v for waits that give up, want the straggler's", w.sessions[2].WholeLag)
	}
}

// Otherwise the node would yield to a frozen backup, until the straggler's lag counted for that too.
func TestNodeBesideAStragglerIsNotIsolated(t *testing.T) {
	w := sicken(t)
	w.trips[2] = -1

	if w.run(100); w.sessions[2].Isolated {
		t.Error("the node counts as isolated")
	}
}

func TestAccusedNodeKeepsNobodyOut(t *testing.T) {
	w := sicken(t)
	w.step(2, Event{Kind: PongReceived, At: w.now, Accuses: true})

	if measured := LagOf(w.sessions, PromptPeers(w.sessions, w.now), 0, w.now); measured.Stragglers != 0 || measured.Accusers != 1<<2 {
		t.Errorf("got %+v, want no straggler and one accuser", measured)
	}
}

func TestRepeatedDropsBeginAProbation(t *testing.T) {
	w := newWard(withWitness)
	if fx := lastEffect(t, w.effects, TellLease); fx.KeptOut || fx.KeepsFailing {
		t.Errorf("after one drop: got %+v, want a readmission", fx)
	}

	w.learn(shard.View{Epoch: 3, Backup: 1, InSync: true})
	w.run(100)
	w.learn(shard.View{Epoch: 4, Backup: 1, Witness: shard.Witness{Node: 2, Named: 4}})
	w.run(100)
	if fx := lastEffect(t, w.effects, TellLease); !fx.KeptOut || !fx.KeepsFailing {
		t.Errorf("after two drops: got %+v, want no readmission", fx)
	}

	w.pings[1].Unhealthy = true
	if w.run(10_000); !Straggles(w.sessions[1]) || SymptomOf(w.sessions[1]) != SlowDisk {
		t.Errorf("while it is suspended: got %+v, want a straggler with a slow disk", w.sessions[1].Conduct)
	}
}

func TestDataTimeoutsAreLapses(t *testing.T) {
	w := newWard(withWitness)
	for range 2 {
		w.run(200)
		w.step(1, Event{Kind: DataTimedOut, At: w.now - 100*ms})
	}

	if w.run(50); !w.keepsOut(t) {
		t.Error("a backup whose data connection keeps timing out is not kept out")
	}
}

func TestSymptomTellsPausesFromTheNetwork(t *testing.T) {
	for paused, want := range map[bool]Symptom{false: SlowNetwork, true: Pauses} {
		w := sicken(t)
		w.pings[1].Paused = paused
		if w.run(100); SymptomOf(w.sessions[1]) != want {
			t.Errorf("got %q, want %q", SymptomOf(w.sessions[1]), want)
		}
	}
}

func TestPingsReportAPause(t *testing.T) {
	w := newWard(inSync)
	w.now += 200 * ms

	for _, want := range []bool{true, false} {
		if w.run(900); lastEffect(t, w.effects, SendPing).Paused != want {
			t.Errorf("at %d ms: got the opposite of Paused = %t", w.now/ms, want)
		}
	}
}

// Node 0 is the witness of node 1, which pings but requests no lease.
func TestWitnessSealsOnlyForABackupThatResponds(t *testing.T) {
	for backupTrip, want := range map[int64]bool{0: true, -1: false} {
		w := newWard(inSync)
		w.trips[2] = backupTrip
		w.run(200)
		w.learn(shard.View{Epoch: 2, Leader: 1, Backup: 2, Witness: shard.Witness{Node: 0, Named: 2}})

		if w.run(500); hasEffect(w.effects, TellSeal) != want {
			t.Errorf("the backup responds: %t; got the opposite for the seal", want)
		}
	}
}

func TestBackupPingsItsWitness(t *testing.T) {
	views := []shard.View{{Epoch: 2, Leader: 1, Backup: 0, Witness: shard.Witness{Node: 2, Named: 2}}}

	sessions := NewSessions(Config{Nodes: 5, Shards: []int{0}, Timing: DefaultTiming()}, 0)
	Assign(sessions, 0, views, &shard.Topology{}, 0)

	if got := len(slices.DeleteFunc(sessions, func(p *Session) bool { return p == nil })); got != 3 {
		t.Errorf("got %d sessions, want 3", got)
	}
}

func TestStragglerIsNeededIfOnlyAnotherNodeIsPrompt(t *testing.T) {
	w := sicken(t)
	p := w.sessions[1]
	p.Prompt = 1 << 3

	if keepsOut(p, &p.Shares[0], w.now) {
		t.Error("the backup is kept out, although its witness is not prompt")
	}
}

func TestEvictionDoesNotProlongAProbation(t *testing.T) {
	w := sicken(t)
	w.trips[1] = 0

	for epoch := uint64(3); epoch < 23; epoch += 2 {
		w.learn(shard.View{Epoch: epoch, Backup: 1, InSync: true})
		if w.run(400); !Straggles(w.sessions[1]) {
			return
		}
		w.learn(shard.View{Epoch: epoch + 1, Backup: 1, Witness: shard.Witness{Node: 2, Named: epoch + 1}})
	}
	t.Error("the peer is still a straggler four seconds after its cure")
}

func TestOnlyPausesThatBothNodesHaveAreIgnored(t *testing.T) {
	w := sicken(t)
	w.now += 200 * ms
	w.pings[1].Paused = true

	for _, want := range []Symptom{SlowNetwork, Pauses} {
		if w.run(1500); SymptomOf(w.sessions[1]) != want {
			t.Errorf("at %d ms: got %q, want %q", w.now/ms, SymptomOf(w.sessions[1]), want)
		}
	}
}

// Rule R12.
func TestNeededNodeIsOutrunOnlyIfItsDiskHangs(t *testing.T) {
	for _, c := range []struct {
		sync, backupTrip int64
		want             bool
	}{{300 * ms, 0, true}, {300 * ms, -1, false}, {0, -1, true}} {
		w := newWard(inSync)
		w.trips[1] = c.backupTrip
		w.run(500)
		w.step(2, Event{Kind: DiskChanged, Disk: diskhealth.Stalled})

		ping := Event{Kind: PingReceived, At: w.now, Now: w.now, Start: 2, Store: 7, Faster: true, Sync: c.sync}
		CompleteEvent(w.sessions, 2, &ping)
		_, out := Step(*w.sessions[2], &ping, nil)
		if got := slices.ContainsFunc(out, func(fx Effect) bool { return fx.Kind == Outrun }); got != c.want {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}

// Rule R12.
func TestNewViewDoesNotDelayTheDropOfASuspendedBackup(t *testing.T) {
	w := newWard(inSync)
	w.pings[1].Unhealthy, w.trips[1] = true, 10_000*ms
	w.run(60)
	w.learn(shard.View{Epoch: 2, Backup: 1, InSync: true})

	if w.run(70); !proposesDrop(&w.sessions[1].Shares[0]) {
		t.Errorf("got %+v, want the backup dropped", w.sessions[1].Shares[0])
	}
}

// Rule R50. The longest duration must not overflow, whatever the lag.
func TestOnlyAnOperatorEndsTheDefaultWaitForASecondDisk(t *testing.T) {
	const now = 3600_000 * ms
	for allowedAt, want := range map[int64]bool{0: false, 1000 * ms: false, 3000 * ms: true} {
		p := Session{Timing: DefaultTiming(), OneDiskAllowedAt: allowedAt}
		p.Timing.AloneAfter, p.WholeLag.Message = math.MaxInt64, 50*ms

		if got := waitedOut(&p, 2000*ms, now); got != want {
			t.Errorf("a wait since 2 s, and an operator's consent at %d ms: got %t", allowedAt/ms, got)
		}
	}
}
