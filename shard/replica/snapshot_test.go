package replica

import (
	"strings"
	"testing"

	"tandem/shard"
)

// fromStream returns an event that the leader of the view alone sends.
func fromStream(e Event) Event {
	e.Caller, e.Epoch = "stream", alone.Epoch
	return e
}

var (
	begin     = fromStream(Event{Kind: SnapshotBegun, Snapshot: &SnapshotPart{Bytes: 100, Room: 1000}})
	someUsers = fromStream(Event{Kind: SnapshotCame,
		Snapshot: &SnapshotPart{Records: []shard.Record{{ID: "a"}}, Room: 900}})
	summed = fromStream(Event{Kind: SnapshotSummed, Digest: shard.DigestOf(someUsers.Snapshot.Records)})
	read   = Event{Kind: SnapshotRead, Serial: 1, Digest: summed.Digest}
	end    = fromStream(Event{Kind: SnapshotEnded, LSN: 5,
		Snapshot: &SnapshotPart{History: []shard.Position{{Epoch: 2, LSN: 1}}}})
)

// askedBackup returns an out-of-sync backup with a log up to LSN 7, which it has reported to its leader.
func askedBackup() State {
	r, _ := drive(replicaAt(1, alone, 0), Event{Kind: StreamUp, Stream: 1}, fromStream(Event{Kind: PositionAsked, Stream: 1}))
	return r
}

func TestTheOldCopyStaysUntilTheSnapshotIsComplete(t *testing.T) {
	r, effects := drive(askedBackup(), begin, someUsers)
	if count(effects, Stage) != 1 || count(effects, Wipe) != 0 || !effects[len(effects)-1].Staged || r.Log.Applied != 7 {
		t.Fatalf("got effects %+v and LSN %d, want a staged chunk beside the log up to LSN 7", effects, r.Log.Applied)
	}

	r, effects = drive(r, summed, end, Event{Kind: DiskStored}, read)
	if count(effects, Swap) != 1 || count(effects, SendStored)+count(effects, SendStoredPiece) != 0 {
		t.Fatalf("got effects %+v, want a swap and no ack before it is done", effects)
	}

	r, effects = drive(r, Event{Kind: DiskWiped, LSN: 5, Written: 5})
	if count(effects, SendStored) != 1 || r.Log.Applied != 5 || r.Log.Overlay.Written != 5 {
		t.Errorf("got effects %+v and the log %+v, want LSN 5 stored and acked", effects, r.Log)
	}
}

func TestAStagedSnapshotEndsWithoutHarm(t *testing.T) {
	corrupted := end
	corrupted.Snapshot = &SnapshotPart{History: end.Snapshot.History}

	for name, e := range map[string]Event{
		"the disk runs out of room": fromStream(Event{Kind: SnapshotCame, Snapshot: &SnapshotPart{Room: -1}}),
		"the checksum differs":      corrupted,
		"the leader goes quiet":     {Kind: Ticked, Now: StallFor + 1},
		"the leader is gone":        {Kind: StreamDown, Now: second + 1},
		"a new stream begins":       fromStream(Event{Kind: PositionAsked, Stream: 2}),
		"the backup is promoted": {Kind: ViewLearnt,
			Learnt: &NewView{View: shard.View{Epoch: 3, Leader: 1, Backup: 0}}},
	} {
		r, _ := drive(askedBackup(), begin, someUsers)
		r, effects := drive(r, e)
		if got := count(effects, Unstage); got != 1 {
			t.Errorf("%s: the staged copy is deleted %d times, want once", name, got)
		}
		if count(effects, Wipe)+count(effects, Swap) != 0 {
			t.Errorf("%s: got the effects %+v, want the replica neither wiped nor swapped", name, effects)
		}
		if ReceivesSnapshot(&r) {
			t.Errorf("%s: the replica still receives a snapshot", name)
		}
		if r.Log.Applied != 7 {
			t.Errorf("%s: got the applied LSN %d, want 7 as before", name, r.Log.Applied)
		}
	}
}

func TestASnapshotIsPostponed(t *testing.T) {
	tooLarge, occupied := begin, begin
	tooLarge.Snapshot = &SnapshotPart{Bytes: 3 << 20, Room: 1000}
	occupied.Snapshot = &SnapshotPart{Bytes: 100, Room: 1000, Occupied: true}

	for want, e := range map[string]Event{"3 MiB more must be free": tooLarge, "another shard": occupied} {
		_, effects := drive(askedBackup(), e, someUsers, end)
		if len(effects) != 1 || effects[0].Reply.Refusal != shard.Busy || !strings.Contains(effects[0].Reply.Reason, want) {
			t.Errorf("got effects %+v, want only a refusal that says %q", effects, want)
		}
	}
}

// sendingSnapshot returns a leader whose backup's log is ahead of its own.
func sendingSnapshot() State {
	r, _ := drive(replicaAt(0, alone, 0), Event{Kind: StreamUp, Stream: 1},
		Event{Kind: PeerPosition, Stream: 1, Epoch: alone.Epoch, LSN: 9, LastEpoch: 1, Now: 1})
	return r
}

func TestAPostponedSnapshotYieldsItsTurnAndIsSentAgain(t *testing.T) {
	r, effects := drive(sendingSnapshot(),
		Event{Kind: PeerStreamError, Refusal: shard.Busy, Reason: "no room", Stream: 1, Epoch: alone.Epoch, Now: 2},
		Event{Kind: Ticked, Now: retrySnapshotAfter})
	if count(effects, ReleaseTurn) != 1 || count(effects, SendSnapshot) != 0 || r.Repair.Postponed != "no room" {
		t.Fatalf("got effects %+v and %+v, want the repair to wait", effects, r.Repair)
	}

	r, effects = drive(r, Event{Kind: Ticked, Now: retrySnapshotAfter + 2},
		Event{Kind: PeerStoredPiece, Stream: 1, Epoch: alone.Epoch})
	if count(effects, SendSnapshot) != 1 || count(effects, SendNextChunk) != 1 || r.Repair.Postponed != "" {
		t.Errorf("got effects %+v and %+v, want the snapshot running again", effects, r.Repair)
	}
}

func TestAnAbandonedSnapshotIsNotAcked(t *testing.T) {
	r, _ := drive(askedBackup(), begin, someUsers, begin, someUsers)

	r, effects := drive(r, Event{Kind: DiskStored}, Event{Kind: DiskUnstaged})
	if len(effects) != 0 {
		t.Errorf("for the chunk of the first snapshot: got effects %+v, want none", effects)
	}
	if _, effects = drive(r, Event{Kind: DiskStored}); count(effects, SendStoredPiece) != 1 {
		t.Errorf("for the chunk of the second snapshot: got effects %+v, want an ack", effects)
	}
}

// The leader would take the ack for that of its snapshot.
func TestARecoveredDiskDoesNotAckALogThatDiffers(t *testing.T) {
	_, effects := drive(askedBackup(), Event{Kind: DiskRefuses, Reason: "full"}, Event{Kind: DiskRefuses})
	if len(effects) != 0 {
		t.Errorf("got effects %+v, want none", effects)
	}
}

func TestTheFullDiskOfABackupOutOfSyncStopsNoWrite(t *testing.T) {
	_, effects := drive(sendingSnapshot(), Event{Kind: PeerStreamError, Reason: "full", Stream: 1, Epoch: alone.Epoch},
		Event{Kind: WriteAsked, Caller: "x", Change: shard.Change{Op: shard.Create, ID: "a"}, Deadline: 1 << 40})
	if count(effects, Persist) != 1 {
		t.Errorf("got effects %+v, want the write stored", effects)
	}
}

// An operator has accepted the loss of the leader, while an empty backup was receiving a snapshot in place.
func TestAPromotedBackupKeepsNothingOfItsRole(t *testing.T) {
	r, _ := drive(New(Config{Self: 1}, 0), Event{Kind: ViewLearnt,
		Learnt: &NewView{View: alone}}, fromStream(Event{Kind: PositionAsked, Stream: 1}),
		begin, Event{Kind: DiskWiped}, someUsers, fromStream(Event{Kind: AgesCame, Ages: []uint64{900}}))

	r, effects := drive(r, Event{Kind: ViewLearnt, Learnt: &NewView{View: shard.View{Epoch: 3, Leader: 1, Backup: 0}}})
	if count(effects, Wipe) != 1 || NotAccepting(&r, 1) == "" {
		t.Fatalf("got effects %+v, want the partial snapshot wiped before the replica serves", effects)
	}

	write := Event{Kind: WriteAsked, Caller: "x", Change: shard.Change{Op: shard.Create, ID: "b", Request: shard.RequestID{1}},
		Deadline: 1 << 40}
	_, effects = drive(r, Event{Kind: DiskWiped}, write, Event{Kind: DiskStored, LSN: 1}, Event{Kind: Ticked}, write)
	if count(effects, Persist) != 1 || count(effects, Answer) != 2 {
		t.Errorf("got effects %+v, want a write and its retry to be executed once", effects)
	}
}

func TestASnapshotIsReadBackBeforeItCounts(t *testing.T) {
	advances := Event{Kind: SnapshotRead, Serial: 1, Partial: true, Now: StallFor}

	for name, c := range map[string]struct {
		events         []Event
		swaps, unstage int
	}{
		"it is being read":    {[]Event{{Kind: DiskStored}}, 0, 0},
		"it is intact":        {[]Event{read}, 1, 0},
		"it takes long":       {[]Event{advances, {Kind: Ticked, Now: StallFor + 1}, read}, 1, 0},
		"it is unreadable":    {[]Event{{Kind: SnapshotRead, Serial: 1, Digest: read.Digest, Reason: "a block"}}, 0, 1},
		"a user is missing":   {[]Event{{Kind: SnapshotRead, Serial: 1}}, 0, 1},
		"another has arrived": {[]Event{begin, someUsers, summed, end, read}, 0, 1},
	} {
		r, effects := drive(askedBackup(), append([]Event{begin, someUsers, summed, end}, c.events...)...)
		if count(effects, Swap) != c.swaps || count(effects, Unstage) != c.unstage || count(effects, SendStored) > 0 {
			t.Errorf("%s: got effects %+v, want %d swaps and %d deletions", name, effects, c.swaps, c.unstage)
		}
		if c.swaps == 0 && r.Log.Applied != 7 || c.swaps == 1 && !effects[len(effects)-1].Aside {
			t.Errorf("%s: got effects %+v, want the longer old log kept or set aside", name, effects)
		}
	}

	empty := askedBackup()
	empty.Log = Log{}
	_, effects := drive(empty, begin, Event{Kind: DiskWiped}, someUsers, summed, end, Event{Kind: SnapshotRead, Serial: 1},
		Event{Kind: DiskWiped})
	if count(effects, Drop) != 1 || count(effects, PersistHistory)+count(effects, SendStored) > 0 {
		t.Errorf("in place: got effects %+v, want the files dropped and no ack", effects)
	}
}

func TestAStallDoesNotLengthenAPostponement(t *testing.T) {
	r, _ := drive(sendingSnapshot(),
		Event{Kind: PeerStreamError, Refusal: shard.Busy, Stream: 1, Epoch: alone.Epoch, Now: 60 * second})
	if wait := r.Repair.RetryAt - 60*second; wait <= 0 || wait > second {
		t.Errorf("got a wait of %d ns after a minute without progress, want up to a second", wait)
	}
}

func TestAPostponedSnapshotGivesWayToTheWitness(t *testing.T) {
	for lateFrom, want := range map[int64]EffectKind{0: BreakStream, 1: SendSnapshot} {
		r, _ := drive(sendingSnapshot(),
			Event{Kind: PeerStreamError, Refusal: shard.Busy, Stream: 1, Epoch: alone.Epoch, Now: 2})
		r.Witness = &WitnessStream{}
		r.Leading.WitnessLateFrom = lateFrom

		if out := advanceRepair(&r, 2*second, nil); len(out) != 1 || out[0].Kind != want {
			t.Errorf("with a witness that is late from %d: got effects %+v, want one of kind %d", lateFrom, out, want)
		}
	}
}

func TestAnOutdatedRepairResultIsIgnored(t *testing.T) {
	if r, _ := drive(askedBackup(), Event{Kind: RepairFailed, Stream: 1}); r.Repair.CatchUp != (CatchUp{}) {
		t.Errorf("got the catch-up %+v on a backup, want none", r.Repair.CatchUp)
	}
}

func TestAHealingLeavesTheHeadroom(t *testing.T) {
	for _, optional := range []bool{false, true} {
		first, chunk := begin, someUsers
		first.Snapshot = &SnapshotPart{Bytes: 2, Room: 1, Optional: optional}
		chunk.Snapshot = &SnapshotPart{Room: -1, Optional: optional}

		for _, events := range [][]Event{{first}, {begin, chunk}} {
			empty := askedBackup()
			empty.Log = Log{}
			if r, effects := drive(empty, events...); ReceivesSnapshot(&r) == optional {
				t.Errorf("optional %t: got the effects %+v", optional, effects)
			}
		}
	}
}

func TestALearnerWithoutRoomIsRetriedInItsEpoch(t *testing.T) {
	r, _ := drive(leaderAlone(0), Event{Kind: StreamUp, Node: 2, Stream: 2}, Event{Kind: LearnerNamed, Node: 2, Epoch: 2},
		Event{Kind: PeerPosition, Node: 2, Stream: 2, Epoch: 2, LSN: 999})

	for now := int64(second); now < StallFor; now += StallFor / 5 {
		var effects []Effect
		r, effects = drive(r, Event{Kind: PeerStreamError, Now: now, Node: 2, Stream: 2, Epoch: 2, Refusal: shard.Busy,
			Reason: "no room"}, Event{Kind: Ticked, Now: now + StallFor/10})
		if count(effects, SendSnapshot) != 1 || notices(effects, shard.LearnerFailed) > 0 {
			t.Fatalf("after %d s: got the effects %+v, want only another snapshot", now/second, effects)
		}
	}
}
