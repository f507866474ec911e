package server

import (
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/views"
	"tandem/wire"
)

// A gateway does not try the other replica after the error NoIndex. A node whose cluster state may be outdated must
// therefore respond with another error.
func TestOnlyAServingReplicaJudgesTheIndex(t *testing.T) {
	email := shard.IndexBit(shard.EmailIndex)

	for _, c := range []struct {
		refusal        shard.Refusal
		enabled, ready shard.IndexSet
		want           wire.Code
	}{
		{shard.Unavailable, 0, 0, wire.Unavailable},
		{0, 0, email, wire.NoIndex},
		{0, email, 0, wire.Backfilling},
		{0, email, email, 0},
	} {
		w := nodetest.Unopened(0)
		node := &w.Node
		w.Cluster.State.Store(&views.State{Indexes: c.enabled})
		confirmed := make(chan shard.Reply, 1)
		confirmed <- shard.Reply{Refusal: c.refusal}

		scanned := &bus.ShardScan{Indexes: index.State{Ready: index.Set(c.ready)}}
		got := confirmIndexed(node, 1, 0, scanned, &shard.Filter{Fields: shard.HasEmail, Email: "a"}, confirmed)
		if (got == nil) != (c.want == 0) || got != nil && got.Code != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestANewClusterDoesNotDenyItsFirstIndexes(t *testing.T) {
	for _, c := range []struct {
		indexes  string
		revision uint64 // 2 after a drop
		want     wire.Code
	}{
		{"email", 0, wire.Backfilling}, {"email:unique", 0, wire.Backfilling},
		{"email", 2, wire.NoIndex}, {"email:unique", 2, wire.NoIndex}, {"group", 0, wire.NoIndex},
	} {
		w := nodetest.Unopened(0)
		node := &w.Node
		node.FirstIndexes, node.FirstUnique, _ = shard.ParseIndexList(c.indexes)
		w.Cluster.State.Store(&views.State{IndexRevision: c.revision, Constraints: shard.Constraints{Revision: c.revision},
			Starts: []views.Start{node.Start}})
		confirmed := make(chan shard.Reply, 1)
		confirmed <- shard.Reply{}

		got := confirmIndexed(node, 1, 0, &bus.ShardScan{}, &shard.Filter{Fields: shard.HasEmail, Email: "a"}, confirmed)
		if got.Code != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
