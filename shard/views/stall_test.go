package views

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"tandem/internal/slow"
)

// A stall of all disks blocks the leader, and also the candidate that is storing its own vote. Whichever is heard first
// after the stall, the cluster does not wait for another election timeout (rule R12).
func TestServiceAfterAStallOfACandidate(t *testing.T) {
	slow.Test(t, "it simulates 600 clusters to find the slowest election")
	const limit = 40 * time.Millisecond // an election timeout is at least 60 ms

	for _, nodes := range []int{3, 5} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			var longest time.Duration
			for seed := range uint64(300) {
				longest = max(longest, commitAfterStall(t, nodes, seed))
			}

			t.Logf("agreed %v after the stall at the latest", longest)
			if longest > limit {
				t.Errorf("the slowest commit took %v after the stall, want at most %v", longest, limit)
			}
		})
	}
}

// commitAfterStall stalls all disks and proposes a view shortly before they recover. It returns how long after the
// stall all nodes know that view.
func commitAfterStall(t *testing.T, nodes int, seed uint64) time.Duration {
	const shortly = 10 * msec

	n := newServiceNet(t, nodes, seed)
	n.disk = msec
	n.same()
	lead := n.mustLead()
	n.run(n.chance.Int64N(20*msec), nil)

	lasts := 80*msec + n.chance.Int64N(40*msec)
	n.stalled = n.now + lasts
	n.add(0, happening{node: lead, event: Event{Kind: DiskChanged, Unhealthy: true}})
	n.add(lasts-n.chance.Int64N(shortly), happening{node: lead, event: Event{Kind: DiskChanged}})
	n.run(lasts-shortly, nil)

	i, s := n.chance.IntN(nodes), n.chance.IntN(n.l.Shards)
	epoch := n.nodes[i].state.Views[s].Epoch + 1
	n.propose(i, s, flip)
	n.run(shortly, nil)

	endedAt := n.now
	if !n.run(1*sec, n.agreed(s, epoch)) {
		t.Fatalf("seed %d: the proposal was not committed", seed)
	}

	return time.Duration(n.now - endedAt)
}

// A pre-vote from the leader shows that it no longer leads, however recent its last heartbeat (rule R12).
func TestPreVoteFromDeposedLeaderIsGranted(t *testing.T) {
	n := newServiceNet(t, 3, 1)
	n.same()
	lead := n.mustLead()

	for from, granted := range map[int]bool{lead: true, (lead + 1) % 3: false} {
		at := n.nodes[(lead+2)%3]
		end, _ := at.service.Log.LastIndex()
		last, _ := at.service.Log.Term(end)
		data, _ := proto.Marshal(&raftpb.Message{Type: raftpb.MsgPreVote.Enum(), From: proto.Uint64(n.nodes[from].member),
			To: proto.Uint64(at.member), Term: proto.Uint64(at.service.Term + 1), Index: proto.Uint64(end),
			LogTerm: proto.Uint64(last)})

		service, out := Step(at.service, &Event{Kind: MessageReceived, Now: n.now, Data: data}, nil)
		at.service = service
		if got := slices.ContainsFunc(out, func(e Effect) bool { return e.Kind == SendMessage }); got != granted {
			t.Errorf("pre-vote from node %d while node %d leads: got a response = %v, want %v", from, lead, got, granted)
		}
	}
}

// The proposals of a leader that can send but not receive are not committed without its knowledge (rule R6).
func TestServiceLeaderThatHearsNobody(t *testing.T) {
	for seed := range uint64(50) {
		n := newServiceNet(t, 3, seed)
		n.same()
		lead := n.mustLead()
		epoch := n.nodes[lead].state.Views[0].Epoch + 1

		n.cut = func(_, to int) bool { return to == lead }
		n.run(80*msec, nil)
		n.propose(lead, 0, flip)
		other := n.nodes[(lead+1)%3]
		if !n.run(100*msec, n.replaced(lead)) {
			t.Fatalf("seed %d: no new leader 180 ms after the old one received its last message", seed)
		}

		n.run(1*sec, nil)
		if other.state.Views[0].Epoch >= epoch {
			t.Fatalf("seed %d: the proposal was committed although node %d, which made it, cannot learn that", seed, lead)
		}

		n.cut = nil
		if !n.run(1*sec, n.agreed(0, epoch)) {
			t.Fatalf("seed %d: the proposal was not committed after the partition healed", seed)
		}
	}
}

// If no node can send to the leader, the others elect a new one immediately, although its heartbeats still arrive. They
// do not wait for it to notice.
func TestUnreachableLeaderIsReplaced(t *testing.T) {
	for seed := range uint64(50) {
		n := newServiceNet(t, 3, seed)
		n.same()
		lead := n.mustLead()

		n.cut = func(_, to int) bool { return to == lead }
		for i, node := range n.nodes {
			if i != lead {
				node.service, _ = Step(node.service, &Event{Kind: PeerParted, To: lead, Now: n.now}, nil)
			}
		}
		if !n.run(80*msec, n.replaced(lead)) {
			t.Fatalf("seed %d: no other leader after 80 ms", seed)
		}
	}
}

// After a split vote, the first node in rank campaigns again immediately, instead of waiting for votes that cannot
// come.
func TestServiceSplitVotes(t *testing.T) {
	for seed := range uint64(50) {
		n := newServiceNet(t, 3, seed)
		n.same()
		lead := n.mustLead()
		n.kill(lead)
		n.run(5*msec, nil) // deliver the messages that the leader had already sent

		for _, node := range n.nodes {
			node.service.leaderHeardAt = n.now - 100*msec
			node.service.nextCampaign = 0
		}
		if !n.run(40*msec, n.replaced(lead)) {
			t.Fatalf("seed %d: no other leader after 40 ms", seed)
		}
	}
}

// A leader that steps down for lack of a quorum campaigns immediately, although it is last in rank (rule R12).
func TestServiceLeaderThatStepsDownStandsAgain(t *testing.T) {
	n := newServiceNet(t, 3, 1)
	n.same()
	leader := n.nodes[n.mustLead()]

	n.cut = func(_, _ int) bool { return true }
	if !n.run(1*sec, func() bool { return leader.service.Lead == 0 }) {
		t.Fatal("the leader did not step down without a quorum")
	}

	steppedDown := n.now
	if !n.run(30*msec, func() bool { return leader.service.campaignedAt >= steppedDown }) {
		t.Error("the former leader did not campaign within 30 ms")
	}
}

// Under load, a silence within the lag costs no election, but a dead leader is still replaced
// (rule R30).
func TestRaftKeepsItsLeaderUnderLoad(t *testing.T) {
	n := newServiceNet(t, 3, 1)
	n.same()
	lead := n.mustLead()
	n.messageLag = 600 * msec
	n.run(50*msec, nil)

	n.cut = func(_, _ int) bool { return true }
	lost := func() bool {
		return slices.ContainsFunc(n.nodes, func(at *serviceNode) bool { return at.service.Lead == 0 })
	}
	if n.run(500*msec, lost) {
		t.Fatal("a node lost its Raft leader in a silence of 500 ms")
	}

	n.cut = nil
	n.kill(lead)
	if !n.run(1*sec, n.replaced(lead)) {
		t.Error("no other leader a second after the leader was killed")
	}
}

// Even if no lag is measured, the elections wait longer until the votes have time to be synced (rule R30).
func TestElectionsOutgrowSlowSyncs(t *testing.T) {
	for seed := range uint64(5) {
		n := newServiceNet(t, 3, seed)
		n.same()
		lead := n.mustLead()

		n.disk = 900 * msec
		n.kill(lead)
		if !n.run(20*sec, n.replaced(lead)) {
			t.Errorf("seed %d: no leader 20 s after the last one was killed", seed)
		}
	}
}
