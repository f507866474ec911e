package views

import (
	"testing"

	"tandem/shard"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// newNetOfVersion returns a cluster that has activated a protocol version, and its Raft leader.
func newNetOfVersion(t *testing.T, nodes int, seed, version uint64) (*serviceNet, int) {
	n := newServiceNet(t, nodes, seed)
	n.raise = msec
	for range nodes {
		n.most = append(n.most, version)
	}
	n.restartEach()

	if !n.run(5*sec, func() bool { return n.nodes[0].state.Version == version }) {
		t.Fatalf("got version %d, want %d", n.nodes[0].state.Version, version)
	}
	n.same()

	return n, n.mustLead()
}

// A follower hears its leader and has a connection to it, but what it sends never arrives.
func TestUnheardFollowerCatchesUp(t *testing.T) {
	for seed := range uint64(12) {
		n, lead := newNetOfVersion(t, threeOrFive(seed), seed, shard.NewestVersion)
		follower := (lead + 1) % len(n.nodes)
		n.cut = func(from, to int) bool { return from == follower && to == lead }
		if seed%4 < 2 {
			n.restart(follower)
		}

		n.run(2*DefaultTiming.Stalled+500*msec, nil)
		n.propose(follower, 0, flip)
		if !n.run(200*msec, n.agreed(0, 2)) {
			t.Fatalf("seed %d: the follower's proposal was not decided; node %d leads, and node %d led", seed, n.leader(), lead)
		}

		term := n.nodes[follower].service.Term
		n.run(5*DefaultTiming.Stalled, nil)
		if got := n.nodes[follower].service.Term; got != term {
			t.Errorf("seed %d: the term rose from %d to %d after the follower had caught up", seed, term, got)
		}
	}
}

// Another leader would not help a node whose disk is unhealthy.
func TestSuspendedFollowerCausesNoElection(t *testing.T) {
	n, lead := newNetOfVersion(t, 3, 1, shard.NewestVersion)
	follower := (lead + 1) % 3
	term := n.nodes[lead].service.Term

	n.add(0, happening{node: follower, event: Event{Kind: DiskChanged, Unhealthy: true}})
	n.propose(lead, 0, flip)
	n.run(5*DefaultTiming.Stalled, nil)
	n.add(0, happening{node: follower, event: Event{Kind: DiskChanged}})

	if !n.run(100*msec, n.agreed(0, 2)) {
		t.Errorf("got view %+v after the disk recovered, want epoch 2", n.nodes[follower].state.Views[0])
	}
	if got := n.nodes[lead].service.Term; got != term {
		t.Errorf("got term %d, want %d", got, term)
	}
	if n.nodes[follower].service.Dropped[DropDisk] == 0 {
		t.Error("the messages that the suspended node dropped were not counted")
	}
}

// On an overloaded machine, pauses and elections recur more often than Timing.Gone (rule R37).
func TestSilenceOutlastsPausesAndElections(t *testing.T) {
	for name, disturb := range map[string]func(n *serviceNet){
		"pauses": func(n *serviceNet) {
			for _, at := range n.nodes {
				at.paused = n.now + 100*msec
			}
		},
		"elections": func(n *serviceNet) { n.nodes[n.mustLead()].paused = n.now + 200*msec },
	} {
		n := newServiceNet(t, 5, 3)
		dead := (n.mustLead() + 1) % 5
		n.kill(dead)
		for i := range n.nodes {
			n.add(0, happening{node: i, event: Event{Kind: PeerParted, To: dead}})
		}

		for range 8 {
			disturb(n)
			n.run(400*msec, nil)
		}

		leader := &n.nodes[n.mustLead()].service
		for node, presence := range presenceOf(leader, n.now) {
			if got, want := presence == Gone, node == dead; got != want {
				t.Errorf("%s: node %d: got gone = %t, want %t", name, node, got, want)
			}
			if got, want := responds(leader, node, n.now), node != dead; got != want {
				t.Errorf("%s: node %d: got responds = %t, want %t", name, node, got, want)
			}
		}
	}
}

// A single long pause proves nothing about the other nodes, whose messages may be waiting.
func TestLongPauseIsNotSilence(t *testing.T) {
	n := newServiceNet(t, 3, 4)
	lead := n.mustLead()
	now := n.now + 10*DefaultTiming.Gone
	service, _ := Step(n.nodes[lead].service, &Event{Kind: Ticked, Now: now}, nil)

	for node, presence := range presenceOf(&service, now) {
		if !responds(&service, node, now) {
			t.Errorf("node %d counts as silent, want it to respond", node)
		}
		if presence != Present {
			t.Errorf("node %d has presence %d, want it present", node, presence)
		}
	}
}

func TestDropsAreCountedByReason(t *testing.T) {
	n := newServiceNet(t, 3, 5)
	lead := n.mustLead()
	former := n.nodes[(lead+1)%3].member
	n.replaceStore((lead + 1) % 3)
	service := n.nodes[lead].service
	other := n.nodes[(lead+2)%3].member

	response := func(from, to uint64) []byte {
		return marshal(&raftpb.Message{Type: raftpb.MsgHeartbeatResp.Enum(), From: &from, To: &to, Term: &service.Term})
	}
	const laterKind = 50
	proposal := &raftpb.Message{Type: raftpb.MsgProp.Enum(), From: new(other),
		Entries: []*raftpb.Entry{{Data: EncodeEntry(laterKind)}}}
	proposal.To = proto.Uint64(service.Self)

	for drop, data := range map[Drop][]byte{
		DropMalformed:    {0xff},
		DropMisaddressed: response(other, former),
		DropReplaced:     response(former, service.Self),
		DropUnknown:      response(memberID(7, 9), service.Self),
		DropVersion:      marshal(proposal),
	} {
		want := service.Dropped
		want[drop]++
		service, _ = Step(service, &Event{Kind: MessageReceived, Data: data, Now: n.now}, nil)
		if service.Dropped != want {
			t.Errorf("%s: got the counts %v, want %v", DropNames[drop], service.Dropped, want)
		}
	}
}

// A member without a vote cannot campaign, so its leader must act. An unhealthy disk must not keep it changing.
func TestLeaderYieldsToALearnerWithoutProgress(t *testing.T) {
	n, lead := newNetOfVersion(t, 3, 2, shard.NewestVersion)
	leaver := (lead + 1) % 3
	n.beginReplace(leaver)
	n.wantNonVoters(leaver)

	n.cut = func(from, to int) bool { return from == leaver && to == lead }
	n.propose(leaver, 1, flip)
	if !n.run(DefaultTiming.Stalled+500*msec, n.agreed(1, 2)) {
		t.Fatalf("the learner's proposal was not decided; node %d leads, and node %d led", n.leader(), lead)
	}

	n.cut = nil
	n.add(0, happening{node: leaver, event: Event{Kind: DiskChanged, Unhealthy: true}})
	n.run(4*DefaultTiming.Stalled, nil)
	term := n.nodes[lead].service.Term
	n.run(3*DefaultTiming.Stalled, nil)
	if got := n.nodes[lead].service.Term; got != term {
		t.Errorf("the term is still rising, from %d to %d", term, got)
	}
}
