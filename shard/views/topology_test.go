package views

import (
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"tandem/shard"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

var threeByThree = shard.Layout{Nodes: 3, Shards: 3}

// resizedState returns a state in which node 3 is replacing node 0. Shard 2 has a learner, shard 0 must change its
// leader before it can move, and slot 4 is empty.
func resizedState() State {
	return State{
		Index: 40, Version: shard.ResizesSince, Incarnation: [16]byte{1, 2, 3},
		Views: []shard.View{{Epoch: 4, Leader: 0, Backup: 1, InSync: true}, {Epoch: 1, Leader: 1, Backup: 2, InSync: true},
			{Epoch: 9, Leader: 2, Backup: 0, InSync: true}},
		Members:  []uint64{memberID(0, 1), memberID(1, 2), memberID(2, 3), memberID(3, 4), 0},
		Starts:   []Start{{5, 50}, {1, 10}, {2, 20}, {1, 30}, {}},
		Speaks:   []uint64{4, 4, 4, 4, 0},
		Replaced: []uint64{memberID(4, 5)},
		Topology: shard.Topology{
			Roster: shard.Roster{Revision: 12, Slots: []shard.Slot{
				{Name: "a", Address: "a:7000", Status: shard.SlotLeaving},
				{Name: "b", Address: "b:7000", Status: shard.SlotActive},
				{Name: "c", Address: "[::1]:7", Status: shard.SlotActive},
				{Name: "d", Address: "dé:7000", Status: shard.SlotJoining}, {}}},
			Ring:     []int{3, 1, 2},
			Targets:  [][2]int{{3, 1}, {1, 2}, {2, 3}},
			Learners: []int{shard.NoNode, shard.NoNode, 3},
			Operation: shard.Operation{Kind: shard.ReplaceNode, Replicas: 2, FormerRing: []int{0, 1, 2},
				FormerTargets: [][2]int{{0, 1}, {1, 2}, {2, 0}}},
		},
	}
}

func TestResizedStateRoundTrip(t *testing.T) {
	cancelled, idle := resizedState(), resizedState()
	cancelled.Topology.Operation.Cancelled = true
	idle.Topology.Operation = shard.Operation{}
	idle.Topology.Zones = shard.Zones{"a", "", "b"}

	for _, state := range []State{resizedState(), cancelled, idle} {
		got, err := readState(packNumbers(stateNumbers(state)), threeByThree)
		if err != nil || !reflect.DeepEqual(got, state) {
			t.Errorf("got %+v, %v; want %+v", got, err, state)
		}
	}
}

func TestMalformedTopologiesAreRejected(t *testing.T) {
	const (
		topologyHeader = 7 // numbers before the slots
		shardFields    = 5 // numbers for each shard
	)

	state := resizedState()
	whole := appendTopology(nil, &state.Topology)
	last := len(whole) - 1
	with := func(at int, number uint64) []uint64 { return slices.Replace(slices.Clone(whole), at, at+1, number) }

	cases := map[string][]uint64{
		"an unknown operation":  with(1, uint64(len(shard.OperationNames))),
		"too many slots":        with(4, shard.MaxNodes+1),
		"a missing slot":        with(4, 6),
		"ring lengths overflow": with(5, 1<<64-1),
		"an unknown status":     with(topologyHeader, uint64(shard.SlotLeaving)+1),
		"a name beyond the end": with(topologyHeader+1, uint64(len(whole))),
		"lengths that overflow": with(topologyHeader+2, 1<<64-1),
		"a ring without a slot": with(last-3*shardFields, 5),
		"a target with no slot": with(last-4, 5),
		"a negative target":     with(last-4, 1<<64-1),
		"a learner has no slot": with(last, 6),
		"a trailing number":     append(slices.Clone(whole), 0),
	}
	for n := range whole {
		cases[fmt.Sprint("only ", n, " numbers")] = whole[:n]
	}

	for name, numbers := range cases {
		if _, err := readTopology(numbers, 3); !errors.Is(err, ErrState) {
			t.Errorf("%s: got %v, want ErrState", name, err)
		}
		got, err := nextState(EntryRules, state, packNumbers(entryNumbers(EntryTopology, numbers...)))
		if err == nil || !reflect.DeepEqual(got, resizedState()) {
			t.Errorf("%s, as an entry: got %+v, %v; want the state unchanged and an error", name, got, err)
		}
	}

	state.Topology.Slots = state.Topology.Slots[:4]
	if _, err := readState(packNumbers(stateNumbers(state)), threeByThree); !errors.Is(err, ErrState) {
		t.Errorf("a state with fewer slots than nodes: got %v, want ErrState", err)
	}
}

// Each case starts from resizedState, modifies it with the function before, and applies one entry. The function want
// makes the changes that the entry is expected to make.
func TestEntriesOfAMove(t *testing.T) {
	unchanged := func(*State) {}
	noLearner := func(s *State) { s.Topology.Learners[2] = shard.NoNode }
	newView := func(v shard.View) func(*State) {
		return func(s *State) {
			s.Views[2] = v
			s.Topology.Revision++
			noLearner(s)
		}
	}
	propose := func(epoch uint64, v shard.View) []uint64 { return appendView(entryNumbers(EntryViews, 2, epoch), v) }
	topology := func(change func(*shard.Topology)) []uint64 {
		next := resizedState().Topology
		change(&next)
		return appendTopology(entryNumbers(EntryTopology), &next)
	}
	cutover := shard.View{Epoch: 10, Leader: 2, Backup: 3, InSync: true}
	takeover := shard.View{Epoch: 10, Leader: 0, Backup: 2}

	for _, c := range []struct {
		name         string
		entry        []uint64
		before, want func(*State)
	}{
		{"a cutover", propose(9, cutover), unchanged, newView(cutover)},
		{"a takeover removes the learner", propose(9, takeover), unchanged, newView(takeover)},
		{"a cutover without a learner", propose(9, cutover), noLearner, unchanged},
		{"a cutover of an earlier epoch", propose(9, cutover), func(s *State) { s.Views[2].Epoch++ }, unchanged},
		{"the learner as leader", propose(9, shard.View{Epoch: 10, Leader: 3, Backup: 2, InSync: true}), unchanged, unchanged},
		{"a cutover to another node", propose(9, shard.View{Epoch: 10, Leader: 2, Backup: 1, InSync: true}), unchanged, unchanged},

		{"a learner", entryNumbers(EntryLearner, 2, 9, 3), noLearner, func(s *State) {
			s.Topology.Learners[2] = 3
			s.Topology.Revision++
		}},
		{"a learner of an earlier epoch", entryNumbers(EntryLearner, 2, 8, 3), noLearner, unchanged},
		{"a learner that is no target", entryNumbers(EntryLearner, 2, 9, 1), noLearner, unchanged},
		{"a learner in place of the leader", entryNumbers(EntryLearner, 0, 4, 3), noLearner, unchanged},
		{"a learner that has not joined", entryNumbers(EntryLearner, 2, 9, 3), func(s *State) {
			noLearner(s)
			s.Members[3] = 0
		}, unchanged},
		{"a second learner", entryNumbers(EntryLearner, 0, 4, 3), func(s *State) {
			s.Views[0] = shard.View{Epoch: 4, Leader: 1, Backup: 0, InSync: true}
		}, unchanged},
		{"a leaving backup out of sync is replaced", entryNumbers(EntryLearner, 0, 4, 3),
			func(s *State) { s.Views[0] = shard.View{Epoch: 4, Leader: 1, Backup: 0} },
			func(s *State) { s.Views[0] = shard.View{Epoch: 5, Leader: 1, Backup: 3} }},
		{"a backup out of sync that stays is not", entryNumbers(EntryLearner, 0, 4, 3),
			func(s *State) { s.Views[0].InSync = false }, unchanged},

		{"an address", topology(func(t *shard.Topology) { t.Slots[1].Address = "x:1" }), unchanged, func(s *State) {
			s.Topology.Slots[1].Address = "x:1"
			s.Topology.Revision++
		}},
		{"a topology of an earlier revision", topology(func(t *shard.Topology) { t.Revision-- }), unchanged, unchanged},
		{"fewer slots", topology(func(t *shard.Topology) { t.Slots = t.Slots[:4] }), unchanged, unchanged},
		{"an empty slot for a member", topology(func(t *shard.Topology) { *t = shard.Finish(*t) }), unchanged, unchanged},
	} {
		state, kept, want := resizedState(), resizedState(), resizedState()
		c.before(&state)
		c.before(&kept)
		c.before(&want)
		c.want(&want)

		got, err := nextState(EntryRules, state, packNumbers(c.entry))
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v; want %+v", c.name, got, err, want)
		}
		if !reflect.DeepEqual(state, kept) {
			t.Errorf("%s: the previous state was modified", c.name)
		}
	}
}

func TestNextStep(t *testing.T) {
	noLearner := func(s *State) { s.Topology.Learners[2] = shard.NoNode }
	moved := func(s *State) {
		noLearner(s)
		s.Views[0] = shard.View{Epoch: 6, Leader: 1, Backup: 3, InSync: true}
		s.Views[2] = shard.View{Epoch: 10, Leader: 2, Backup: 3, InSync: true}
	}
	handedOver := func(inSync bool) func(*State) {
		return func(s *State) {
			noLearner(s)
			s.Views[0] = shard.View{Epoch: 5, Leader: 1, Backup: 0, InSync: inSync}
		}
	}
	cancelled := func(s *State) { s.Topology, _ = shard.Cancel(s.Topology, s.Views, s.Members, []bool{true}) }
	finished := shard.Finish(resizedState().Topology)
	finished.Learners[2] = shard.NoNode

	for _, c := range []struct {
		name     string
		change   func(*State)
		presence [5]Presence
		want     PlannerStep // Waiting is a part of the reason
	}{
		{"a learner is being filled", func(*State) {}, [5]Presence{}, PlannerStep{}},
		{"the learner is gone", func(*State) {}, [5]Presence{3: Gone}, PlannerStep{Waiting: "d, which is receiving shard 2"}},
		{"a cancelled move", cancelled, [5]Presence{},
			PlannerStep{Entry: entryNumbers(EntryWitness, 2, 9, 10, 2, 0, 1, 0, 0)}},
		{"a cancelled move while a takeover may be under way", cancelled, [5]Presence{2: Late}, PlannerStep{}},
		{"the leader must move", noLearner, [5]Presence{}, PlannerStep{Waiting: "a is handing shard 0 over to b"}},
		{"the backup must move", handedOver(true), [5]Presence{}, PlannerStep{Entry: entryNumbers(EntryLearner, 0, 5, 3)}},
		{"the receiver is silent", handedOver(true), [5]Presence{3: Late}, PlannerStep{Waiting: "d does not respond"}},
		{"a repair", handedOver(false), [5]Presence{}, PlannerStep{Waiting: "shard 0 is being repaired on a"}},
		{"the leaving backup is gone", handedOver(false), [5]Presence{0: Gone},
			PlannerStep{Entry: entryNumbers(EntryLearner, 0, 5, 3)}},
		{"the only replica is gone", handedOver(false), [5]Presence{1: Gone}, PlannerStep{Waiting: "only complete replica"}},
		{"the new node has not joined", func(s *State) {
			noLearner(s)
			s.Members[3] = 0
		}, [5]Presence{}, PlannerStep{Waiting: "d has not joined yet"}},
		{"all replicas have moved", moved, [5]Presence{}, PlannerStep{Remove: memberID(0, 1)}},
		{"the drained store has left", func(s *State) {
			moved(s)
			s.Members[0] = 0
		}, [5]Presence{}, PlannerStep{Entry: appendTopology(entryNumbers(EntryTopology), &finished)}},
		{"the new node has died since", func(s *State) {
			moved(s)
			s.Members[0] = 0
			s.Views[0].InSync = false
		}, [5]Presence{3: Gone}, PlannerStep{Entry: appendTopology(entryNumbers(EntryTopology), &finished)}},
	} {
		state := resizedState()
		c.change(&state)

		got := NextStep(&state, shard.Moves(&state.Topology, state.Views), c.presence[:])
		if !slices.Equal(got.Entry, c.want.Entry) || got.Remove != c.want.Remove ||
			!strings.Contains(got.Waiting, c.want.Waiting) || (got.Waiting == "") != (c.want.Waiting == "") {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

// Replacing a learner's store starts a new epoch. Otherwise a cutover that was already proposed could make the new,
// empty store the backup (rule R34).
func TestReplacedLearnerGetsANewEpoch(t *testing.T) {
	state, _ := replaceMember(resizedState(), memberID(3, 9))

	want := resizedState().Views
	want[2].Epoch++
	if !slices.Equal(state.Views, want) {
		t.Errorf("got the views %v, want %v", state.Views, want)
	}
}

// Replacing node 1's store changes the views: node 0 then leads shard 0 alone, and node 2 shard 1. LedAlone must apply
// that change, because later proposals in the log are based on its epochs.
func TestLedAloneFollowsMembershipChanges(t *testing.T) {
	members := []uint64{memberID(0, 1), memberID(1, 2), memberID(2, 3)}
	joiner := memberID(1, 9)
	step := func(kind raftpb.ConfChangeType, id uint64) *raftpb.ConfChangeSingle {
		return &raftpb.ConfChangeSingle{Type: kind.Enum(), NodeId: proto.Uint64(id)}
	}
	change := func(steps ...*raftpb.ConfChangeSingle) *raftpb.Entry {
		return &raftpb.Entry{Type: raftpb.EntryConfChangeV2.Enum(), Data: marshal(&raftpb.ConfChangeV2{Changes: steps})}
	}
	admit := change(step(raftpb.ConfChangeAddLearnerNode, joiner))
	replace := change(step(raftpb.ConfChangeAddNode, joiner), step(raftpb.ConfChangeRemoveNode, members[1]))
	readmit := &raftpb.Entry{Data: packNumbers(appendView(entryNumbers(EntryViews, 0, 2),
		shard.View{Epoch: 3, Leader: 0, Backup: 1, InSync: true}))}

	for _, c := range []struct {
		name            string
		log             []*raftpb.Entry
		committed, node int
		want            []bool
	}{
		{"the backup was replaced", []*raftpb.Entry{admit, replace, change()}, 3, 0, []bool{true, false, false}},
		{"the leader was replaced", []*raftpb.Entry{admit, replace, change()}, 3, 2, []bool{false, true, false}},
		{"the replacement is not committed", []*raftpb.Entry{admit, replace}, 1, 0, []bool{false, false, false}},
		{"the replacement is invalid", []*raftpb.Entry{replace}, 1, 0, []bool{false, false, false}},
		{"the new backup may be in sync", []*raftpb.Entry{admit, replace, change(), readmit}, 3, 0, []bool{false, false, false}},
	} {
		saved := InitialEntries(threeByThree, members)
		_, hard, _, _ := decodeSaved(saved)
		first := hard.GetCommit() + 1
		hard.Commit = proto.Uint64(hard.GetCommit() + uint64(c.committed))
		saved[1].Value = marshal(hard)

		for i, entry := range c.log {
			entry.Index, entry.Term = proto.Uint64(first+uint64(i)), hard.Term
			key := keyEntry + string(binary.BigEndian.AppendUint64(nil, entry.GetIndex()))
			saved = append(saved, SavedEntry{Key: key, Value: marshal(entry)})
		}

		if got, err := LedAlone(saved, threeByThree, c.node, EntryRules); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, %v; want %v", c.name, got, err, c.want)
		}
	}
}
