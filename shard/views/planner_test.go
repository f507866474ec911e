package views

import (
	"slices"
	"testing"

	"tandem/shard"

	"go.etcd.io/raft/v3/raftpb"
)

func TestNextStep(t *testing.T) {
	noLearner := func(s *State) { s.Topology.Learners[2] = shard.NoNode }
	moved := func(s *State) {
		noLearner(s)
		s.Views[0] = shard.View{Epoch: 6, Leader: 1, Backup: 3, InSync: true}
		s.Views[2] = shard.View{Epoch: 10, Leader: 2, Backup: 3, InSync: true}
	}
	movedBeforeRepair := func(s *State) {
		moved(s)
		s.Views[0].InSync = false
	}
	handedOver := func(inSync bool) func(*State) {
		return func(s *State) {
			noLearner(s)
			s.Views[0] = shard.View{Epoch: 5, Leader: 1, Backup: 0, InSync: inSync}
		}
	}
	witnessed := func(backup shard.SlotStatus) func(*State) {
		return func(s *State) {
			noLearner(s)
			s.Topology.Slots[0].Status = backup
			s.Views[0] = shard.View{Epoch: 5, Leader: 1, Backup: 0, Witness: shard.Witness{Node: 2, Named: 5}}
		}
	}
	cancelled := func(s *State) { s.Topology, _ = shard.Undo(s.Topology, s.Views, s.Members) }
	finished := shard.Finish(resizedState().Topology)
	finished.Learners[2] = shard.NoNode

	for _, c := range []struct {
		name     string
		change   func(*State)
		presence [5]Presence
		want     PlannerStep // Waiting is a part of the reason
	}{
		{name: "a learner is being filled", change: func(*State) {}, want: PlannerStep{}},
		{name: "the learner is gone", change: func(*State) {}, presence: [5]Presence{3: Gone},
			want: PlannerStep{Waiting: "d, which is receiving shard 2"}},
		{name: "a cancelled move", change: cancelled,
			want: PlannerStep{Entry: entryNumbers(EntryWitness, 2, 9, 10, 2, 0, 1, 0, 0)}},
		{name: "a cancelled move while a takeover may be in progress", change: cancelled,
			presence: [5]Presence{2: Late}, want: PlannerStep{}},
		{name: "the leader must move", change: noLearner,
			want: PlannerStep{Waiting: "a is handing shard 0 over to b"}},
		{name: "the backup must move", change: handedOver(true),
			want: PlannerStep{Entry: entryNumbers(EntryLearner, 0, 5, 3)}},
		{name: "the receiver is silent", change: handedOver(true), presence: [5]Presence{3: Late},
			want: PlannerStep{Waiting: "d does not respond"}},
		{name: "the leaving backup is out of sync", change: handedOver(false),
			want: PlannerStep{Entry: entryNumbers(EntryLearner, 0, 5, 3)}},
		{name: "the leaving backup is gone", change: handedOver(false), presence: [5]Presence{0: Gone},
			want: PlannerStep{Entry: entryNumbers(EntryLearner, 0, 5, 3)}},
		{name: "a repair beside a witness", change: witnessed(shard.SlotActive),
			want: PlannerStep{Waiting: "shard 0 is being repaired on a"}},
		{name: "a repair whose backup is gone", change: witnessed(shard.SlotActive), presence: [5]Presence{0: Gone},
			want: PlannerStep{Entry: entryNumbers(EntryLearner, 0, 5, 3)}},
		{name: "a repair whose witness is gone", change: witnessed(shard.SlotActive), presence: [5]Presence{2: Gone},
			want: PlannerStep{Waiting: "shard 0 is being repaired on a"}},
		{name: "the leaving backup may be a straggler", change: witnessed(shard.SlotLeaving),
			want: PlannerStep{Entry: entryNumbers(EntryLearner, 0, 5, 3)}},
		{name: "the only replica is gone", change: handedOver(false), presence: [5]Presence{1: Gone},
			want: PlannerStep{Waiting: "only complete replica"}},
		{name: "the new node has not joined", change: func(s *State) {
			noLearner(s)
			s.Members[3] = 0
		}, want: PlannerStep{Waiting: "d has not joined yet"}},
		{name: "all replicas have moved", change: moved, want: PlannerStep{Remove: memberID(0, 1)}},
		{name: "a repair while the drained node responds", change: movedBeforeRepair,
			want: PlannerStep{Waiting: "shard 0 is being repaired on d"}},
		{name: "a repair while the drained node is gone", change: movedBeforeRepair, presence: [5]Presence{0: Gone},
			want: PlannerStep{Remove: memberID(0, 1)}},
		{name: "the drained store has left", change: func(s *State) {
			moved(s)
			s.Members[0] = 0
		}, want: PlannerStep{Entry: appendTopology(entryNumbers(EntryTopology), &finished)}},
		{name: "the new node has died since", change: func(s *State) {
			moved(s)
			s.Members[0] = 0
			s.Views[0].InSync = false
		}, presence: [5]Presence{3: Gone},
			want: PlannerStep{Entry: appendTopology(entryNumbers(EntryTopology), &finished)}},
	} {
		t.Run(c.name, func(t *testing.T) {
			state := resizedState()
			state.Version = shard.NewestVersion
			c.change(&state)

			got := NextStep(&state, shard.Moves(&state.Topology, state.Views), c.presence[:])

			if !slices.Equal(got.Entry, c.want.Entry) {
				t.Errorf("got entry %v, want %v", got.Entry, c.want.Entry)
			}
			if got.Remove != c.want.Remove {
				t.Errorf("got the removal of %x, want %x", got.Remove, c.want.Remove)
			}
			if c.want.Waiting == "" && got.Waiting != "" {
				t.Errorf("got the reason to wait %q, want none", got.Waiting)
			}
			wantText(t, got.Waiting, c.want.Waiting)
		})
	}
}

// The store would otherwise join as the next node with its number (rule R65).
func TestNoStepIsDueWhileACancelledStoreIsInRaft(t *testing.T) {
	n := newServiceNet(t, 3, 1)
	c := n.nodes[n.mustLead()].service
	c.State.Topology.Operation.Kind = shard.ReplaceNode

	for want, learners := range map[bool][]uint64{true: nil, false: {memberID(3, 1)}} {
		c.Conf = &raftpb.ConfState{Learners: learners}
		if got := isStepDue(&c, c.nextPlannerStep); got != want {
			t.Errorf("with the Raft learners %x: got %t", learners, got)
		}
	}
}
