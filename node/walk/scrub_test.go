package walk

import (
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
)

// A scan can show an index as complete although the replica has already rejected it as wrong. The scrub must not reject
// it again.
func TestScrubRejectsAWrongIndexOnce(t *testing.T) {
	for _, slot := range []shard.Index{shard.EmailIndex, index.Slots - 1} {
		rejectsOnce(t, slot)
	}
}

func rejectsOnce(t *testing.T, slot shard.Index) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	wiring.Config.ScrubMB = 1

	complete := index.Built{Fields: index.Fields{index.Slots - 1: "name"}}
	complete.Progress[slot] = index.Complete
	unindexed := []shard.Entry{{Result: shard.Created, ID: nodetest.IDs(0, 1)[0], Email: "e", Epoch: 1, LSN: 1}}
	part := store.EntriesPart(nodetest.EmptyCopy(wiring.DB, 0), unindexed, false, 0)
	part = store.WithProgress(part, store.FamilyID(wiring.DB, 0), &complete)
	if err := store.WriteBatch(wiring.DB, store.JoinParts(nil, []store.Part{part})); err != nil {
		t.Fatal(err)
	}

	ready := index.Load(complete)
	for state, want := range map[index.State]int{ready: 1, index.Invalidate(ready, slot): 0} {
		loop := bus.NewReplicaLoop()
		loop.IndexTasks = make(chan bus.IndexTask, 1)
		handles := bus.Replicas{ByShard: []*bus.ReplicaLoop{loop}}

		DigestShard(&wiring.Node, &handles, bus.ReadOnly(wiring.CPU), 0, store.OpenScan(wiring.DB, 0), state, replica.Effect{})
		if got := len(loop.IndexTasks); got != want {
			t.Errorf("%+v: got %d rejections, want %d", state, got, want)
		}
	}
}
