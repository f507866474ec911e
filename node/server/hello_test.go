package server

import (
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/peer"
)

func TestAHelloFromAcrossARecovery(t *testing.T) {
	for name, c := range map[string]struct {
		role             string
		recovered        uint64
		accepted, leaves bool
	}{
		"an earlier node":    {role: shard.RoleNode},
		"a recovered node":   {role: shard.RoleNode, recovered: 5, accepted: true},
		"a later node":       {role: shard.RoleNode, recovered: 9, leaves: true},
		"an earlier gateway": {role: shard.RoleGateway, accepted: true},
		"a later client":     {role: shard.RoleClient, recovered: 9},
	} {
		w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
		w.Cluster.Origin.Store(&bus.Origin{Incarnation: [16]byte{1}, Recovered: 5})

		theirs := bus.Handshake(&w.Node)
		theirs.Role = c.role
		theirs.Name = "added"
		theirs.Recovered = c.recovered
		theirs.Roster = shard.Roster{Revision: 3, Slots: []shard.Slot{{Name: "added", Status: shard.SlotActive}}}

		rejection := checkHello(w, peer.Introduce(wire.Hello, 1, theirs))
		if accepted := rejection == nil; accepted != c.accepted {
			t.Errorf("%s: accepted: got %v, want %v", name, accepted, c.accepted)
		}
		if leaves := len(w.Fatal) > 0; leaves != c.leaves {
			t.Errorf("%s: this node is left out: got %v, want %v", name, leaves, c.leaves)
		}
		if adopted := w.Roster.Load().Revision > 0; adopted != (c.recovered == 5) {
			t.Errorf("%s: its roster was adopted: %v", name, adopted)
		}
	}
}
