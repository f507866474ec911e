package shard

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// zoned returns a new cluster with a node for each letter, which is its zone. A dash stands for none.
func zoned(letters string) (Topology, []View) {
	l := Layout{Nodes: len(letters), Shards: 2*len(letters) + 3}
	t := FoundingTopology(l, nil)
	for node, zone := range strings.Split(letters, "") {
		t.Slots = append(t.Slots, Slot{Name: fmt.Sprint(node), Status: SlotActive})
		t.Zones = append(t.Zones, strings.Trim(zone, "-"))
	}

	views := make([]View, l.Shards)
	for s := range views {
		views[s] = InitialView(l, s)
	}

	return t, views
}

func TestReorderingKeepsTheBoundAndSurvivesEachZone(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		letters, zones := "", 3+rng.IntN(2)
		for range MinNodes + rng.IntN(MaxGrownNodes-2) {
			letters += string(rune('a' + rng.IntN(zones)))
		}
		topology, views := zoned(letters)
		check := func(dead string) {
			var down []bool
			for _, zone := range topology.Zones {
				down = append(down, zone == dead)
			}
			cover, err := Cover(Layout{}, views, down, nil, 0)
			if slices.Sort(cover); err != nil || len(slices.Compact(cover)) > len(letters)/2+1 {
				t.Fatalf("%s without zone %q: the views %v exceed the bound, or: %v", letters, dead, views, err)
			}
		}

		begun, _ := BeginRebalance(topology)
		final := Outcome(begun)
		for _, m := range append(Moves(&begun, views), final.Later...) {
			views[m.Shard].Leader, views[m.Shard].Backup = PeerIn(views[m.Shard], m.From), m.To
			check("")
		}
		for s, pair := range final.Targets {
			follows := final.Ring[(slices.Index(final.Ring, pair[0])+1)%len(letters)] == pair[1]
			if !follows || PeerIn(views[s], pair[0]) != pair[1] {
				t.Fatalf("%s: shard %d has the view %v and the target %v in %v", letters, s, views[s], pair, final.Ring)
			}
		}

		risks := JudgeZones(&final.Topology, final.Targets)
		if !slices.ContainsFunc(risks, func(r ZoneRisk) bool { return !r.Majority }) {
			for _, r := range risks {
				check(r.Name)
			}
		}
	}
}

func TestJudgeZones(t *testing.T) {
	for letters, want := range map[string]string{"---": "", "abc": "abc", "abab": "", "abac": "bc", "aabcbc": "bc",
		"abca-": ""} {
		topology, _ := zoned(letters)
		got := ""
		for _, r := range JudgeZones(&topology, topology.Targets) {
			if r.Survives {
				got += r.Name
			}
		}
		if _, err := BeginRebalance(topology); got != want || (err != nil) != strings.Contains(letters, "-") {
			t.Errorf("%s survives %q, want %q; a rebalancing gives %v", letters, got, want, err)
		}
	}
}

func TestANewNodeGoesBetweenOtherZones(t *testing.T) {
	topology, _ := zoned("abcabc")
	for _, zone := range []string{"a", "b", "c"} {
		planned := Plan(topology, Intent{Kind: AddNode, Name: "new", Zone: zone})
		if risks := JudgeZones(&planned, planned.Targets); !risks[zone[0]-'a'].Survives {
			t.Errorf("a node in %s gives the ring %v", zone, planned.Ring)
		}
	}
}

func TestAReorderingCanBeCancelled(t *testing.T) {
	topology, views := zoned("aabbcc")
	begun, _ := BeginRebalance(topology)
	undone, err := Undo(begun, views, make([]uint64, 6))
	if final := Outcome(undone); err != nil || !slices.Equal(final.Ring, topology.Ring) || Reflects(&begun, &undone) {
		t.Errorf("got the ring %v and %v, want %v", final.Ring, err, topology.Ring)
	}
}
