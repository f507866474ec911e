package replicas

import (
	"sync"
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/wire"
)

// Rule R57, for replicas in different loops whose snapshots begin at the same time.
func TestANodeStagesOneSnapshotAtATime(t *testing.T) {
	const shards = 4
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	w.Cluster.State.Store(&views.State{Version: wire.Least})
	leader := &bus.Conn{Codec: wire.NewCodec(), Out: make(chan bus.Responses, 1<<10)}

	loops := &bus.Replicas{Loops: make([]*bus.ReplicaLoop, shards)}
	loops.ByShard = loops.Loops
	for s := range shards {
		state := replica.New(replica.Config{Shard: s, Peer: "db-1", LSN: 7}, 1)
		state.Known, state.View = true, shard.View{Epoch: 2, Leader: 1}
		state.Backing.Upstream = leader
		loops.Loops[s] = bus.NewReplicaLoop()
		r := New(state, w.DB, store.Meta{}, index.Built{})
		go Run(&w.Node, loops, Wire(w), Share{loops.Loops[s], []Replica{r}})
	}
	go RunSnapshotStarts(loops, w.SnapshotStarts)

	begin := func(room int64, all ...int) (staged []int) {
		var senders sync.WaitGroup
		for _, s := range all {
			e := &replica.Event{Kind: replica.SnapshotBegun, Shard: s, Epoch: 2, Caller: leader,
				Snapshot: &replica.SnapshotPart{Room: room}}
			senders.Go(func() { bus.StartSnapshot(&w.Storage, e) })
		}
		senders.Wait()

		// One from an unknown sender is ignored, but only after the others were handled.
		bus.StartSnapshot(&w.Storage, &replica.Event{Kind: replica.SnapshotBegun, Snapshot: &replica.SnapshotPart{}})
		for _, info := range bus.InspectReplicas(loops) {
			if info.State.Backing.Receiving == replica.StagedSnapshot {
				staged = append(staged, info.State.Shard)
			}
		}
		return staged
	}

	for range 50 {
		staged := begin(1, 0, 1, 2, 3)
		if len(staged) != 1 {
			t.Fatalf("shards %v are staged, want one", staged)
		}
		if again := begin(1, staged[0]); len(again) != 1 {
			t.Fatalf("shard %d cannot start over", staged[0])
		}
		if left := begin(-1, staged[0]); left != nil {
			t.Fatalf("shards %v are staged without room", left)
		}
	}
}
