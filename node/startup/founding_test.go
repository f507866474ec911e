package startup

import (
	"slices"
	"testing"

	"github.com/google/uuid"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire"
)

// The founder restarts before Raft has committed anything, and with another --indexes.
func TestARestartResumesTheFounding(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
	wiring.Member = shard.MemberID(0, uuid.New())
	wiring.Config.Indexes = "group,email:unique"
	wiring.Config.Found = true

	heard := make(chan peerHandshake, 2)
	for _, node := range []int{1, 2} {
		heard <- peerHandshake{node, shard.Greeting{Member: shard.MemberID(node, uuid.New()), Most: wire.Most}}
	}
	saved, log, err := awaitBootstrap(wiring, nodetest.BeginWAL(t, wiring), true, heard)
	if err != nil {
		t.Fatal(err)
	}

	wiring.Config.Indexes = "email"
	wiring.Start, _, _ = store.RecordStart(wiring.DB, 1)
	summary := walSummary{recent: make([][]shard.Entry, nodetest.Layout.Shards)}
	loaded, err := Load(wiring, Recovered{log: log, summary: summary, raft: saved})
	if err != nil {
		t.Fatal(err)
	}

	node, service := &loaded.Wiring.Node, loaded.Wiring.Views.Initial
	if !slices.Equal(service.FirstIndexes, []string{"group"}) || !slices.Equal(node.FirstUnique, []string{"email"}) {
		t.Errorf("got indexes %v and constraints %v; want those of the first start", service.FirstIndexes, node.FirstUnique)
	}

	if node.FirstIndexes != shard.IndexBit(shard.GroupIndex) {
		t.Error("the node would deny the indexes that the cluster is about to get")
	}
	if bus.IsFounding(node, &service.State) {
		t.Error("the node acts on a state that may be outdated")
	}
	service.State.Starts[0] = node.Start
	if !bus.IsFounding(node, &service.State) {
		t.Error("the node would accept writes before the constraint exists")
	}
}
