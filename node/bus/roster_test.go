package bus

import (
	"sync"
	"testing"

	"tandem/internal/proc"
	"tandem/node/config"
	"tandem/shard"
	"tandem/shard/views"
)

func newFounder() (*Wiring, *Node, *Membership) {
	members := []proc.Member{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}}
	w := NewWiring(Node{Layout: shard.Layout{Nodes: 3, Shards: 6}, Members: members, Self: 1, Member: 7})
	return w, &w.Node, &w.Membership
}

func TestAdoptRosterKeepsTheLatest(t *testing.T) {
	_, node, m := newFounder()
	roster := func(revision uint64, name string) shard.Roster {
		return shard.Roster{Revision: revision, Slots: []shard.Slot{{Name: name, Status: shard.SlotActive}}}
	}

	AdoptRoster(m, roster(0, "other"))
	if NodeName(node, 0) != "db-0" || len(m.Changed) > 0 || Handshake(node).Roster.Slots != nil {
		t.Error("a roster without a revision was adopted or announced")
	}

	var all sync.WaitGroup
	for revision := range uint64(50) { // nothing reads Changed, and no call may block on it
		all.Go(func() { AdoptRoster(m, roster(revision+1, "new")) })
	}
	all.Wait()
	if got := Handshake(node).Roster.Revision; got != 50 || len(m.Changed) != 1 {
		t.Fatalf("got revision %d and %d signals, want 50 and 1", got, len(m.Changed))
	}

	<-m.Changed
	AdoptRoster(m, roster(50, "same"))
	AdoptRoster(m, roster(49, "older"))
	if NodeName(node, 0) != "new" || NodeName(node, 1) != "" || NodeName(node, -1) != "" || len(m.Changed) > 0 {
		t.Errorf("got %+v, want revision 50 unchanged", node.Roster.Load())
	}
}

func TestAStoredAddressIsWithheldUntilAPeerSendsIt(t *testing.T) {
	_, node, m := newFounder()
	stored := func(m *Membership, roster shard.Roster) { AdoptStored(node, m, roster) }
	for i, step := range []struct {
		adopt         func(*Membership, shard.Roster)
		revision      uint64
		address, want string
	}{
		{stored, 1, "a:1", ""},
		{AdoptRoster, 2, "", ""}, // from another node of a copy
		{stored, 3, "a:1", ""},
		{AdoptRoster, 3, "a:1", "a:1"},
		{AdoptRoster, 4, "", "a:1"},
		{stored, 4, "b:1", "b:1"},
	} {
		slot := shard.Slot{Name: "db-0", Address: step.address, Status: shard.SlotActive}
		step.adopt(m, shard.Roster{Revision: step.revision, Slots: []shard.Slot{slot}})
		if got := Handshake(node).Roster.Slots[0].Address; got != step.want {
			t.Fatalf("step %d: got the address %q, want %q", i, got, step.want)
		}
	}
}

func TestOnlyANodeOfAKnownClusterSharesItsRoster(t *testing.T) {
	_, node, m := newFounder()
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
		theirs := &shard.Greeting{Role: c.role, Recovered: c.recovered,
			Incarnation: [16]byte{c.incarnation}, Roster: shard.Roster{Revision: uint64(i + 1)}}
		if SharesRoster(node, m, theirs) {
			AdoptRoster(m, theirs.Roster)
		}
		if got := node.Roster.Load().Revision; got != c.want {
			t.Errorf("%+v: got revision %d", c, got)
		}
	}
}

func TestDrainedMeansThatThisStoreWasRemoved(t *testing.T) {
	w, node, _ := newFounder()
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
		w.Cluster.State.Store(&c.state)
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
	RecordOrigin(wiring.Cluster.Origin, views.State{})
	select {
	case <-early.Known:
		t.Error("an empty state set the origin")
	default:
	}
	state := views.State{Members: stores, Incarnation: shard.Incarnation(stores, nil)}
	RecordOrigin(wiring.Cluster.Origin, state)
	<-early.Known
	// A known origin is never replaced.
	RecordOrigin(wiring.Cluster.Origin, views.State{Members: []uint64{9<<16 | 1, 9<<16 | 2, 9<<16 | 3}, Incarnation: [16]byte{9}})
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
