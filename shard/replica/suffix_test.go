package replica

import (
	"slices"
	"testing"

	"tandem/shard"
)

var witnessed = shard.View{Epoch: 2, Leader: 0, Backup: 1, Witness: shard.Witness{Node: 2, Named: 2}}

// askedWitness returns a witness without a suffix, which has responded to its leader on the stream "leader".
func askedWitness() State {
	r, _ := drive(New(Config{Self: 2, Copy: CopyEmpty}, 0), Event{Kind: ViewLearnt,
		Learnt: &NewView{View: inSync}}, Event{Kind: ViewLearnt,
		Learnt: &NewView{View: witnessed}},
		Event{Kind: PositionAsked, Epoch: 2, Stream: 1, Caller: "leader"})
	return r
}

// toWitness returns the event that gives a witness n entries after an LSN, and lets it trim up to base.
func toWitness(after, n, base uint64, now int64) Event {
	e := Event{Kind: WitnessAsked, Epoch: 2, Caller: "leader", LSN: after, Applied: base, Now: now}
	for i := range n {
		e.Entries = append(e.Entries, shard.Entry{Epoch: 2, LSN: after + 1 + i, ID: "id"})
	}
	return e
}

// lastEffect returns the last effect of a kind.
func lastEffect(t *testing.T, effects []Effect, kind EffectKind) Effect {
	t.Helper()
	for _, fx := range slices.Backward(effects) {
		if fx.Kind == kind {
			return fx
		}
	}
	t.Fatalf("got effects %+v, want one of kind %d", effects, kind)
	return Effect{}
}

// A witness spreads a large trim over several writes. The start of the suffix (its base) never moves back, nor past the
// suffix's end.
func TestWitnessTrimsInSteps(t *testing.T) {
	const end = 3 * trimEvery
	r, _ := drive(askedWitness(), toWitness(0, end, 0, 1))

	for _, c := range []struct{ asked, base uint64 }{{end - 1, 2 * trimEvery}, {end - 1, end - 1}, {5, end - 1}, {end + 9, end}} {
		var effects []Effect
		r, effects = drive(r, toWitness(end, 0, c.asked, 2))
		s := lastEffect(t, effects, PersistSuffix).Suffix
		if bytes := int64(end-c.base) * (shard.SuffixOverhead + 2); s.Base != c.base || s.End != end || s.Bytes != bytes {
			t.Fatalf("trimming to LSN %d: got %+v, want base %d, end %d and %d bytes", c.asked, s, c.base, end, bytes)
		}
		if epoch := shard.EpochAt(s.History, s.Base); epoch != 2 {
			t.Errorf("trimming to LSN %d: got epoch %d at the base, want 2", c.asked, epoch)
		}
	}
}

// The marker says that the suffix ends where the leader's log does, even if no entry comes with it (rule R45).
func TestWitnessDeletesWhatItsLeaderLacks(t *testing.T) {
	r, _ := drive(askedWitness(), toWitness(0, 3, 0, 1))

	_, effects := drive(r, toWitness(1, 0, 0, 2))
	if s := lastEffect(t, effects, PersistSuffix).Suffix; s.End != 1 || s.Marker != 2 {
		t.Errorf("got %+v, want the end 1 and the marker 2", s)
	}
}

// An idle leader tells its witness to trim the entries that both replicas have stored, once there are enough of them to
// justify a disk write (rule R44).
func TestIdleLeaderTrimsWhatBothReplicasHave(t *testing.T) {
	const applied = 3 * trimEvery

	for _, c := range []struct{ backup, base uint64 }{
		{trimEvery - 1, 0}, {trimEvery, trimEvery}, {applied, applied}, {applied + 1, applied},
	} {
		r := New(Config{LSN: applied, History: []shard.Position{{Epoch: 1, LSN: 1}}}, 0)
		r, _ = drive(r, Event{Kind: ViewLearnt,
			Learnt: &NewView{View: witnessed}}, Event{Kind: StreamUp, Stream: 1, Node: 2},
			Event{Kind: PeerPosition, Stream: 1, Node: 2, Epoch: 2, LSN: applied},
			Event{Kind: PeerStored, Stream: 1, Node: 2, Epoch: 2, LSN: applied})
		r.Repair.Compared, r.Stream.PeerStored = true, c.backup

		effects := sendToWitness(&r, 1, sendToWitness(&r, 1, nil))
		if len(effects) != int(min(c.base, 1)) || c.base > 0 && lastEffect(t, effects, SendToWitness).Applied != c.base {
			t.Errorf("the backup has LSN %d: got effects %+v, want base %d, sent once unless it is 0", c.backup, effects, c.base)
		}
	}
}

// A witness reports the request ids of old entries as expired, but never those of writes that may still be pending.
func TestWitnessReportsAges(t *testing.T) {
	const old, end = 1000, 2000
	r, _ := drive(askedWitness(), toWitness(0, old, 0, second), toWitness(old, end-old, 0, 2*second),
		toWitness(end, 0, 0, 5*second), Event{Kind: SuffixStored, Epoch: 2, Serial: 3, LSN: end, Now: 5 * second},
		Event{Kind: SealAsked, Epoch: 2, Now: 6 * second})

	_, effects := drive(r, Event{Kind: FetchAsked, Epoch: 2, Caller: "backup", Now: 2*second + shard.RememberFor})
	ages := lastEffect(t, effects, SendSuffix).Ages
	if want := []uint64{old, old, old, end - MaxPending}; !slices.Equal(ages[:4], want) || slices.Max(ages) != end-MaxPending {
		t.Errorf("got ages %v, want them to begin with %v and to grow no further", ages, want)
	}
}

// A backup may fetch an abandoned write from the witness until it learns of its readmission. So the leader compares the
// logs again before it serves (rule R48).
func TestLogsAreComparedAfterAWitness(t *testing.T) {
	for end, serves := range map[uint64]bool{7: true, 8: false} {
		r, effects := drive(replicaAt(0, witnessed, 1000), Event{Kind: StreamUp, Stream: 1}, position(7, 1),
			Event{Kind: Ticked, Now: CaughtUpEvery}, Event{Kind: LeaseCame, Epoch: 2, Until: second, Now: CaughtUpEvery})
		if notices(effects, shard.CaughtUp) != 1 {
			t.Fatalf("got effects %+v, want CaughtUp", effects)
		}

		const now = 2 * CaughtUpEvery
		r, effects = drive(r, Event{Kind: ViewLearnt, Now: now,
			Learnt: &NewView{View: shard.View{Epoch: 3, Backup: 1, InSync: true}}},
			Event{Kind: LeaseCame, Epoch: 3, Until: second, Now: now})
		if NotAccepting(&r, now) == "" || count(effects, SendAsk) != 1 {
			t.Fatalf("got effects %+v, want the leader to ask for the backup's position and not to serve", effects)
		}

		r, _ = drive(r, Event{Kind: PeerPosition, Stream: 1, Epoch: 3, LSN: end, LastEpoch: 1, Now: now})
		if reason := NotAccepting(&r, now); (reason == "") != serves {
			t.Errorf("the backup's log ends at LSN %d: got reason %q, want serving to be %v", end, reason, serves)
		}
	}
}

// A write that a backup has fetched from a witness is on two disks only until that witness is released. If the backup
// is readmitted and then takes over, the next witness must get the write, because the old leader may lack it (rule
// R44).
func TestFetchedWriteGoesToTheNextWitness(t *testing.T) {
	suffix := shard.Suffix{Named: 2, Marker: 2, Base: 7, End: 8,
		History: []shard.Position{{Epoch: 1, LSN: 1}, {Epoch: 2, LSN: 8}}}
	fetched := []shard.Entry{{Epoch: 2, LSN: 8, ID: "a", Result: shard.Created}}
	takeover := shard.View{Epoch: 4, Leader: 1, Backup: 0, Witness: shard.Witness{Node: 2, Named: 4}}

	r, _ := drive(replicaAt(1, witnessed, 0), Event{Kind: StreamUp, Stream: 1, Node: 2},
		Event{Kind: SuffixCame, Stream: 1, Node: 2, Epoch: 2, Suffix: &suffix, Entries: fetched},
		Event{Kind: DiskStored, LSN: 8},
		Event{Kind: ViewLearnt, Learnt: &NewView{View: shard.View{Epoch: 3, Backup: 1, InSync: true}}},
		Event{Kind: ViewLearnt, Learnt: &NewView{View: takeover}})
	_, effects := drive(r, Event{Kind: PeerPosition, Stream: 1, Node: 2, Epoch: 4})

	if sent := lastEffect(t, effects, SendToWitness); sent.LSN != 7 || !slices.Equal(sent.Entries, fetched) {
		t.Errorf("got a suffix with base %d and entries %+v, want base 7 and %+v", sent.LSN, sent.Entries, fetched)
	}
}

// A restarted witness may already have given its suffix to the backup, so it stores nothing until the next epoch (rule
// R46).
func TestRestartedWitnessStoresNothing(t *testing.T) {
	r := New(Config{Self: 2, Suffix: shard.Suffix{Named: 2, Marker: 2}}, 0)
	for v, want := witnessed, 0; want <= 1; v.Epoch, want = v.Epoch+1, want+1 {
		write := toWitness(0, 1, 0, 0)
		write.Epoch = v.Epoch

		var effects []Effect
		r, effects = drive(r, Event{Kind: ViewLearnt, Learnt: &NewView{View: v}},
			Event{Kind: PositionAsked, Epoch: v.Epoch, Stream: 1, Caller: "leader"}, write)
		if count(effects, PersistSuffix) != want {
			t.Errorf("epoch %d: got effects %+v, want %d PersistSuffix", v.Epoch, effects, want)
		}
	}
}

// Replacing a column family stalls the node, so it must not happen when the node stops being the witness, nor when it
// becomes the witness again.
func TestUnusedSuffixIsDroppedLater(t *testing.T) {
	readmitted := Event{Kind: ViewLearnt, Now: 2, Learnt: &NewView{View: shard.View{Epoch: 3, Backup: 1, InSync: true}}}
	namedAgain := Event{Kind: ViewLearnt,
		Learnt: &NewView{View: shard.View{Epoch: 4, Backup: 1, Witness: shard.Witness{Node: 2, Named: 4}}}}
	due := Event{Kind: SuffixDropDue}

	r, effects := drive(askedWitness(), toWitness(0, 3, 0, 1), readmitted)
	if count(effects, Drop) != 0 || !HasUnusedSuffix(&r) {
		t.Fatalf("after the readmission: got effects %+v, want the suffix kept", effects)
	}
	if r, effects = drive(r, Event{Kind: SuffixDropDue, Now: 2}, Event{Kind: SuffixDropDue, Now: StallFor}, due); count(effects, Drop) != 1 || HasUnusedSuffix(&r) {
		t.Errorf("when it is due: got effects %+v, want one Drop", effects)
	}

	asked := Event{Kind: PositionAsked, Epoch: 4, Stream: 1, Caller: "leader"}
	r, _ = drive(askedWitness(), toWitness(0, 3, 0, 1), readmitted)
	_, effects = drive(r, namedAgain, due, asked)
	if count(effects, SendPosition) != 1 {
		t.Errorf("named again: got effects %+v, want the position reported before the suffix is cleared", effects)
	}
	if count(effects, Drop) != 0 || lastEffect(t, effects, PersistSuffix).Suffix.Named != 0 {
		t.Errorf("named again: got effects %+v, want the suffix cleared without a Drop", effects)
	}
}

// restartedAndNamedAgain returns a witness that has restarted with LSNs 1 to 3 of epoch 2, and is named in epoch 6.
func restartedAndNamedAgain() (State, []Effect) {
	former := shard.Suffix{Named: 2, Marker: 2, End: 3, History: []shard.Position{{Epoch: 2, LSN: 1}}}
	tenure := shard.Tenure{Unbroken: 1}
	named := shard.View{Epoch: 6, Backup: 1, Witness: shard.Witness{Node: 2, Named: 6}}

	return drive(New(Config{Self: 2, Suffix: former}, 0),
		Event{Kind: ViewLearnt, Now: 1, Learnt: &NewView{Tenure: tenure, View: shard.View{Epoch: 5, Backup: 1, InSync: true}}},
		Event{Kind: ViewLearnt, Now: 2, Learnt: &NewView{Tenure: tenure, View: named}})
}

// Rules R123 and R74.
func TestAFormerSuffixIsSetAsideOnlyIfTheReplicasMayLackIt(t *testing.T) {
	for name, c := range map[string]struct {
		shared LogEnd
		aside  bool
	}{
		"both replicas have it":       {LogEnd{3, []shard.Position{{Epoch: 2, LSN: 1}}}, false},
		"and later writes":            {LogEnd{9, []shard.Position{{Epoch: 2, LSN: 1}, {Epoch: 5, LSN: 4}}}, false},
		"they lack its last write":    {LogEnd{2, []shard.Position{{Epoch: 2, LSN: 1}}}, true},
		"another write has that LSN":  {LogEnd{9, []shard.Position{{Epoch: 2, LSN: 1}, {Epoch: 5, LSN: 3}}}, true},
		"the leader does not tell it": {LogEnd{}, true},
	} {
		r, before := restartedAndNamedAgain()
		r, effects := drive(r, Event{Kind: PositionAsked, Epoch: 6, Stream: 1, Caller: "leader", LSN: c.shared.LSN,
			History: c.shared.History})

		if count(before, Drop)+count(before, PersistSuffix) > 0 {
			t.Errorf("%s: got the effects %+v before the leader has asked", name, before)
		}
		if lastEffect(t, effects, SendPosition).LSN != 0 || r.Keeping.Suffix.Named != 0 || r.Copy != CopyInUse {
			t.Errorf("%s: got the effects %+v and the state %+v, want an empty suffix", name, effects, r.Keeping)
		}
		if c.aside && (!lastEffect(t, effects, Drop).Aside || count(effects, PersistSuffix) != 0) {
			t.Errorf("%s: got the effects %+v, want the files set aside", name, effects)
		}
		if !c.aside && (count(effects, Drop) != 0 || lastEffect(t, effects, PersistSuffix).Suffix.Named != 0) {
			t.Errorf("%s: got the effects %+v, want only the keys deleted", name, effects)
		}
	}
}

// The backup would take the old writes for all that it has missed, or find that its log has diverged from them.
func TestAFormerSuffixIsNotFetched(t *testing.T) {
	r, _ := restartedAndNamedAgain()
	_, effects := drive(r, Event{Kind: SealAsked, Epoch: 6}, Event{Kind: FetchAsked, Epoch: 6, Caller: "backup"})
	if got := lastEffect(t, effects, SendSuffix).Suffix; got.Named != 0 || got.End != 0 {
		t.Errorf("got the suffix %+v, want none", got)
	}
}

// Rule R102. Only a marker shows where the leader's log ends.
func TestAnEmptySuffixCompletesNoDoubtfulLog(t *testing.T) {
	for doubtful, want := range map[bool]shard.SuffixFit{false: shard.LogComplete, true: shard.LogLacks} {
		r := State{Self: 1, View: alone}
		if doubtful {
			r.Standing = Doubtful
		}

		receiveSuffix(&r, &Event{Epoch: alone.Epoch, Suffix: &shard.Suffix{}}, nil)
		if got := r.Backing.Fetch.Fit; got != want {
			t.Errorf("doubtful %t: got the fit %d, want %d", doubtful, got, want)
		}
	}
}
