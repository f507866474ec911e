package healing

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/internal/slow"
	"tandem/shard"
	"tandem/shard/space"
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

	state := &views.State{Version: shard.NewestVersion, Topology: shard.FoundingTopology(l, slots)}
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
		"healing is off":                 {space.Forever, 9999 * minute, true, []int{0}, false},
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
		"another operation": func(s *views.State, _ Survey) { s.Topology.Operation.Kind = shard.AddNode },
		"db-0 needs":        func(_ *views.State, s Survey) { s.Room[0], s.Room[2], s.Room[3] = 1<<20, 0, 0 },
		"does not respond":  func(_ *views.State, s Survey) { clear(s.Room) },
	} {
		state, survey := withDeadNode(4)
		change(state, survey)
		if next, got := Plan(state, Wish{Without: []int{1}}, survey); (next != nil) != (want == "") || !strings.Contains(got, want) {
			t.Errorf("got %+v and the reason %q, want %q", next, got, want)
		}
	}
}

func TestShardsGoWhereThereIsRoom(t *testing.T) {
	for nodes, wantLeft := range map[int]int{3: 8, 5: 0} {
		state, survey := withDeadNode(nodes)
		plan := func(room int64) (left int, waiting string) {
			survey.Room[2] = room
			next, waiting := Plan(state, Wish{Without: []int{1}}, survey)
			if next != nil {
				state.Topology = *next
			}
			for _, pair := range state.Topology.Targets {
				if slices.Contains(pair[:], 1) {
					left++
				}
			}
			return left, waiting
		}

		left, waiting := plan(0)
		fills := slices.ContainsFunc(shard.Moves(&state.Topology, state.Views), func(m shard.Move) bool { return m.To == 2 })
		if left != wantLeft || fills || (left > 0 && !strings.Contains(waiting, "db-2 needs")) {
			t.Errorf("%d nodes: %d shards wait because %q, want %d: %v", nodes, left, waiting, wantLeft, state.Topology.Targets)
		}
		if left, waiting := plan(1 << 40); left > 0 || waiting != "" {
			t.Errorf("%d nodes with room: %d shards wait because %q", nodes, left, waiting)
		}
	}
}

// zonings returns every way to divide nodes into zones of at most largest nodes.
func zonings(nodes, largest int) (all []shard.Zones) {
	if nodes == 0 {
		return []shard.Zones{nil}
	}
	for size := 1; size <= min(nodes, largest); size++ {
		for _, rest := range zonings(nodes-size, size) {
			all = append(all, slices.Concat(rest, slices.Repeat(shard.Zones{fmt.Sprint(nodes)}, size)))
		}
	}

	return all
}

func TestAnyNodeCanBeHealed(t *testing.T) {
	most := slow.Size(shard.MaxGrownNodes, 9)
	for nodes := shard.MinNodes; nodes <= most; nodes++ {
		for _, zones := range zonings(nodes, nodes) {
			state, survey := withDeadNode(nodes)
			state.Topology.Zones = zones
			for improves := true; improves; {
				state.Topology, improves = shard.Reorder(shard.Finish(state.Topology))
			}
			for dead := range nodes {
				if err := healAndReturn(*state, survey, dead); err != nil {
					t.Errorf("node %d of the ring %v in the zones %v: %v", dead, state.Topology.Ring, zones, err)
				}
			}
		}
	}
}

// healAndReturn checks the placement without a node, and the nodes that a count needs as it gets its share back.
func healAndReturn(state views.State, survey Survey, dead int) error {
	whole := state.Topology
	for s, pair := range whole.Targets {
		state.Views[s] = shard.View{Leader: pair[0], Backup: pair[1], InSync: true}
		if other := shard.PeerIn(state.Views[s], dead); other != shard.NoNode {
			state.Views[s] = shard.View{Leader: other, Backup: dead}
		}
	}
	healed, waiting := Plan(&state, Wish{Without: []int{dead}}, survey)
	if healed == nil || waiting != "" {
		return fmt.Errorf("it waits, because %s", waiting)
	}

	unsafe := slices.ContainsFunc(shard.JudgeZones(&whole, whole.Targets), func(z shard.ZoneRisk) bool { return !z.Survives })
	for s, pair := range healed.Targets {
		if slices.Contains(pair[:], dead) || (!unsafe && whole.Zones[pair[0]] == whole.Zones[pair[1]]) {
			return fmt.Errorf("shard %d moves to %v", s, pair)
		}
		state.Views[s] = shard.View{Leader: pair[0], Backup: pair[1], InSync: true}
	}

	l := shard.Layout{Nodes: len(whole.Ring), Shards: len(state.Views)}
	for _, m := range shard.Moves(&whole, state.Views) {
		state.Views[m.Shard] = shard.View{Leader: shard.PeerIn(state.Views[m.Shard], m.From), Backup: m.To, InSync: true}
		cover, _ := shard.Cover(l, state.Views, make([]bool, l.Nodes), nil, 0)
		if slices.Sort(cover); len(slices.Compact(cover)) > l.Nodes/2+1 {
			return fmt.Errorf("a count needs too many nodes after the move %+v from %v", m, healed.Ring)
		}
	}

	return nil
}

func TestADrainKeepsWhatAHealingHasMoved(t *testing.T) {
	for nodes := 4; nodes <= 12; nodes++ {
		state, survey := withDeadNode(nodes)
		healed, _ := Plan(state, Wish{Without: []int{1}}, survey)
		drained, err := shard.Begin(*healed, shard.Intent{Kind: shard.DrainNode, Leaving: "db-1"}, state.Views,
			make([]bool, nodes))
		if err != nil || drained.Operation.Healing || !slices.Equal(drained.Targets, healed.Targets) {
			t.Errorf("%d nodes: got %+v, %v after %+v", nodes, drained, err, healed)
		}
	}
}

// withDownShard returns five nodes of which 1 is dead, and so is the witness of shard 0, which is down. The watch has
// observed that for the given time.
func withDownShard(witness int, silent int64) (*views.State, *Watch, Survey) {
	state, survey := withDeadNode(5)
	state.Views[0].Witness.Node = witness
	delete(survey.Room, 1)
	delete(survey.Room, witness)

	heard := []bool{true, false, true, true, true}
	heard[witness] = false
	progress := make([]Progress, len(state.Views))
	progress[0] = Progress{Intact: true, Down: true}

	w := Observe(Watch{}, heard, silent)
	ObserveReplicas(&w, state, progress, TimingOf(30*minute), 0)

	return state, &w, survey
}

// Whichever node was the witness, and whatever plan is running, the shard gets a new replica on a node that responds.
func TestAShardThatIsDownHealsWithinSeconds(t *testing.T) {
	without1 := []int{0, 2, 3, 4}
	for name, prepare := range map[string]func(*views.State){
		"no operation": func(*views.State) {},
		"a healing":    func(s *views.State) { s.Topology = shard.Healed(s.Topology, without1, s.Views) },
		"a rebalance":  func(s *views.State) { s.Topology.Operation.Kind = shard.Rebalance }, // db-1 stays in the ring
		"a drain": func(s *views.State) {
			s.Topology = shard.Healed(s.Topology, without1, s.Views)
			s.Topology.Operation.Healing = false
		},
	} {
		for witness := 2; witness < 5; witness++ {
			state, w, survey := withDownShard(witness, 5e9)
			prepare(state)

			timing := TimingOf(30 * minute)
			if next, _ := Plan(state, Wanted(state, w, timing, nil), survey); next != nil {
				state.Topology = *next
			}
			if m, moves := shard.NextMove(&state.Topology, state.Views[0], 0); !moves || m.To == witness {
				t.Errorf("%s, witness %d: got the targets %v", name, witness, state.Topology.Targets[0])
			}
			if again, _ := Plan(state, Wanted(state, w, timing, nil), survey); again != nil {
				t.Errorf("%s, witness %d: the plan changes again, to %+v", name, witness, again)
			}
			if blocked := Blocked(w, len(state.Views), timing); len(blocked) != len(state.Views)-1 || blocked[0] == 0 {
				t.Errorf("%s, witness %d: the shards %v let others go first, want all but 0", name, witness, blocked)
			}
		}
	}
}

func TestAShardThatIsDownHealsNeitherAtOnceNorIfHealingIsOff(t *testing.T) {
	for after, silent := range map[int64]int64{30 * minute: 2e9, space.Forever: 99 * minute} {
		state, w, survey := withDownShard(2, silent)
		if next, _ := Plan(state, Wanted(state, w, TimingOf(after), nil), survey); next != nil {
			t.Errorf("--heal-after %d, silent for %d ns: got the plan %+v", after, silent, next)
		}
	}
}
