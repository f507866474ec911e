package shard

import (
	"slices"
	"testing"
)

// replacing returns a cluster in which d is replacing b, and already backs up shard 0.
func replacing() (Topology, []View) {
	slots := []Slot{{"a", "a:1", SlotActive}, {"b", "b:1", SlotActive}, {"c", "c:1", SlotActive}}
	t := FoundingTopology(Layout{Nodes: 3, Shards: 3}, slots)

	return Plan(t, Intent{Kind: ReplaceNode, Leaving: "b", Name: "d", Address: "d:1"}),
		[]View{{Leader: 0, Backup: 3}, {Leader: 2, Backup: 1}, {Leader: 2, Backup: 0, InSync: true}}
}

func TestWhichIntentsSupersede(t *testing.T) {
	running, _ := replacing()
	for _, c := range []struct {
		kind           OperationKind
		leaving        string
		joinerUp, want bool
	}{
		{ReplaceNode, "d", true, true},
		{ReplaceNode, "b", false, true},
		{ReplaceNode, "b", true, false},
		{ReplaceNode, "a", false, false},
		{ReplaceNode, "x", false, false},
		{DrainNode, "d", false, false},
	} {
		in := Redirect(&running, Intent{Kind: c.kind, Leaving: c.leaving, Name: "e", Address: "d:1"}, []bool{3: c.joinerUp})
		if err := checkIntent(&running, in); (err == nil) != c.want || c.want && in.Leaving != "d" {
			t.Errorf("%+v: got %+v, %v", c, in, err)
		}
	}
}

func TestSupersede(t *testing.T) {
	running, views := replacing()
	members := []uint64{1, 2, 3, 4, 5}
	in := Intent{Kind: ReplaceNode, Leaving: "d", Name: "e", Address: "e:1"}

	next := Plan(running, in)
	if want := []Move{{0, 3, 4}, {1, 1, 4}}; !slices.Equal(Moves(&next, views), want) {
		t.Fatalf("got %+v, want the moves %v", next, want)
	}
	if got := NamesOf(Finish(next).Slots); !slices.Equal(got, []string{"a", "c", "e"}) {
		t.Errorf("got the nodes %v in the end, want a, c and e", got)
	}

	undone, err := Undo(next, views, members)
	if got := NamesOf(Finish(undone).Slots); err != nil || !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("got the nodes %v and %v after a cancellation, want a, b and c", got, err)
	}
}

func TestRotatedAddressesCanBeCorrected(t *testing.T) {
	topology, want := founded(3, 6), []string{"host:1", "host:2", "host:0"}
	for node, address := range want {
		var err error
		topology, err = TakeAddress(topology, topology.Slots[node].Name, address)
		checkRefusal(t, err, "")
	}

	for node, slot := range topology.Slots {
		if slot.Address != want[node] {
			t.Errorf("%s is at %s, want %s", slot.Name, slot.Address, want[node])
		}
	}
}
