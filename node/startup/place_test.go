package startup

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
)

func TestTakePlace(t *testing.T) {
	const join = "db-0=h:1"
	configured := []string{"db-0", "db-1", "db-2"}

	for _, c := range []struct {
		what     string
		identity store.Identity
		join     string
		self     int
		names    []string
		mayFound bool
	}{
		{"a founder", store.Identity{Ring: "db-0,db-1,db-2"}, "", 1, configured, true},
		{"a node that waits to be added", store.Identity{}, join, 1, configured, false},
		{"an added node", store.Identity{Slot: new(5)}, join, 5, configured, false},
		{"an added node with --nodes", store.Identity{Slot: new(0)}, "", 0, configured, false},
		{"a founder with other --nodes", store.Identity{Ring: "a,b,c,db-1", Slot: new(3)}, "", 3,
			[]string{"a", "b", "c", "db-1"}, false},
	} {
		node := &nodetest.Unopened(1).Node
		node.Identity, node.Config.Join = c.identity, c.join

		err := adoptStoredNumber(node)
		names := shard.NamesOf(node.Roster.Load().Slots)
		if err != nil || node.Self != c.self || !slices.Equal(names, c.names) || mayFound(node) != c.mayFound {
			t.Errorf("%s: got number %d among %v, may found: %t, error %v", c.what, node.Self, names, mayFound(node), err)
		}
		if node.Layout.Nodes != len(c.names) || len(node.Founders) != len(c.names) ||
			node.Handshake.Ring != shard.RingHash(c.names) {
			t.Errorf("%s: got layout %+v and handshake %+v, want those of %v", c.what, node.Layout, node.Handshake, c.names)
		}
	}

	node := &nodetest.Unopened(1).Node
	node.Identity, node.Config.Join = store.Identity{Ring: "db-0,db-1,db-2"}, join
	if err := adoptStoredNumber(node); !errors.Is(err, store.ErrOtherSettings) ||
		!strings.Contains(err.Error(), "without --join") {
		t.Errorf("a founder with --join before any change: got %v, want advice to drop the flag", err)
	}
}

func TestClaimSlot(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 1)
	wiring.Config.Name = "db-3"
	wiring.Identity = store.Identity{Format: store.Format, Node: "db-3", Store: uuid.NewString()}
	if err := store.WriteIdentity(wiring.DB, wiring.Identity); err != nil {
		t.Fatal(err)
	}

	for revision, c := range []struct {
		what        string
		slot, saved int // the node's number in the cluster's list of nodes, and in the store afterwards
		want        error
	}{
		{"before any change", 1, shard.NoNode, nil},
		{"added", 3, 3, errNewSlot},
		{"restarted", 3, 3, nil},
		{"cancelled", shard.NoNode, 3, errNewSlot},
		{"added again", 0, 0, errNewSlot},
	} {
		slots := make([]shard.Slot, 4)
		if c.slot != shard.NoNode {
			slots[c.slot] = shard.Slot{Name: "db-3", Status: shard.SlotJoining}
		}
		bus.AdoptRoster(&wiring.Node, shard.Roster{Revision: uint64(revision), Slots: slots})

		err := claimSlot(wiring)
		identity, readErr := store.ReadIdentity(wiring.DB)
		if saved := store.NodeNumber(identity); !errors.Is(err, c.want) || readErr != nil || saved != c.saved {
			t.Errorf("%s: got %v and saved number %d (%v), want %v and %d", c.what, err, saved, readErr, c.want, c.saved)
		}
		wiring.Identity = identity
	}
}
