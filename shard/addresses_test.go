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

// Rule R125.
func TestOnlyTheProcessAtANodesAddressTakesPart(t *testing.T) {
	const store, other = 1<<40 + 1, 2<<40 + 1
	running := Resident{Member: store, Nonce: 7, Address: "db-0:7400", Connected: true}
	away := Resident{Member: store, Nonce: 7}

	for name, c := range map[string]struct {
		resident         Resident
		caller           Greeting
		takesPart, clone bool
	}{
		"the resident":                     {running, Greeting{Member: store, Nonce: 7}, true, false},
		"the resident, over a broken link": {away, Greeting{Member: store, Nonce: 7}, true, false},
		"its clone":                        {running, Greeting{Member: store, Nonce: 8}, false, true},
		"its clone, while it restarts":     {away, Greeting{Member: store, Nonce: 8}, false, false},
		"another store elsewhere":          {running, Greeting{Member: other, Nonce: 8}, false, false},
		"nobody was reached":               {Resident{}, Greeting{}, false, false},
	} {
		takesPart, why := IsResident(&c.resident, c.caller.Member, c.caller.Nonce), WhyClone(&c.resident, &c.caller, "10.0.0.9")
		if takesPart != c.takesPart || (why != "") != c.clone {
			t.Errorf("%s: takes part: %t; rejection: %q", name, takesPart, why)
		}
	}
}

// Rule R125. Clones form a majority of their own, in which an operator can give a node the clone's address.
func TestOnlyALostNodeTakesAnyCallersRoster(t *testing.T) {
	const store = 1<<40 + 1
	caller := Greeting{Member: store, Nonce: 8}

	for name, c := range map[string]struct {
		resident    Resident
		lost, takes bool
	}{
		"the caller is the resident":            {Resident{Member: store, Nonce: 8}, false, true},
		"its original restarts":                 {Resident{Member: store, Nonce: 7}, false, false},
		"its original is away with the others":  {Resident{Member: store, Nonce: 7}, true, false},
		"this node has only just started":       {Resident{}, false, false},
		"all of this node's addresses are gone": {Resident{}, true, true},
	} {
		if got := TakesRosterFrom(&c.resident, &caller, c.lost); got != c.takes {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
