package admin

import (
	"reflect"
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/views"
)

// After a replica has rejected a wrong index, RocksDB still shows the index as complete for a while. VERIFY must not
// report it as wrong a second time. The test plays the replica's loop, so that the rejection never reaches RocksDB.
func TestVerifyReportsAWrongIndexOnce(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	wiring.Cluster.State.Store(&views.State{Indexes: shard.IndexBit(shard.EmailIndex)})
	loop := bus.NewReplicaLoop()
	loop.IndexTasks = make(chan bus.IndexTask, 1)
	wiring.ByShard = make([]*bus.ReplicaLoop, nodetest.Layout.Shards)
	wiring.ByShard[0] = loop

	complete := index.Built{Progress: index.Progress{shard.EmailIndex: index.Complete}}
	unindexed := []shard.Entry{{Result: shard.Created, ID: nodetest.IDs(0, 1)[0], Email: "e", Epoch: 1, LSN: 1}}
	part := store.EntriesPart(nodetest.EmptyCopy(wiring.DB, 0), unindexed, false, 0)
	part = store.WithProgress(part, store.FamilyID(wiring.DB, 0), &complete)
	if err := store.WriteBatch(wiring.DB, store.JoinParts(nil, []store.Part{part})); err != nil {
		t.Fatal(err)
	}

	verify := func(state index.State) any {
		go func() { (<-loop.Scans).Opened <- bus.ShardScan{Scan: store.OpenScan(wiring.DB, 0), Indexes: state} }()
		return handleVerify(wiring, []string{"0"})
	}
	none, email := []string{}, []string{"email"}

	state := index.Load(complete)
	want := verifyResponse{Correct: none, Building: none, Wrong: email}
	if got := verify(state); !reflect.DeepEqual(got, want) || len(loop.IndexTasks) != 1 {
		t.Fatalf("got %+v and %d tasks, want %+v and a rejection", got, len(loop.IndexTasks), want)
	}

	rejection := <-loop.IndexTasks
	state = index.Finish(state, &rejection.Task)
	want = verifyResponse{Correct: none, Building: email, Wrong: none, Faults: 1}
	if got := verify(state); !reflect.DeepEqual(got, want) || len(loop.IndexTasks) != 0 {
		t.Errorf("after the rejection: got %+v and %d tasks, want %+v and none", got, len(loop.IndexTasks), want)
	}
}
