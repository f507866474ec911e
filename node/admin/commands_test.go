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
	"tandem/shard/index"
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
			Replicas: []replicas.Replica{replicas.New(state, db, store.Meta{}, index.Built{})}}
		go replicas.Run(&wiring.Node, &wiring.Replicas, replicas.Wire(wiring), share)

		want := "no user has the id"
		if reason != "" {
			want = "replica of shard 5 is corrupt: " + reason
		}
		if got := fmt.Sprint(handleGet(wiring, []string{id})); !strings.Contains(got, want) {
			t.Errorf("corruption %q: got %s, want it to contain %q", reason, got, want)
		}
	}
}

// A node that no longer has a role in a shard must not report a user as missing, even if its published cluster state is
// outdated and still gives it a role.
func TestGetWithoutARoleReportsNoMissingUser(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
	id := nodetest.IDs(0, 1)[0]

	state := replica.State{Known: true, View: shard.View{Epoch: 2, Leader: 1, Backup: 3}}
	wiring.ByShard[0] = bus.NewReplicaLoop()
	share := replicas.Share{Loop: wiring.ByShard[0],
		Replicas: []replicas.Replica{replicas.New(state, wiring.DB, store.Meta{}, index.Built{})}}
	go replicas.Run(&wiring.Node, &wiring.Replicas, replicas.Wire(wiring), share)

	if got := fmt.Sprint(handleGet(wiring, []string{id})); !strings.Contains(got, movedAway) {
		t.Errorf("after a cutover: got %s, want %q", got, movedAway)
	}

	// A new node that reuses the number of an original node learns the list of nodes before it learns the views. It
	// must not assume that it holds the original node's shards.
	bus.AdoptRoster(&wiring.Membership, shard.Roster{Revision: 5})
	if got := fmt.Sprint(handleGet(wiring, []string{id})); !strings.Contains(got, "holds no replica of shard 0") {
		t.Errorf("before the first cluster state: got %s, want no replica", got)
	}
}
