package shard

import (
	"slices"
	"testing"
)

func TestACopyInheritsNoAddress(t *testing.T) {
	at := func(name, address string) Slot { return Slot{name, address, SlotActive} }
	roster := Roster{Revision: 4, Slots: []Slot{at("a", "old:1"), at("b", "old:2"), {}, at("added", "old:3")}}
	elsewhere := []Slot{at("b", "new:2"), at("a", "new:1"), at("drained", "new:3"), at("joiner", "")}

	if Agrees(roster, elsewhere) || !Agrees(roster, append(elsewhere, at("added", "old:3"))) {
		t.Error("want agreement exactly if one address is the same")
	}

	want := []Slot{at("a", "new:1"), at("b", "new:2"), {}, at("added", "")}
	if got := Disinherit(roster, 5, elsewhere); !slices.Equal(got.Slots, want) {
		t.Errorf("got %v, want %v", got.Slots, want)
	}
	if HasAddresses(Disinherit(roster, 5, nil)) || !HasAddresses(Disinherit(roster, 4, nil)) {
		t.Error("want addresses exactly from the first own revision on")
	}
}
