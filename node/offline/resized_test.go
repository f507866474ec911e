package offline

import (
	"errors"
	"io"
	"strings"
	"testing"

	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/views"
)

// resizedDirectory returns the directory of a node that joined later, and has a replica of shard 7 only.
func resizedDirectory(t *testing.T) string {
	dir := t.TempDir()
	db := nodetest.Wiring(t, dir, nodetest.Layout, 0, 7).DB
	defer store.Close(db)

	identity, err := store.Claim(db, store.Identity{Format: store.Format, Node: "db-3", Shards: nodetest.Layout.Shards})
	_, assignErr := store.AssignSlot(db, identity, 3)
	if err = errors.Join(err, assignErr); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestDiscardOnANodeThatJoinedLater(t *testing.T) {
	dir := resizedDirectory(t)
	if err := store.WriteScrubResults(dir, map[int]store.ScrubResult{7: {Dispute: "they differ"}}); err != nil {
		t.Fatal(err)
	}

	err := Discard{Data: dir, Shards: []int{3}, Force: true}.Run(io.Discard)
	if err == nil || !strings.Contains(err.Error(), "no replica of shard 3") {
		t.Errorf("a shard that the node never had: got %v, want an error that says so", err)
	}

	err = Discard{Data: dir, Shards: []int{7}}.Run(io.Discard)
	if marks, _ := store.ReadMarks(dir); err != nil || marks[7].Reason != shard.Discarded {
		t.Errorf("got marks %v, error %v; want shard 7 discarded", marks, err)
	}
}

func TestResizedDirectoryNeedsNoMigration(t *testing.T) {
	var out strings.Builder
	err := migrateDirectory(Migrate{Data: resizedDirectory(t)}, &out)
	if err != nil || !strings.Contains(out.String(), "needs no migration") {
		t.Errorf("got %q, error %v; want nothing to do", &out, err)
	}
}

// A node that was added to a running cluster has no --nodes list in its store. The command must take its number from
// the store's identity, and its roles from the cluster state. This node leads shard 0 without a backup, is the backup
// of shard 1, and has a leftover copy of shard 2. All three shards are corrupt.
func TestAcceptLossOnANodeThatJoinedLater(t *testing.T) {
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}

	dir := t.TempDir()
	l := shard.Layout{Nodes: 3, Shards: 3}
	wiring := nodetest.Wiring(t, dir, l, 0, 0, 1, 2)
	db := wiring.DB
	identity, err := store.Claim(db, store.Identity{Format: store.Format, Node: "db-3", Shards: l.Shards})
	must(err)
	identity, err = store.AssignSlot(db, identity, 3)
	member, memberErr := store.MemberID(3, identity)
	must(err, memberErr)

	var slots []shard.Slot
	for _, name := range []string{"db-0", "db-1", "db-2", "db-3"} {
		slots = append(slots, shard.Slot{Name: name, Status: shard.SlotActive})
	}
	recovery := views.Recovery{Members: []uint64{0, 0, 0, member}, Epoch: 100, Topology: shard.FoundingTopology(l, slots),
		Pairs: [][2]int{{3, 0}, {1, 3}, {2, 0}}, Winners: []shard.Winner{{Node: 3}, {Node: 1}, {Node: 2}}}
	recovery.Topology.Revision = 1

	nodetest.Store(t, wiring, nodetest.BeginWAL(t, wiring),
		store.RaftPart(store.RaftFamilyID(db), views.RecoveredEntries(l, recovery), nil),
		store.EntriesPart(nodetest.EmptyCopy(db, 0), []shard.Entry{nodetest.Entry(0, 1, 1)}, true, 1))
	mark := shard.Mark{Reason: "test"}
	must(store.SaveMarks(db, dir, map[int]shard.Mark{0: mark, 1: mark, 2: mark}))
	store.Close(db)

	err = AcceptLoss{Data: dir, Shards: []int{2}, DryRun: true}.Run(io.Discard)
	if err == nil || !strings.Contains(err.Error(), "neither the leader nor the backup of shard 2") {
		t.Errorf("naming a shard without a role: got %v, want an error that says so", err)
	}

	var out strings.Builder
	must(AcceptLoss{Data: dir}.Run(&out))
	marks, err := store.ReadMarks(dir)
	must(err)
	if _, marked := marks[0]; marked || len(marks) != 2 || !strings.Contains(out.String(), "skipped the corrupt shards [1 2]") {
		t.Errorf("got marks %v and the report\n%s\nwant only shard 0 accepted", marks, &out)
	}

	stopped, err := store.OpenStopped(dir, store.StoppedOptions{})
	must(err)
	defer store.CloseStopped(stopped)
	scan := store.OpenScan(stopped.DB, 0)
	defer store.CloseScan(scan)
	if cursor, err := store.NewCursor(scan); err != nil || cursor.Last != shard.AcceptedPosition(shard.Position{LSN: 1}, 3).LSN || store.Total(cursor.Counts) != 1 {
		t.Errorf("got LSN %d, error %v; want the user, and the jump of node 3", cursor.Last, err)
	}
}
