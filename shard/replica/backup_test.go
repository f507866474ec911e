package replica

import (
	"strconv"
	"testing"

	"tandem/shard"
)

// A stream of an epoch that is not known yet waits for that epoch. One of an older epoch is ignored.
func TestStreamOfALaterEpochWaits(t *testing.T) {
	r, effects := drive(replicaAt(1, inSync, 1000), Event{Kind: PositionAsked, Epoch: 2, Caller: "later"})
	wantKinds(t, "unknown epoch", effects)

	r, effects = drive(r, learn(alone))
	wantKinds(t, "after the view", effects, SendPosition)
	if got := effects[0].Epoch; got != 2 {
		t.Errorf("got a response in epoch %d, want 2", got)
	}
	got := shard.Position{Epoch: effects[0].LastEpoch, LSN: effects[0].LSN}
	if want := (shard.Position{Epoch: 1, LSN: 7}); got != want {
		t.Errorf("got the position %+v, want %+v", got, want)
	}

	_, effects = drive(r, Event{Kind: PositionAsked, Epoch: 1, Caller: "older"})
	wantKinds(t, "older epoch", effects)
}

// An interrupted snapshot is wiped before the position is reported on the next stream, even if that stream arrived
// before its view. Otherwise the backup would ignore that stream's entries forever.
func TestABrokenOffSnapshotIsDropped(t *testing.T) {
	view := learn(shard.View{Epoch: 3, Leader: 0, Backup: 1})
	request := Event{Kind: PositionAsked, Epoch: 3, Caller: "next"}

	for name, nextStream := range map[string][]Event{
		"stream after the view":  {view, request},
		"stream before the view": {request, view},
	} {
		t.Run(name, func(t *testing.T) {
			r, _ := drive(emptyBackup(),
				Event{Kind: PositionAsked, Epoch: 2, Caller: "stream"},
				Event{Kind: SnapshotBegun, Epoch: 2, Caller: "stream", Snapshot: &SnapshotPart{}},
				Event{Kind: DiskWiped})

			r, effects := drive(r, nextStream...)
			wantCount(t, "before the wipe", effects, Wipe, 1)
			wantCount(t, "before the wipe", effects, SendPosition, 0)

			_, effects = drive(r,
				Event{Kind: DiskWiped},
				Event{Kind: EntriesCame, Epoch: 3, Caller: "next", Entries: []shard.Entry{{Epoch: 1, LSN: 1}}})
			wantCount(t, "after the wipe", effects, SendPosition, 1)
			wantCount(t, "after the wipe", effects, Persist, 1)
		})
	}
}

// A backup may reconnect without entries that it acked after the readmission barrier. The leader resends them before
// any new write, and before it reports the backup as caught up.
func TestBackupLosesEntriesAfterBarrier(t *testing.T) {
	write := func(n uint64) Event {
		change := shard.Change{Op: shard.Create, ID: strconv.FormatUint(n, 10), Request: shard.RequestID{byte(n)}}
		return Event{Kind: WriteAsked, Caller: n, Deadline: 1, Change: change}
	}
	r, _ := drive(leaderAlone(1000), position(7, 1))
	for lsn := uint64(8); lsn < 8+2*spareEntries; lsn++ {
		r, _ = drive(r, write(lsn), Event{Kind: PeerStored, Stream: 1, Epoch: 2, LSN: lsn}, Event{Kind: DiskStored, LSN: lsn})
	}
	applied := r.Log.Applied

	// The backup returns with its log at LSN 7 again, while one more write is pending.
	r, effects := drive(r,
		Event{Kind: StreamDown, Stream: 1},
		write(applied+1),
		Event{Kind: StreamUp, Stream: 2},
		Event{Kind: PeerPosition, Stream: 2, Epoch: 2, LSN: 7, LastEpoch: 1})
	sent := uint64(7)
	for _, fx := range effects {
		for _, entry := range fx.Entries {
			sent++
			if fx.Kind != SendAppend {
				t.Fatalf("got LSN %d in an effect of kind %d, want SendAppend", entry.LSN, fx.Kind)
			}
			if entry.LSN != sent {
				t.Fatalf("sent LSN %d, want %d", entry.LSN, sent)
			}
		}
	}
	if sent != applied+1 {
		t.Errorf("sent up to LSN %d, want %d", sent, applied+1)
	}

	r.LeaseUntil = 2 * CaughtUpEvery
	_, effects = drive(r, Event{Kind: PeerStored, Stream: 2, Epoch: 2, LSN: applied - 1, Now: CaughtUpEvery})
	wantNotices(t, "one applied write is not acked", effects, shard.CaughtUp, 0)
	_, effects = drive(r, Event{Kind: PeerStored, Stream: 2, Epoch: 2, LSN: applied, Now: CaughtUpEvery})
	wantNotices(t, "all applied writes are acked", effects, shard.CaughtUp, 1)
}

// If a backup takes over in an in-sync view, it cannot resend entries of earlier epochs. So it reports a peer that
// lacks them to the lease session.
func TestTakeoverWhileInSync(t *testing.T) {
	r, _ := drive(replicaAt(1, inSync, 1000),
		Event{Kind: PositionAsked, Caller: "stream", Stream: 1, Epoch: 1},
		Event{Kind: EntriesCame, Caller: "stream", Epoch: 1, Entries: []shard.Entry{{ID: "a", Epoch: 1, LSN: 8}}},
		learn(shard.View{Epoch: 2, Leader: 1, Backup: 0, InSync: true}),
		Event{Kind: StreamUp, Stream: 1})

	for _, c := range []struct {
		name     string
		peerLSN  uint64
		timeouts int
		agreed   bool
	}{
		{name: "the peer lacks an entry", peerLSN: 7, timeouts: 1, agreed: false},
		{name: "the peer has all entries", peerLSN: 8, timeouts: 0, agreed: true},
	} {
		next, effects := drive(r, Event{Kind: PeerPosition, Stream: 1, Epoch: 2, LSN: c.peerLSN, LastEpoch: 1})
		wantNotices(t, c.name, effects, shard.BackupTimedOut, c.timeouts)
		if next.Stream.Agreed != c.agreed {
			t.Errorf("%s: got Stream.Agreed %v, want %v", c.name, next.Stream.Agreed, c.agreed)
		}
	}
}
