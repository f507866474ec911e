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
)

// partsOf carries out an effect that writes to the disk, in nodetest.Layout, and returns its WAL parts. now
// is on the cluster's clock.
func partsOf(serialize effectHandler, r *Replica, fx *replica.Effect, now int64) []store.Part {
	wiring := nodetest.Unopened(0)
	l := &loop{node: &wiring.Node, wiring: Wire(wiring)}
	serialize(l, r, fx, &replica.Event{Now: 1, Ahead: now - 1})

	return l.box.parts
}

// A restart loads a complete snapshot with its counts, history and unexpired request ids, and drops an interrupted one.
func TestSnapshotsAreStored(t *testing.T) {
	held := bus.ShardsOf(nodetest.Layout, 0)
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, held...)
	records := []shard.Record{{ID: "a", Name: "Ada", Epoch: 3, LSN: 7}, {ID: "b", Name: "Bob", Epoch: 4, LSN: 9}}
	window := []shard.Entry{{Request: shard.RequestID{1}, Result: shard.Updated, ID: "b", Name: "Bob", Epoch: 4, LSN: 9}}
	earlier := []shard.Entry{{Request: shard.RequestID{2}, Result: shard.Created, ID: "a", Name: "Ada", Epoch: 3, LSN: 7}}
	expired := []shard.Entry{{Request: shard.RequestID{3}, Result: shard.Created, ID: "a", Name: "Ada", Epoch: 3, LSN: 6}}
	now := bus.ClusterClock(&wiring.Node)
	old := []shard.Entry{{ID: "old", Result: shard.Created, Epoch: 1, LSN: 1}}
	history := []shard.Position{{Epoch: 3, LSN: 1}, {Epoch: 4, LSN: 8}}
	complete, interrupted := held[0], held[1]

	for _, s := range []int{complete, interrupted} {
		r := &Replica{state: replica.State{Shard: s}, db: wiring.DB, enabled: &index.Enabled{}}
		parts := slices.Concat(
			partsOf(serializeEntries, r, &replica.Effect{Entries: old}, 1),
			partsOf(serializeWipe, r, &replica.Effect{}, 1),
			partsOf(serializeSnapshotUsers, r, &replica.Effect{Records: records}, 1),
			partsOf(serializeSnapshotWindow, r, &replica.Effect{Entries: earlier}, now),
			partsOf(serializeSnapshotWindow, r, &replica.Effect{Entries: expired}, now-shard.RememberFor),
		)
		if s == complete {
			end := &replica.Effect{LSN: 9, LastEpoch: 4, History: history, Entries: window}
			parts = append(parts, partsOf(serializeSnapshotEnd, r, end, now)...)
		}
		if err := store.WriteBatch(wiring.DB, store.JoinParts(nil, parts)); err != nil {
			t.Fatal(err)
		}
	}
	all, _, err := startup.LoadReplicas(wiring, held, nodetest.BeginWAL(t, wiring))
	if err != nil {
		t.Fatal(err)
	}
	if got := all[complete].History; !slices.Equal(got, history) {
		t.Errorf("complete snapshot: got the history %v, want %v", got, history)
	}
	if got, want := all[complete].Window, slices.Concat(window, earlier); !slices.Equal(got, want) {
		t.Errorf("complete snapshot: got the request ids of %+v, want those of %+v", got, want)
	}

	for name, want := range map[string]struct {
		shard       int
		last, users uint64
	}{
		"complete snapshot":    {shard: complete, last: 9, users: 2},
		"interrupted snapshot": {shard: interrupted},
	} {
		loaded := all[want.shard]
		if loaded.Last != want.last {
			t.Errorf("%s: got LSN %d, want %d", name, loaded.Last, want.last)
		}
		if got := store.Total(loaded.Counts); got != want.users {
			t.Errorf("%s: got a count of %d users, want %d", name, got, want.users)
		}

		var stored uint64
		count := func(_, _ []byte) bool { stored++; return true }
		if err := store.WalkScan(store.OpenScan(wiring.DB, want.shard), []byte{shard.UserPrefix}, []byte(store.EndOfKeys), count); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if stored != want.users {
			t.Errorf("%s: got %d stored users, want %d", name, stored, want.users)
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
			partsOf(serializeStage, r, fx, 1)
		} else {
			parts = partsOf(serializeWipe, r, fx, 1)
		}
		parts = append(parts, partsOf(serializeSnapshotUsers, r, fx, 1)...)
		parts = append(parts, partsOf(serializeSnapshotEnd, r, fx, 1)...)
		if staged {
			partsOf(serializeSwap, r, fx, 1)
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

func TestAnEmptiedReplicaKeepsItsSparseIndexes(t *testing.T) {
	enabled := index.Enable(0, index.Fields{shard.NumIndexes: "attributes.tags", "name"})
	enabled.Sparse = index.Bit(shard.NumIndexes)
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	l := &loop{node: &wiring.Node, wiring: Wire(wiring)}
	r := &Replica{db: wiring.DB, enabled: &enabled}

	serializeWipe(l, r, &replica.Effect{}, nil)
	wiped := r.indexes
	serializeStage(l, r, nil, nil)
	serializeSwap(l, r, &replica.Effect{LSN: 9}, nil)

	for how, got := range map[string]index.State{"wiped": wiped, "swapped": r.indexes} {
		if got.Ready != enabled.Set || got.Sparse != enabled.Sparse {
			t.Errorf("%s: got %+v, want %b ready and %b sparse", how, got, enabled.Set, enabled.Sparse)
		}
	}
}
