package migrate

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/vmihailenco/msgpack/v5"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"tandem/shard"
	"tandem/shard/views"
)

// loadSnapshot converts a snapshot of three nodes and three shards, and returns the state that a node reads from it.
func loadSnapshot(t *testing.T, index uint64, members, replaced, viewNumbers []uint64) views.State {
	t.Helper()
	layout := shard.Layout{Nodes: 3, Shards: 3}
	head := []uint64{oldStateFormat, index, 3, 3, uint64(len(replaced))}
	data, err := msgpack.Marshal(slices.Concat(head, members, replaced, viewNumbers))
	must(t, err)
	snapshot, err := proto.Marshal(&raftpb.Snapshot{Data: data, Metadata: &raftpb.SnapshotMetadata{Index: &index,
		Term: proto.Uint64(1), ConfState: &raftpb.ConfState{Voters: members}}})
	must(t, err)
	hard, err := proto.Marshal(&raftpb.HardState{Term: proto.Uint64(1), Commit: &index})
	must(t, err)

	changes, err := convertRaft(map[string][]byte{snapshotKey: snapshot, "h": hard}, layout, members[0])
	must(t, err)

	var saved []views.SavedEntry
	for _, c := range changes {
		saved = append(saved, views.SavedEntry{Key: c.key, Value: c.value})
	}
	process := views.Process{Member: members[0], Least: clusterVersion, Most: clusterVersion, Rules: views.EntryRules}
	service, err := views.Load(process, layout, views.DefaultTiming, saved, 0)
	must(t, err)

	return service.State
}

// Nodes take Raft snapshots at different times, so only some of the snapshots may show that a store was replaced.
func TestSnapshotsOfAnyAgeGiveTheSameIncarnation(t *testing.T) {
	first := loadSnapshot(t, 1, []uint64{0xa0001, 0xb0002, 0xc0003}, nil, []uint64{1, 0, 1, 1, 1, 1, 2, 1, 1, 2, 0, 1})
	later := loadSnapshot(t, 700, []uint64{0xa0001, 0xe0002, 0xc0003}, []uint64{0xb0002, 0xd0002},
		[]uint64{9, 0, 1, 0, 8, 2, 1, 1, 7, 0, 2, 0})

	// Nodes may be migrated by different releases, so this value must never change. It must be a version 5 UUID,
	// because a version 8 UUID (shard.TaggedIncarnation) would change the form of ETags.
	const want = "b2726753-ebf2-56d7-9022-c190cbbd0b28"
	for _, state := range []views.State{first, later} {
		if got := uuid.UUID(state.Incarnation).String(); got != want {
			t.Errorf("the snapshot at %d has the incarnation %s, want %s", state.Index, got, want)
		}
	}

	wantViews := []shard.View{{Epoch: 9, Leader: 0, Backup: 1}, {Epoch: 8, Leader: 2, Backup: 1, InSync: true},
		{Epoch: 7, Leader: 0, Backup: 2}}
	if later.Index != 700 || !slices.Equal(later.Views, wantViews) || later.Members[1] != 0xe0002 ||
		!slices.Equal(later.Replaced, []uint64{0xb0002, 0xd0002}) {
		t.Errorf("got state %+v, want the index, views, members and replaced stores of the later snapshot", later)
	}
}

// deletions returns changes that delete every key whose name in dump ("family/key") begins with prefix.
func deletions(t *testing.T, dir, prefix string) []change {
	t.Helper()
	var changes []change
	for name := range maps.Keys(dump(t, dir)) {
		if family, key, _ := strings.Cut(name, "/"); strings.HasPrefix(name, prefix) {
			changes = append(changes, change{family, key, nil})
		}
	}

	return changes
}

func TestAGapInRaftsLogIsRejected(t *testing.T) {
	dir := savedNode(t, "db-0")
	edit(t, dir, change{raftFamily, entryKey + "\x00\x00\x00\x00\x00\x00\x00\x05", nil})

	wantRejected(t, Options{Dir: dir, MarkCorrupt: true}, "Raft's state")
}

func TestAStoreThatNeverJoinedGetsANewID(t *testing.T) {
	dir := savedNode(t, "db-0")
	member, err := Prepare(Options{Dir: dir})
	must(t, err)

	edit(t, dir, deletions(t, dir, "raft/s")...)
	wantRejected(t, Options{Dir: dir}, "there are users, but no Raft snapshot")

	edit(t, dir, deletions(t, dir, "shard-")...)
	plan, err := Prepare(Options{Dir: dir})
	must(t, err)
	must(t, Apply(plan))
	if left := dump(t, dir); plan.Identity.Store == member.Identity.Store || len(left) != 1 {
		t.Errorf("got keys %q, want only a new identity", left)
	}
}
