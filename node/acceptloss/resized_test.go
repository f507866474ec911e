package acceptloss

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

	err = Command{Data: dir, Shards: []int{2}, DryRun: true}.Run(io.Discard)
	if err == nil || !strings.Contains(err.Error(), "neither the leader nor the backup of shard 2") {
		t.Errorf("naming a shard without a role: got %v, want an error that says so", err)
	}

	var out strings.Builder
	must(Command{Data: dir}.Run(&out))
	marks, err := store.ReadMarks(dir)
	must(err)
	if _, marked := marks[0]; marked || len(marks) != 2 || !strings.Contains(out.String(), "skipped the corrupt shards [1 2]") {
		t.Errorf("got marks %v and the report\n%s\nwant only shard 0 accepted", marks, &out)
	}

	linked, err := store.LinkedCopy(dir) // the command leaves the store open
	must(err)
	db, _, err = openStore(linked)
	must(err)
	scan := store.OpenScan(db, 0)
	defer store.CloseScan(scan)
	if cursor, err := store.NewCursor(scan); err != nil || cursor.Last != shard.AcceptedPosition(shard.Position{LSN: 1}, 3).LSN || store.Total(cursor.Counts) != 1 {
		t.Errorf("got LSN %d, error %v; want the user, and the jump of node 3", cursor.Last, err)
	}
}
