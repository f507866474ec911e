package bus

import (
	"sync"
	"testing"

	"tandem/internal/capability"
	"tandem/internal/proc"
	"tandem/node/config"
	"tandem/shard"
	"tandem/shard/views"
)

func newFounder() *Node {
	members := []proc.Member{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}}
	return &NewWiring(Node{Layout: shard.Layout{Nodes: 3, Shards: 6}, Members: members, Self: 1, Member: 7}).Node
}

func TestAdoptRosterKeepsTheLatest(t *testing.T) {
	node := newFounder()
	roster := func(revision uint64, name string) shard.Roster {
		return shard.Roster{Revision: revision, Slots: []shard.Slot{{Name: name, Status: shard.SlotActive}}}
	}

	AdoptRoster(node, roster(0, "other"))
	if NodeName(node, 0) != "db-0" || len(node.RosterChanged) > 0 || Handshake(node).Roster.Slots != nil {
		t.Error("a roster without a revision was adopted or announced")
	}

	var all sync.WaitGroup
	for revision := range uint64(50) { // nothing reads RosterChanged, and no call may block on it
		all.Go(func() { AdoptRoster(node, roster(revision+1, "new")) })
	}
	all.Wait()
	if got := Handshake(node).Roster.Revision; got != 50 || len(node.RosterChanged) != 1 {
		t.Fatalf("got revision %d and %d signals, want 50 and 1", got, len(node.RosterChanged))
	}

	<-node.RosterChanged
	AdoptRoster(node, roster(50, "same"))
	AdoptRoster(node, roster(49, "older"))
	if NodeName(node, 0) != "new" || NodeName(node, 1) != "" || NodeName(node, -1) != "" || len(node.RosterChanged) > 0 {
		t.Errorf("got %+v, want revision 50 unchanged", node.Roster.Load())
	}
}

func TestAStoredAddressIsWithheldUntilAPeerSendsIt(t *testing.T) {
	node := newFounder()
	for i, step := range []struct {
		adopt         func(*Node, shard.Roster)
		revision      uint64
		address, want string
	}{
		{AdoptStored, 1, "a:1", ""},
		{AdoptRoster, 2, "", ""}, // from another node of a copy
		{AdoptStored, 3, "a:1", ""},
		{AdoptRoster, 3, "a:1", "a:1"},
		{AdoptRoster, 4, "", "a:1"},
		{AdoptStored, 4, "b:1", "b:1"},
	} {
		slot := shard.Slot{Name: "db-0", Address: step.address, Status: shard.SlotActive}
		step.adopt(node, shard.Roster{Revision: step.revision, Slots: []shard.Slot{slot}})
		if got := Handshake(node).Roster.Slots[0].Address; got != step.want {
			t.Fatalf("step %d: got the address %q, want %q", i, got, step.want)
		}
	}
}

func TestOnlyANodeOfAKnownClusterSharesItsRoster(t *testing.T) {
	node := newFounder()
	for i, c := range []struct {
		role            string
		incarnation     byte
		recovered, want uint64
	}{
		{shard.RoleNode, 0, 0, 0},
		{shard.RoleGateway, 1, 0, 0},
		{shard.RoleNode, 1, 5, 3},
		{shard.RoleNode, 1, 0, 3}, // it predates the previous peer
	} {
		theirs := &shard.Greeting{Most: capability.RecoveryGreeting, Role: c.role, Recovered: c.recovered,
			Incarnation: [16]byte{c.incarnation}, Roster: shard.Roster{Revision: uint64(i + 1)}}
		if SharesRoster(node, theirs) {
			AdoptRoster(node, theirs.Roster)
		}
		if got := node.Roster.Load().Revision; got != c.want {
			t.Errorf("%+v: got revision %d", c, got)
		}
	}
}

func TestDrainedMeansThatThisStoreWasRemoved(t *testing.T) {
	node := newFounder()
	for _, c := range []struct {
		what  string
		state views.State
		want  bool
	}{
		{"no state", views.State{}, false},
		{"a member", views.State{Members: []uint64{1, 7, 3}}, false},
		{"joining in a drained node's slot", views.State{Members: []uint64{1, 0, 3}, Replaced: []uint64{2}}, false},
		{"replaced by another store", views.State{Members: []uint64{1, 2, 3}, Replaced: []uint64{7}}, false},
		{"removed", views.State{Members: []uint64{1, 0, 3}, Replaced: []uint64{7}}, true},
	} {
		node.State.Store(&c.state)
		if got := Drained(node); got != c.want {
			t.Errorf("%s: got %t, want %t", c.what, got, c.want)
		}
	}
}

// Once a node learns which cluster it belongs to, Origin.Known is closed and its handshakes name that cluster.
func TestHandshakeGainsOrigin(t *testing.T) {
	members := []proc.Member{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}}
	wiring := NewWiring(Node{Config: config.Config{Name: "db-0"}, Layout: shard.Layout{Nodes: 3, Shards: 24},
		Members: members})
	before, early := Handshake(&wiring.Node), wiring.Origin.Load()
	stores := []uint64{1<<16 | 1, 1<<16 | 2, 1<<16 | 3}
	RecordOrigin(wiring.Origin, views.State{})
	select {
	case <-early.Known:
		t.Error("an empty state set the origin")
	default:
	}
	state := views.State{Members: stores, Incarnation: shard.Incarnation(stores, nil)}
	RecordOrigin(wiring.Origin, state)
	<-early.Known
	// A known origin is never replaced.
	RecordOrigin(wiring.Origin, views.State{Members: []uint64{9<<16 | 1, 9<<16 | 2, 9<<16 | 3}, Incarnation: [16]byte{9}})
	after := Handshake(&wiring.Node)
	if before.Incarnation != [16]byte{} || after.Incarnation != state.Incarnation || len(after.Founders) != 3 {
		t.Errorf("got incarnation %v before and %v after; want zero before and the cluster's after", before.Incarnation, after.Incarnation)
	}
	// A handshake without an origin is compatible with one that has an origin. The only mismatch is the name, because
	// both handshakes come from this node.
	if in, text := shard.Fits(before, after, ""); in != shard.OtherName {
		t.Errorf("got mismatch %q (%s), want %q", in, text, shard.OtherName)
	}
}
