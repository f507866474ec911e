package replicas

import (
	"slices"
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/startup"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
	"tandem/wire/host"
)

// A restart loads a complete snapshot with its counts, history and unexpired request ids, and drops an interrupted one.
func TestSnapshotsAreStored(t *testing.T) {
	held := bus.ShardsOf(nodetest.Layout, 0)
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, held...)
	records := []shard.Record{{ID: "a", Name: "Ada", Epoch: 3, LSN: 7}, {ID: "b", Name: "Bob", Epoch: 4, LSN: 9}}
	window := []shard.Entry{{Request: shard.RequestID{1}, Result: shard.Updated, ID: "b", Name: "Bob", Epoch: 4, LSN: 9}}
	earlier := []shard.Entry{{Request: shard.RequestID{2}, Result: shard.Created, ID: "a", Name: "Ada", Epoch: 3, LSN: 7}}
	expired := []shard.Entry{{Request: shard.RequestID{3}, Result: shard.Created, ID: "a", Name: "Ada", Epoch: 3, LSN: 6}}
	now := host.Clock()
	for s, complete := range map[int]bool{held[0]: true, held[1]: false} {
		r := &Replica{state: replica.State{Shard: s}, db: wiring.DB, enabled: &index.Enabled{}}
		parts := serializeEntries(nil, wiring.Layout, r, &replica.Effect{Entries: []shard.Entry{{ID: "old", Result: shard.Created,
			Epoch: 1,
			LSN:   1}}}, 1)
		parts = append(parts, serializeWipe(nil, wiring.Layout, r, nil, 1)...)
		parts = append(parts, serializeSnapshotUsers(nil, wiring.Layout, r, &replica.Effect{Records: records}, 1)...)
		parts = append(parts, serializeSnapshotWindow(nil, wiring.Layout, r, &replica.Effect{Entries: earlier}, now)...)
		parts = append(parts, serializeSnapshotWindow(nil, wiring.Layout, r, &replica.Effect{Entries: expired}, now-shard.RememberFor)...)
		if complete {
			parts = append(parts, serializeSnapshotEnd(nil, wiring.Layout, r, &replica.Effect{LSN: 9, LastEpoch: 4,
				History: []shard.Position{{Epoch: 3, LSN: 1}, {Epoch: 4, LSN: 8}}, Entries: window}, now)...)
		}
		if err := store.WriteBatch(wiring.DB, store.JoinParts(nil, parts)); err != nil {
			t.Fatal(err)
		}
	}
	all, _, err := startup.LoadReplicas(wiring, held, nodetest.BeginWAL(t, wiring))
	if err != nil {
		t.Fatal(err)
	}
	if at := all[held[0]]; at.Last != 9 || len(at.History) != 2 ||
		at.History[1] != (shard.Position{Epoch: 4, LSN: 8}) || store.Total(at.Counts) != 2 || len(at.Window) != 2 ||
		at.Window[0] != window[0] || at.Window[1] != earlier[0] {
		t.Errorf("complete snapshot: got %+v, want LSN 9, 2 epochs, 2 users and 2 request ids", at)
	}
	if at := all[held[1]]; at.Last != 0 || store.Total(at.Counts) != 0 {
		t.Errorf("interrupted snapshot: got %+v, want an empty replica", at)
	}
	for _, s := range held[:2] {
		users := 0
		count := func(_, _ []byte) bool { users++; return true }
		err = store.WalkScan(store.OpenScan(wiring.DB, s), []byte{shard.UserPrefix}, count)
		if err != nil || users != map[bool]int{true: 2}[s == held[0]] {
			t.Errorf("shard %d: got %d users, error %v; want 2 after a complete snapshot and 0 otherwise", s, users, err)
		}
	}
}

func TestASnapshotArrivesIndexed(t *testing.T) {
	enabled := index.Enable(shard.IndexBit(shard.GroupIndex), index.Fields{index.Slots - 1: "attributes.tags"})
	records := []shard.Record{{ID: "a", Attributes: `{"tags":["x","y"]}`, Epoch: 3, LSN: 7}, {ID: "b", Epoch: 3, LSN: 9}}

	for _, staged := range []bool{false, true} {
		db := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0).DB
		r := &Replica{db: db, enabled: &enabled}
		fx := &replica.Effect{Staged: staged, Records: records, LSN: 9, LastEpoch: 3, History: []shard.Position{{Epoch: 3, LSN: 1}}}

		// The WAL loop would send a staged snapshot to another column family. Here the empty one stands in for it.
		var parts []store.Part
		if staged {
			serializeStage(nil, nodetest.Layout, r, fx, 1)
		} else {
			parts = serializeWipe(nil, nodetest.Layout, r, fx, 1)
		}
		parts = serializeSnapshotUsers(parts, nodetest.Layout, r, fx, 1)
		parts = serializeSnapshotEnd(parts, nodetest.Layout, r, fx, 1)
		if staged {
			serializeSwap(nil, nodetest.Layout, r, fx, 1)
		}
		if err := store.WriteBatch(db, store.JoinParts(nil, parts)); err != nil {
			t.Fatal(err)
		}

		scan := store.OpenScan(db, 0)
		defer store.CloseScan(scan)
		if got := nodetest.CorrectIndexes(t, scan); !slices.Equal(got, []string{"group", "attributes.tags"}) {
			t.Errorf("staged %v: got the correct indexes %v, want both", staged, got)
		}
		if task := index.NextTask(r.indexes, enabled); task.Action != index.Idle {
			t.Errorf("staged %v: the replica has the task %+v, want none", staged, task)
		}
	}
}
