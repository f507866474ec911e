package replica

import (
	"strings"
	"testing"

	"tandem/shard"
)

func TestSnapshotMustMatchItsDigest(t *testing.T) {
	users := []shard.Record{{ID: "a", Name: "Ada", Epoch: 1, LSN: 1}, {ID: "b", Epoch: 1, LSN: 2}}
	renamed := []shard.Record{{ID: "a", Name: "Ad", Email: "a", Epoch: 1, LSN: 1}, users[1]}

	for name, c := range map[string]struct {
		came  []shard.Record
		whole bool
	}{
		"complete":              {users, true},
		"short":                 {users[:1], false},
		"altered":               {renamed, false},
		"without any user left": {nil, false},
	} {
		events := []Event{{Kind: PositionAsked}, {Kind: SnapshotBegun, LSN: 2,
			Snapshot: &SnapshotPart{}}, {Kind: SnapshotCame,
			Snapshot: &SnapshotPart{Records: c.came}}}
		events = append(events, Event{Kind: SnapshotSummed, Digest: shard.DigestOf(users)})
		events = append(events, Event{Kind: SnapshotEnded, LSN: 2,
			Snapshot: &SnapshotPart{History: []shard.Position{{Epoch: 1, LSN: 1}}}})
		for i := range events {
			events[i].Caller, events[i].Epoch = "leader", 1
		}

		_, out := drive(replicaAt(1, shard.View{Epoch: 1, Backup: 1}, 0), events...)
		if (count(out, PersistHistory) == 1) != c.whole || (count(out, SendStreamError) == 0) != c.whole {
			t.Errorf("%s: got %d PersistHistory and %d SendStreamError effects, want only the first if the snapshot is intact, else only the second", name, count(out, PersistHistory), count(out, SendStreamError))
		}
	}
}

func TestDisputeBlocksSnapshotUnlessBackupIsEmpty(t *testing.T) {
	for name, c := range map[string]struct {
		position  Event
		snapshots int
	}{
		"empty":    {Event{}, 1},
		"behind":   {Event{LSN: 3, LastEpoch: 1}, 0},
		"diverged": {Event{LSN: 9, LastEpoch: 1}, 0},
	} {
		r := replicaAt(0, shard.View{Epoch: 1, Backup: 1}, 0)
		r.Scrub.Dispute = "they differ"
		c.position.Kind, c.position.Stream, c.position.Epoch = PeerPosition, 1, 1

		r, out := drive(r, Event{Kind: StreamUp, Stream: 1}, c.position, Event{Kind: RepairFailed, Stream: 1, Epoch: 1})
		if count(out, SendSnapshot) != c.snapshots || r.Leading.HoldsTurn != (c.snapshots > 0) {
			t.Errorf("%s: unexpected result: %d snapshots, holds the repair turn: %v", name, count(out, SendSnapshot),
				r.Leading.HoldsTurn)
		}
	}
}

func TestDisputedBackupPostponesSnapshotUnlessEmpty(t *testing.T) {
	for name, c := range map[string]struct{ empty bool }{"with data": {false}, "empty": {true}} {
		r, first := askedBackup(), begin
		r.Scrub.Dispute = "they differ"
		if c.empty {
			r.Log = Log{}
		}

		_, out := drive(r, first, someUsers, summed, end, read)
		postponed := len(out) == 1 && out[0].Reply.Refusal == shard.Busy && out[0].Reply.Reason == Disputed
		if postponed == c.empty || (count(out, PersistHistory) == 1) != c.empty {
			t.Errorf("%s: got effects %+v, want the snapshot stored if the backup is empty, else only a refusal", name, out)
		}
	}
}

func TestOnlyEqualScansEndADispute(t *testing.T) {
	r, _ := drive(replicaAt(0, inSync, 1000), Event{Kind: StreamUp, Stream: 1},
		Event{Kind: PeerPosition, Stream: 1, Epoch: 1, LSN: 7, LastEpoch: 1})
	at := func(kind EventKind, phase Phase, users, checksum uint64) Event {
		return Event{Kind: kind, Phase: phase, Epoch: 1, LSN: 7, Users: 5, Digest: shard.Digest{Users: users, Checksum: checksum}}
	}

	for i, c := range []struct {
		events  []Event
		dispute string
	}{
		{[]Event{at(ScrubDue, ScrubCount, 0, 0), at(ScrubCame, ScrubCount, 4, 0)}, "has 5 users and db-1 has 4"},
		{[]Event{at(ScrubDue, ScrubCount, 0, 0), at(ScrubCame, ScrubCount, 5, 0)}, "has 5 users and db-1 has 4"},
		{[]Event{at(ScrubDue, ScrubStart, 0, 0), at(ScrubCame, ScrubResult, 5, 1), at(ShardScanned, ScrubFailed, 0, 0)},
			"has 5 users and db-1 has 4"},
		{[]Event{at(ScrubDue, ScrubStart, 0, 0), at(ScrubCame, ScrubResult, 5, 1), at(ShardScanned, ScrubResult, 5, 2)},
			"has 5 with checksum 1"},
		{[]Event{at(ScrubDue, ScrubStart, 0, 0), at(ShardScanned, ScrubResult, 5, 2), at(ScrubCame, ScrubResult, 5, 2)}, ""},
	} {
		r, _ = drive(r, c.events...)
		if got := r.Scrub.Dispute; !strings.HasSuffix(got, c.dispute) || (got == "") != (c.dispute == "") || Scrubbing(&r) {
			t.Errorf("round %d: got dispute %q, want %q; still scrubbing: %v", i, got, c.dispute, Scrubbing(&r))
		}
	}
}
