package views

import (
	"fmt"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"tandem/shard"
)

// changeTopology commits a topology that change derives from the current one, and starts a node that it adds. Nothing
// fills a replica in these tests, so the operation never finishes.
func (n *serviceNet) changeTopology(change func(State) shard.Topology) {
	lead := n.mustLead()
	state := n.nodes[lead].state
	if state.Topology.Revision == 0 {
		state.Topology = shard.FoundingTopology(n.l, nil)
		for i := range n.l.Nodes {
			state.Topology.Slots = append(state.Topology.Slots, shard.Slot{Name: fmt.Sprint(i), Status: shard.SlotActive})
		}
	}
	next := change(state)
	n.add(0, happening{node: lead, event: Event{Kind: ProposalAsked, Entry: TopologyEntry(&next)}})

	if joiner := len(n.nodes); len(next.Slots) > joiner {
		n.nodes = append(n.nodes, &serviceNode{})
		n.most = append(n.most, n.most[0])
		n.wipe(joiner)
		n.start(joiner)
		for range 5 {
			n.run(100*msec, nil)
			n.hello(joiner)
		}
	}
	n.run(500*msec, nil)
}

func (n *serviceNet) beginReplace(leaver int) {
	n.changeTopology(func(s State) shard.Topology {
		return shard.Plan(s.Topology, shard.Intent{Kind: shard.ReplaceNode, Leaving: fmt.Sprint(leaver), Name: "new"})
	})
}

func (n *serviceNet) cancel() {
	n.changeTopology(func(s State) shard.Topology {
		undone, err := shard.Undo(s.Topology, s.Views, s.Members)
		if err != nil {
			n.t.Fatal(err)
		}
		return undone
	})
}

// wantNonVoters checks that every live node counts exactly these nodes as members without a vote.
func (n *serviceNet) wantNonVoters(nodes ...int) {
	n.t.Helper()
	n.same()

	var voters, learners []uint64
	for i, at := range n.nodes {
		if slices.Contains(nodes, i) {
			learners = append(learners, at.member)
		} else {
			voters = append(voters, at.member)
		}
	}

	want := &raftpb.ConfState{Voters: voters, Learners: learners, AutoLeave: proto.Bool(false)}
	for i, at := range n.nodes {
		if err := at.service.Conf.Equivalent(want); at.alive && err != nil {
			n.t.Fatalf("node %d: %v", i, err)
		}
		if state := n.nodes[n.mustLead()].state; state.Members[i] != at.member {
			n.t.Fatalf("node %d is not among the members %x", i, state.Members)
		}
	}
}

func TestReplacementOfADeadNodeSurvivesAnotherFailure(t *testing.T) {
	for _, second := range []int{0, 2, 3} {
		n, _ := newNetOfVersion(t, 3, uint64(second), shard.NewestVersion)
		n.kill(1)
		n.run(300*msec, nil)
		n.beginReplace(1)
		n.wantNonVoters(1)

		n.kill(second)
		n.run(300*msec, nil)
		n.propose(n.mustLead(), 1, flip)
		if !n.run(500*msec, n.agreed(1, 2)) {
			t.Errorf("nothing is decided without the nodes 1 and %d", second)
		}
	}
}

func TestRunningLeaverIsAMemberWithoutAVote(t *testing.T) {
	const joiner = 3

	for seed := range uint64(4) {
		n, lead := newNetOfVersion(t, 3, seed, shard.NewestVersion)
		leaver := (lead + int(seed%2)) % 3
		joinerDies := seed >= 2
		n.beginReplace(leaver)
		n.wantNonVoters(leaver)

		n.restart(leaver)
		n.propose(leaver, 1, flip)
		if !n.run(500*msec, n.agreed(1, 2)) {
			t.Fatalf("seed %d: the restarted leaver's proposal was not decided", seed)
		}

		n.propose(leaver, 1, flip) // in sync again, so that any node's store may be replaced
		n.run(200*msec, nil)
		n.replaceStore(leaver)
		n.wantNonVoters(leaver)

		if joinerDies {
			n.kill(joiner)
			n.run(300*msec, nil)
		}
		n.cancel()
		if joinerDies {
			n.run(DefaultTiming.Gone, nil)
		}

		voters := n.nodes[leaver].service.Conf.Voters
		if len(voters) != 3 {
			t.Errorf("seed %d: got voters %x after the cancellation, want 3", seed, voters)
		}
		if slices.Contains(voters, n.nodes[joiner].member) {
			t.Errorf("seed %d: got voters %x after the cancellation, want the new node not among them", seed, voters)
		}
	}
}

func TestDrainedNodeLosesItsVoteWhenItIsGone(t *testing.T) {
	n, lead := newNetOfVersion(t, 4, 1, shard.NewestVersion)
	leaver := (lead + 1) % 4
	n.changeTopology(func(s State) shard.Topology {
		return shard.Plan(s.Topology, shard.Intent{Kind: shard.DrainNode, Leaving: fmt.Sprint(leaver)})
	})
	n.wantNonVoters()

	n.kill(leaver)
	n.run(DefaultTiming.Gone+200*msec, nil)
	n.wantNonVoters(leaver)

	n.start(leaver)
	n.cancel()
	n.wantNonVoters()
}

func TestSnapshotDuringASwap(t *testing.T) {
	for _, c := range []struct {
		name string
		next uint64 // the store that becomes a learner
		want bool
	}{
		{name: "the voter that leaves", next: 2, want: true},
		{name: "a voter that stays", next: 1},
		{name: "the voter that joins", next: 4},
		{name: "a store that never voted", next: 5},
		{name: "no store", next: 0},
	} {
		conf := &raftpb.ConfState{Voters: []uint64{1, 3, 4}, VotersOutgoing: []uint64{1, 2, 3},
			LearnersNext: []uint64{c.next}}
		meta := &raftpb.SnapshotMetadata{Index: proto.Uint64(9), Term: proto.Uint64(2), ConfState: conf}
		if got := validSnapshot(meta, 2); got != c.want {
			t.Errorf("%s: got valid %v, want %v", c.name, got, c.want)
		}
	}
}

func TestContactNeedsBothMajoritiesOfAJointConfiguration(t *testing.T) {
	n, lead := newNetOfVersion(t, 5, 1, shard.NewestVersion)
	c := n.nodes[lead].service
	member := func(i int) uint64 { return c.State.Members[(lead+i)%5] }
	c.Conf = &raftpb.ConfState{Voters: []uint64{member(0), member(1), member(2)},
		VotersOutgoing: []uint64{member(0), member(2), member(3)}}

	later := n.now + 1*sec
	c.lastContact[(lead+1)%5] = later
	if hasContact(c, later) {
		t.Error("the leader has contact without the outgoing majority")
	}
	c.lastContact[(lead+3)%5] = later
	if !hasContact(c, later) {
		t.Error("the leader has no contact with both majorities")
	}
}

// Raft drops its proposal to end a joint configuration while a transfer of the leadership is pending.
func TestJointConfigurationEndsAfterAFailedTransfer(t *testing.T) {
	n, lead := newNetOfVersion(t, 5, 1, shard.NewestVersion)
	c := &n.nodes[lead].service
	dead, wiped := (lead+1)%5, (lead+2)%5
	n.kill(dead)
	n.wipe(wiped)
	n.start(wiped)
	n.run(1*sec, nil)
	n.hello(wiped)

	if !n.run(5*sec, func() bool { return len(c.Conf.Learners) > 0 }) {
		t.Fatal("the new store did not become a learner")
	}
	proposed := c.nextConfChange
	n.run(5*sec, func() bool { return c.nextConfChange > proposed })
	c.Raft.TransferLeader(c.State.Members[dead])
	n.kill(wiped) // its start would be another entry, after which Raft tries again

	isJoint := func() bool { return len(c.Conf.VotersOutgoing) > 0 }
	if n.run(500*msec, nil); !isJoint() {
		t.Fatal("the configuration is not joint after the transfer")
	}
	if n.run(2*DefaultTiming.Stalled, nil); isJoint() {
		t.Error("the configuration is still joint")
	}
}
