package server

import (
	"net"
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire"
	"tandem/wire/peer"
)

func TestAHelloFromAcrossARecovery(t *testing.T) {
	for name, c := range map[string]struct {
		role      string
		recovered uint64
		accepted  bool
	}{
		"an earlier node":    {role: shard.RoleNode},
		"a recovered node":   {role: shard.RoleNode, recovered: 5, accepted: true},
		"a later node":       {role: shard.RoleNode, recovered: 9},
		"an earlier gateway": {role: shard.RoleGateway, accepted: true},
		"a later client":     {role: shard.RoleClient, recovered: 9},
	} {
		w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
		w.Cluster.Origin.Store(&bus.Origin{Incarnation: [16]byte{1}, Recovered: 5})
		w.Bootstrap.Store(&views.Bootstrap{Reason: "it waits"}) // so it accepts any caller's roster

		theirs := bus.Handshake(&w.Node)
		theirs.Role = c.role
		theirs.Name = "added"
		theirs.Recovered = c.recovered
		theirs.Roster = shard.Roster{Revision: 3, Slots: []shard.Slot{{Name: "added", Status: shard.SlotActive}}}

		rejection := checkHello(w, peer.Introduce(wire.Hello, 1, theirs), &net.TCPAddr{})
		if accepted := rejection == nil; accepted != c.accepted {
			t.Errorf("%s: accepted: got %v, want %v", name, accepted, c.accepted)
		}
		if len(w.Fatal) > 0 {
			t.Errorf("%s: a mere call has left this node out", name)
		}
		if adopted := w.Roster.Load().Revision > 0; adopted != (c.recovered == 5) {
			t.Errorf("%s: its roster was adopted: %v", name, adopted)
		}
	}
}

// Rule R125. The caller is turned away, so that it repeats the handshake until this node needs its roster or has it.
func TestAStartingNodeTakesNoRosterFromACaller(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
	w.Cluster.Origin.Store(&bus.Origin{Incarnation: [16]byte{1}})

	clone := bus.Handshake(&w.Node)
	clone.Name = "db-1"
	clone.Roster = shard.Roster{Revision: 1, Slots: []shard.Slot{{Name: "db-1", Address: "clone:7400", Status: shard.SlotActive}}}

	rejection := checkHello(w, peer.Introduce(wire.Hello, 1, clone), &net.TCPAddr{})
	if rejection == nil || rejection.Code != wire.Unavailable || w.Roster.Load().Revision > 0 {
		t.Errorf("got the response %+v and the roster %+v, want a refusal and no change", rejection, w.Roster.Load())
	}
}
