package healing

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/shard"
	"tandem/shard/views"
)

const minute = 60e9

// withDeadNode returns a cluster in which node 1 is out of sync, and a survey with plenty of room.
func withDeadNode(nodes int) (*views.State, Survey) {
	l := shard.Layout{Nodes: nodes, Shards: 24}
	survey := Survey{Shards: make([]shard.Transfer, l.Shards), Room: map[int]int64{}}
	var slots []shard.Slot
	for node := range nodes {
		slots = append(slots, shard.Slot{Name: fmt.Sprint("db-", node), Status: shard.SlotActive})
		survey.Room[node] = 1 << 40
	}

	state := &views.State{Version: shard.HealingSince, Topology: shard.FoundingTopology(l, slots)}
	for s := range l.Shards {
		v := shard.InitialView(l, s)
		if other := shard.PeerIn(v, 1); other != shard.NoNode {
			v = shard.View{Epoch: 2, Leader: other, Backup: 1, Witness: shard.Witness{Node: 2 - other, Named: 2}}
		}
		state.Views = append(state.Views, v)
	}

	return state, survey
}

func TestWhenHealingBegins(t *testing.T) {
	for name, c := range map[string]struct {
		after, silent int64
		alone         bool
		pressed       []int
		heals         bool
	}{
		"just before the limit":          {30 * minute, 29 * minute, false, nil, false},
		"at the limit":                   {30 * minute, 30 * minute, false, nil, true},
		"a minute on one disk":           {30 * minute, minute, true, nil, false},
		"two minutes on one disk":        {30 * minute, 2 * minute, true, nil, true},
		"its witness is nearly full":     {30 * minute, 5e9, false, []int{0}, true},
		"a restart beside that witness":  {30 * minute, 2e9, false, []int{0}, false},
		"another witness is nearly full": {30 * minute, minute, false, []int{2}, false},
		"healing is off":                 {shard.Forever, 9999 * minute, true, []int{0}, false},
	} {
		state, _ := withDeadNode(3)
		if c.alone {
			state.Views[0].Witness = shard.Witness{}
		}
		w := Observe(Watch{}, []bool{true, false, true}, 20*minute)
		w = Observe(w, []bool{true, true, true}, 1)
		w = Observe(w, nil, 60*minute)
		w = Observe(w, []bool{true, false, true}, c.silent)

		if got := Wanted(state, &w, TimingOf(c.after), c.pressed); slices.Equal(got.Without, []int{1}) != c.heals {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestANodeGetsItsShareAfterTenMinutes(t *testing.T) {
	state, survey := withDeadNode(3)
	placed := state.Topology.Targets
	state.Topology = shard.Healed(state.Topology, []int{0, 2}, state.Views)

	var w Watch
	for back := 1; back <= 10; back++ {
		w = Observe(w, []bool{true, true, true}, minute)
		next, _ := Plan(state, Wanted(state, &w, TimingOf(30*minute), nil), survey)
		if restored := next != nil && slices.Equal(next.Targets, placed); restored != (back == 10) {
			t.Errorf("after %d minutes: got %+v", back, next)
		}
	}
}

func TestWhyHealingWaits(t *testing.T) {
	for want, change := range map[string]func(*views.State, Survey){
		"":                  func(s *views.State, _ Survey) { s.Topology.Zones = shard.Zones{"a", "b", "c", "b"} },
		"in the zone a":     func(s *views.State, _ Survey) { s.Topology.Zones = shard.Zones{"a", "b", "a", "c"} },
		"not active":        func(s *views.State, _ Survey) { s.Version = shard.RecoverySince },
		"another operation": func(s *views.State, _ Survey) { s.Topology.Operation.Kind = shard.AddNode },
		"db-2 needs":        func(_ *views.State, s Survey) { s.Room[2] = 1 << 20 },
		"does not respond":  func(_ *views.State, s Survey) { delete(s.Room, 2) },
		"replicas differ":   func(_ *views.State, s Survey) { s.Shards[0].Differs = "by a user" },
	} {
		state, survey := withDeadNode(4)
		change(state, survey)
		if next, got := Plan(state, Wish{Without: []int{1}}, survey); (next != nil) != (want == "") || !strings.Contains(got, want) {
			t.Errorf("got %+v and the reason %q, want %q", next, got, want)
		}
	}
}

func TestADrainKeepsWhatAHealingHasMoved(t *testing.T) {
	for nodes := 4; nodes <= 12; nodes++ {
		state, survey := withDeadNode(nodes)
		healed, _ := Plan(state, Wish{Without: []int{1}}, survey)
		drained, err := shard.Begin(*healed, shard.Intent{Kind: shard.DrainNode, Leaving: "db-1"}, state.Views,
			make([]bool, nodes), state.Version)
		if err != nil || drained.Operation.Healing || !slices.Equal(drained.Targets, healed.Targets) {
			t.Errorf("%d nodes: got %+v, %v after %+v", nodes, drained, err, healed)
		}
	}
}
