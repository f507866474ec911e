package admin

import (
	"fmt"
	"strings"
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/replicas"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
)

// A corrupt replica must not report a user as missing, because the user may be in the corrupt part.
func TestGetFromCorruptReplicaReportsCorruption(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 5)
	db := wiring.DB

	id := ""
	wiring.ByShard = make([]*bus.ReplicaLoop, nodetest.Layout.Shards)
	for s, n := -1, 0; s != 5; n++ {
		id = fmt.Sprint("u", n)
		s, _ = shard.ShardOf(nodetest.Layout, id)
	}

	for _, reason := range []string{"", "flipped bit"} {
		state := replica.State{Shard: 5}
		state.Damage.Reason = reason
		wiring.ByShard[5] = bus.NewReplicaLoop()
		share := replicas.Share{Loop: wiring.ByShard[5],
			Replicas: []replicas.Replica{replicas.New(state, db, 1, store.Buckets{}, 0)}}
		go replicas.Run(&wiring.Node, &wiring.Replicas, &wiring.Storage, &wiring.Peers, share)

		want := "no user has the id"
		if reason != "" {
			want = "replica of shard 5 is corrupt: " + reason
		}
		if got := fmt.Sprint(handleGet(wiring, []string{id})); !strings.Contains(got, want) {
			t.Errorf("corruption %q: got %s, want it to contain %q", reason, got, want)
		}
	}
}
