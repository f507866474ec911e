package recovery

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"tandem/internal/slow"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire"
)

const testNow = 1_800_000_000_000

var founders = shard.Layout{Nodes: 4, Shards: 12}

func nameOf(node int) string   { return fmt.Sprint("db-", node) }
func memberOf(node int) uint64 { return shard.MemberID(node, [16]byte{byte(node + 1)}) }

func foundingTopology() shard.Topology {
	var slots []shard.Slot
	for node := range founders.Nodes {
		slots = append(slots, shard.Slot{Name: nameOf(node), Address: nameOf(node) + ":7000", Status: shard.SlotActive})
	}
	return shard.FoundingTopology(founders, slots)
}

// timeline returns the cluster states before, during and after an operation. Each move of a replica yields two states:
// one while the new replica is being filled, and one after it has replaced the old.
func timeline(in shard.Intent) []views.State {
	state := views.State{Version: wire.Most}
	for node := range founders.Nodes {
		state.Members = append(state.Members, memberOf(node))
	}
	for s := range founders.Shards {
		state.Views = append(state.Views, shard.InitialView(founders, s))
		state.Views[s].InSync = true
	}

	var states []views.State
	record := func() {
		state.Index++
		states = append(states, state)
		state.Members = slices.Clone(state.Members)
		state.Views = slices.Clone(state.Views)
		state.Topology.Learners = slices.Clone(state.Topology.Learners)
		state.Topology.Revision = state.Index
	}
	record()

	state.Topology = shard.Plan(foundingTopology(), in)
	state.Topology.Revision = 1
	if in.Kind != shard.DrainNode {
		state.Members = append(state.Members, memberOf(founders.Nodes))
	}
	for _, m := range shard.Moves(&state.Topology, state.Views) {
		v := state.Views[m.Shard]
		state.Topology.Learners[m.Shard] = m.To
		record()

		state.Topology.Learners[m.Shard] = shard.NoNode
		state.Views[m.Shard] = shard.View{Epoch: v.Epoch + 1, Leader: shard.PeerIn(v, m.From), Backup: m.To, InSync: true}
		record()
	}

	if leaving := shard.SlotWith(state.Topology.Slots, shard.SlotLeaving); leaving != shard.NoNode {
		state.Replaced = []uint64{state.Members[leaving]}
		state.Members[leaving] = 0
	}
	state.Topology = shard.Finish(state.Topology)
	record()

	return states
}

// copyOf returns a node's store as of a cluster state. Every shard has ten writes for each state so far, except that a
// replica that is still being filled (a learner) has only the first write.
func copyOf(state views.State, node int) Found {
	f := Found{Dir: nameOf(node), Layout: founders, Member: memberOf(node), State: state,
		Identity: store.Identity{Format: store.Format, Node: nameOf(node), Ring: "db-0,db-1,db-2,db-3"}}
	f.ColdStore = shard.ColdStore{Name: f.Dir, Node: node, Joined: true, Replicas: map[int]shard.ColdReplica{}}
	if state.Topology.Revision > 0 {
		f.Identity.Slot = &node
	}
	if node >= founders.Nodes {
		f.Identity.Ring, f.Layout.Nodes = "", 1
	}

	for s, v := range state.Views {
		if shard.HasRole(v, node) {
			f.Replicas[s] = shard.ColdReplica{At: shard.Position{Epoch: 1, LSN: 10 * state.Index}, InSync: true}
		} else if shard.LearnerOf(&state.Topology, s) == node {
			f.Replicas[s] = shard.ColdReplica{At: shard.Position{Epoch: 1, LSN: 1}, Learner: true}
		}
	}
	return f
}

// loadState returns the cluster state in saved entries, after checking its invariants.
func loadState(t *testing.T, saved []views.SavedEntry, member uint64) views.State {
	t.Helper()
	process := views.Process{Member: member, Least: wire.Least, Most: wire.Most, Rules: views.EntryRules}
	service, err := views.Load(process, views.SavedLayout(saved, founders.Shards), views.DefaultTiming, saved, 0)
	if err == nil {
		err = views.CheckStep(&service, &service)
	}
	if err != nil {
		t.Fatal(err)
	}
	return service.State
}

// recoveredState returns the cluster state that a plan gives its stores.
func recoveredState(t *testing.T, p Plan) views.State {
	t.Helper()
	first := slices.IndexFunc(p.Stores, func(f Found) bool { return f.Dir != "" })
	return loadState(t, savedState(p), p.Stores[first].Member)
}

// finish lets the planner run the operation of a recovered state to its end, with all nodes up and all repairs done.
func finish(t *testing.T, state views.State) views.State {
	t.Helper()
	for s := range state.Views {
		state.Views[s].InSync = true
	}
	if joining := shard.SlotWith(state.Topology.Slots, shard.SlotJoining); joining != shard.NoNode {
		state.Members[joining] = memberOf(joining)
	}

	for state.Topology.Operation.Kind != shard.NoOperation {
		for s, leader := range shard.PreferredLeaders(founders, &state.Topology, state.Views) {
			state.Views[s].Leader, state.Views[s].Backup = leader, shard.PeerIn(state.Views[s], leader)
		}

		moves := shard.Moves(&state.Topology, state.Views)
		switch step := views.NextStep(&state, moves, make([]views.Presence, len(state.Members))); {
		case step.Remove != 0:
			state.Members[shard.NodeOf(step.Remove)] = 0
		case step.Entry == nil:
			t.Fatalf("the operation is stuck: %q", step.Waiting)
		case len(moves) > 0:
			state.Views[moves[0].Shard].Backup = moves[0].To
		default:
			state.Topology = shard.Finish(state.Topology)
		}
	}
	return state
}

func TestCopiesFromAnyMomentsOfAnOperation(t *testing.T) {
	slow.Repetition(t, "it plans 900 recoveries from random copies")
	for _, in := range []shard.Intent{
		{Kind: shard.AddNode, Name: "db-4", Address: "db-4:7000"},
		{Kind: shard.DrainNode, Leaving: "db-1"},
		{Kind: shard.ReplaceNode, Leaving: "db-1", Name: "db-4", Address: "db-4:7000"},
	} {
		states := timeline(in)
		final := states[len(states)-1]
		random := rand.New(rand.NewPCG(1, uint64(in.Kind)))
		seen := map[shard.OperationKind]bool{}

		for range 300 {
			var all []Found
			for node := range final.Members {
				first := 0
				// Skip the initial state for these nodes, so that at least one store knows of the operation.
				if node >= founders.Nodes || node == 0 {
					first = 1
				}
				all = append(all, copyOf(states[first+random.IntN(len(states)-first)], node))
			}
			random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })

			p, err := MakePlan(all, testNow)
			if err == nil {
				err = Report(io.Discard, p)
			}
			if err != nil {
				t.Fatal(err)
			}

			state := recoveredState(t, p)
			seen[state.Topology.Operation.Kind] = true
			if state.Topology.Revision <= final.Topology.Revision || slices.Max(state.Topology.Learners) != shard.NoNode {
				t.Fatalf("got topology %+v, want a higher revision and no learner", state.Topology)
			}

			// Either the latest complete copy leads the shard, or the plan reports a loss that the operator must
			// accept.
			for s, v := range state.Views {
				var latest uint64
				for _, f := range all {
					if !f.Replicas[s].Learner {
						latest = max(latest, f.Replicas[s].At.LSN)
					}
				}

				got := p.Stores[v.Leader].Replicas[s]
				asks := slices.Contains(slices.Concat(Incomplete(p), Regressed(p)), s)
				if asks == (latest > 0 && got.At.LSN == latest) {
					t.Fatalf("shard %d: got leader's copy %+v, loss reported: %v; the latest is at %d", s, got, asks, latest)
				}
			}

			state = finish(t, state)
			if !slices.Equal(state.Topology.Slots, final.Topology.Slots) || len(shard.Moves(&final.Topology, state.Views)) > 0 {
				t.Fatalf("got slots %v and views %v, want those after the operation", state.Topology.Slots, state.Views)
			}
		}

		if !seen[in.Kind] || !seen[shard.Rebalance] {
			t.Errorf("%+v: got only the operations %v", in, seen)
		}
	}
}

func TestDrainedNode(t *testing.T) {
	states := timeline(shard.Intent{Kind: shard.DrainNode, Leaving: "db-1"})
	before, during, after := states[0], states[2], states[len(states)-1]

	for name, c := range map[string]struct {
		states [4]views.State
		status shard.SlotStatus
		says   string
	}{
		"not needed": {[4]views.State{after, during, after, after}, shard.SlotEmpty, "does not list db-1"},
		"needed":     {[4]views.State{before, during, before, after}, shard.SlotLeaving, "start db-1 too"},
	} {
		var all []Found
		for node, state := range c.states {
			all = append(all, copyOf(state, node))
		}

		var report strings.Builder
		p, err := MakePlan(all, testNow)
		if err = errors.Join(err, Report(&report, p)); err != nil {
			t.Fatal(err)
		}

		status := recoveredState(t, p).Topology.Slots[1].Status
		if status != c.status || len(Regressed(p)) > 0 || !strings.Contains(report.String(), c.says) {
			t.Errorf("%s: got status %d, regressed shards %v and the report\n%s", name, status, Regressed(p), &report)
		}
	}
}

// The drained node cannot be put back into the cluster, because no store knows its address. The writes that only it has
// must be reported as lost.
func TestWritesOnlyOnADrainedNodeAreReported(t *testing.T) {
	states := timeline(shard.Intent{Kind: shard.DrainNode, Leaving: "db-1"})
	all := []Found{copyOf(states[0], 0), copyOf(states[0], 1), copyOf(states[0], 2), copyOf(states[len(states)-1], 3)}
	s := slices.IndexFunc(states[len(states)-1].Views, func(v shard.View) bool { return !shard.HasRole(v, 3) })
	all[1].Replicas[s] = shard.ColdReplica{At: shard.Position{Epoch: 1, LSN: 11}, InSync: true}

	var report strings.Builder
	p, err := MakePlan(all, testNow)
	if err = errors.Join(err, Report(&report, p)); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(Regressed(p), []int{s}) || !strings.Contains(report.String(), "1-11, which only db-1 has") {
		t.Errorf("got regressed shards %v, want %d, and the report\n%s", Regressed(p), s, &report)
	}
}

func TestNodesWithoutAStoreDuringAnOperation(t *testing.T) {
	state := timeline(shard.Intent{Kind: shard.AddNode, Name: "db-4", Address: "db-4:7000"})[1]
	waiting := Found{Dir: "db-4", Layout: shard.Layout{Nodes: 1, Shards: founders.Shards},
		ColdStore: shard.ColdStore{Name: "db-4", Node: shard.NoNode}, Identity: store.Identity{Node: "db-4"}}

	p, err := MakePlan([]Found{waiting, copyOf(state, 0), copyOf(state, 1), copyOf(state, 2)}, testNow)
	if err = errors.Join(err, Report(io.Discard, p)); err != nil {
		t.Fatal(err)
	}

	members := recoveredState(t, p).Members
	if members[3] != shard.PlaceholderMember(3, p.Epoch) || members[4] != 0 || len(Incomplete(p)) > 0 {
		t.Errorf("got members %x and incomplete shards %v, want a placeholder for db-3 only", members, Incomplete(p))
	}
}

func TestResizedStoresWithoutAnyRaftStateAreRejected(t *testing.T) {
	f := copyOf(timeline(shard.Intent{Kind: shard.DrainNode, Leaving: "db-1"})[1], 0)
	f.State = views.State{}

	if _, err := MakePlan([]Found{f}, testNow); !errors.Is(err, shard.ErrRestore) || !strings.Contains(err.Error(), "nodes have changed") {
		t.Errorf("got %v, want ErrRestore because the nodes are unknown", err)
	}
}
