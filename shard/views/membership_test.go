package views

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"tandem/shard"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// joined reports whether all live nodes know node i's store as a member, and the membership change is complete.
func (n *serviceNet) joined(i int) func() bool {
	return func() bool {
		for _, at := range n.nodes {
			if at.alive && (len(at.state.Members) == 0 || at.state.Members[i] != n.nodes[i].member ||
				len(at.service.Conf.VotersOutgoing)+len(at.service.Conf.Learners) > 0) {
				return false
			}
		}
		return true
	}
}

// hello makes the store of node i ask every node to let it join, as a real node does.
func (n *serviceNet) hello(i int) {
	for to, at := range n.nodes {
		if to != i && at.alive {
			n.add(msec, happening{node: to, event: Event{Kind: JoinAsked, Member: n.nodes[i].member}})
		}
	}
}

func TestServiceWipedNodeJoins(t *testing.T) {
	for seed := range uint64(30) {
		n := newServiceNet(t, 3+2*int(seed%2), seed)
		n.loss = 0.1 * float64(seed%3)
		n.run(n.chance.Int64N(1000*msec), nil)
		n.mustLead()
		n.run(300*msec, nil)
		i := n.chance.IntN(n.l.Nodes)
		old, disk := n.nodes[i].member, n.nodes[i].disk
		before := n.nodes[(i+1)%n.l.Nodes].state
		n.wipe(i)
		n.start(i)
		for tries := 0; !n.joined(i)(); tries++ {
			if tries == 60 {
				t.Fatalf("seed %d: store %x did not become a member", seed, n.nodes[i].member)
			}
			n.hello(i)
			switch { // inject a fault while the store is joining
			case seed%5 == 1 && tries == 7+int(seed)%3:
				n.wipe(i)
				n.start(i)
			case seed%5 == 2 && tries == 6+int(seed)%5:
				lead := n.mustLead()
				n.kill(lead)
				n.start(lead)
			case seed%5 == 3 && tries == 8:
				n.kill(i)
				n.start(i)
			}
			n.run(80*msec, n.joined(i))
		}
		n.loss = 0
		n.same()
		for s, v := range n.nodes[i].state.Views {
			was := before.Views[s]
			want := was
			if was.Leader == i || was.Backup == i {
				want = shard.View{Epoch: was.Epoch + uint64(len(n.nodes[i].state.Replaced)), Leader: was.Leader + was.Backup - i,
					Backup: i, InSync: false}
			}
			if v != want {
				t.Errorf("seed %d: shard %d: got view %v after %v, want the new store as an out-of-sync backup", seed, s, v, was)
			}
		}
		// The new store votes, so one of the other nodes may fail.
		n.kill((i + 1) % n.l.Nodes)
		s := i // the replaced node is this shard's out-of-sync backup
		epoch := n.nodes[i].state.Views[s].Epoch + 1
		n.propose(i, s, flip)
		if !n.run(1000*msec, n.agreed(s, epoch)) {
			t.Fatalf("seed %d: no proposal commits with the new member's vote", seed)
		}
		n.start((i + 1) % n.l.Nodes)
		n.same()
		// If the old data directory is restored, every node ignores it.
		n.kill(i)
		newest := n.nodes[i].disk
		n.nodes[i].member, n.nodes[i].disk = old, disk
		n.start(i)
		term := n.nodes[n.mustLead()].service.Term
		for range 10 {
			n.hello(i)
			n.run(100*msec, nil)
		}
		if at := n.nodes[n.mustLead()]; at.service.Term != term && seed%5 != 2 || at.state.Members[i] == old {
			t.Errorf("seed %d: the old store disrupted the cluster: term is %d, was %d", seed, at.service.Term, term)
		}
		n.kill(i)
		n.nodes[i].member, n.nodes[i].disk = slices.Max([]uint64{n.nodes[(i+1)%n.l.Nodes].state.Members[i]}), newest
		n.start(i)
		n.same()
	}
}

// A completed membership change stays completed after a restart of all nodes, even if nothing was stored since. If the
// nodes resumed in the middle of the change, the lost store would still count as a voter.
func TestCompletedMembershipChangeSurvivesRestart(t *testing.T) {
	n := newServiceNet(t, 3, 31)
	n.mustLead()
	n.run(300*msec, nil)
	n.wipe(1)
	n.start(1)
	for range 30 {
		n.hello(1)
		n.run(80*msec, n.joined(1))
	}
	if !n.joined(1)() {
		t.Fatal("the new store did not join")
	}
	n.run(50*msec, nil) // let the nodes persist the change
	for i := range n.nodes {
		n.kill(i)
	}
	n.kill(0)
	n.nodes[0].disk = map[string][]byte{} // node 0 cannot tell the others about the change
	n.start(1)
	n.start(2)
	if !n.run(2000*msec, func() bool { return n.nodes[1].state.Index > 0 && n.nodes[2].state.Index > 0 }) {
		t.Errorf("the other two nodes reach no quorum; their configurations are %v and %v", n.nodes[1].service.Conf, n.nodes[2].service.Conf)
	}
}

func TestServiceRefusesToLoseTheOnlyCopy(t *testing.T) {
	n := newServiceNet(t, 3, 5)
	n.mustLead()
	n.propose(1, 1, func(v shard.View) shard.View { v.InSync = false; return v }) // node 1 leads shard 1 alone
	n.run(200*msec, nil)
	n.wipe(1)
	n.start(1)
	for range 20 {
		n.hello(1)
		n.run(100*msec, nil)
	}
	if n.nodes[0].state.Members[1] == n.nodes[1].member {
		t.Error("the new store became a member")
	}
	if notes := slices.Concat(n.nodes[0].notes, n.nodes[2].notes); len(notes) != 1 {
		t.Errorf("got log lines %q, want exactly one", notes)
	}
}

// TestServiceIgnoresForeignMessages sends well-formed messages that are for another store, or come from a non-member.
func TestServiceIgnoresForeignMessages(t *testing.T) {
	n := newServiceNet(t, 3, 13)
	n.mustLead()
	n.run(300*msec, nil)
	n.wipe(1)
	n.start(1)
	other := n.nodes[1].member + 1<<16
	for range 3 {
		n.hello(1)
		n.add(0, happening{node: 0, event: Event{Kind: JoinAsked, Member: other - 1}}) // node 0 already has a store
		n.run(400*msec, nil)
	}
	n.same()
	if !n.joined(1)() || n.joined(0)() != n.joined(1)() {
		t.Fatal("the new store did not join")
	}
	to := n.nodes[0]
	ask := func(self, from uint64) int {
		c := to.service
		m := &raftpb.Message{Type: raftpb.MsgPreVote.Enum(), To: proto.Uint64(self), From: proto.Uint64(from),
			Term: proto.Uint64(c.Term + 5), LogTerm: proto.Uint64(c.Term + 4), Index: proto.Uint64(1 << 20)}
		data, _ := proto.Marshal(m)
		_, out := Step(c, &Event{Kind: MessageReceived, Now: n.now, Data: data}, nil)
		return len(out)
	}
	n.kill(1)
	n.kill(2)
	n.run(70*msec, nil) // node 0 no longer knows a leader, or has stepped down
	n.run(400*msec, nil)
	old := to.state.Replaced[0]
	if got := []int{ask(to.member, n.nodes[2].member), ask(to.member, old),
		ask(to.member+1<<16, n.nodes[2].member)}; !slices.Equal(got, []int{1, 0, 0}) {
		t.Errorf("got %d responses to a member, a replaced store and a misaddressed message; want [1 0 0]", got)
	}
	fresh, err := Load(Process{Member: shard.MemberID(0, [16]byte{99}), Most: InitialVersion}, n.l, DefaultTiming, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	to.service = fresh
	if got := ask(fresh.Self, n.nodes[2].member); got != 0 {
		t.Error("a store that is not a member yet voted")
	}
}

func TestServiceDoesNotReplaceLiveStore(t *testing.T) {
	n := newServiceNet(t, 3, 14)
	lead := n.mustLead()
	for range 10 {
		for node := range 3 {
			n.add(0, happening{node: lead, event: Event{Kind: JoinAsked, Member: shard.MemberID(node, [16]byte{77})}})
		}
		n.run(100*msec, nil)
	}
	if at := n.nodes[lead]; len(at.service.Conf.Learners) > 0 || len(at.state.Replaced) > 0 {
		t.Errorf("got configuration %v and state %v, want no learner and no replaced store", at.service.Conf, at.state)
	}
}

// TestServiceSurvivesMalformedMessages sends invented and randomly mutated messages. None of them may stop a node.
func TestServiceSurvivesMalformedMessages(t *testing.T) {
	n := newServiceNet(t, 3, 9)
	n.mustLead()
	chance := rand.New(rand.NewPCG(2, 2))
	kinds := slices.Sorted(func(yield func(int32) bool) {
		for k := range raftpb.MessageType_name {
			if !yield(k) {
				return
			}
		}
	})
	number := func() *uint64 {
		return proto.Uint64([]uint64{0, 1, 2, 3, 1 << 40, 1 << 62, 1<<64 - 1, n.nodes[0].service.Term}[chance.IntN(8)])
	}
	for range 20000 {
		to := chance.IntN(3)
		m := &raftpb.Message{Type: raftpb.MessageType(kinds[chance.IntN(len(kinds))]).Enum(),
			To: proto.Uint64(n.nodes[to].member), From: proto.Uint64(n.nodes[(to+1)%3].member),
			Term: proto.Uint64(uint64(chance.IntN(3))), Index: number(), LogTerm: number(), Commit: number(),
			RejectHint: number(), Reject: proto.Bool(chance.IntN(2) == 0)}
		if chance.IntN(2) == 0 {
			m.Entries = []*raftpb.Entry{{Type: raftpb.EntryType(chance.IntN(3)).Enum(), Index: number(), Term: number(),
				Data: []byte("garbage")}}
		}
		if chance.IntN(2) == 0 {
			m.Snapshot = &raftpb.Snapshot{Data: []byte("garbage"), Metadata: &raftpb.SnapshotMetadata{Index: number(),
				Term: number(), ConfState: &raftpb.ConfState{Voters: []uint64{*number(), *number()}}}}
		}
		if chance.IntN(4) == 0 {
			m.Context = []byte("x")
		}
		// Leave out the commit index. A node trusts it, and would rightly stop as a stale copy if it were too high (see
		// TestServiceLostItsLog).
		if m.GetType() == raftpb.MsgHeartbeat {
			m.Commit = nil
		}
		data, _ := proto.Marshal(m)
		if chance.IntN(2) == 0 {
			data[chance.IntN(len(data))] = byte(chance.Uint32())
		}
		n.add(0, happening{node: to, event: Event{Kind: MessageReceived, Data: data}})
		n.run(msec/10, nil)
	}
	n.run(1000*msec, nil)
	for i, at := range n.nodes {
		if at.service.Stopped {
			t.Errorf("node %d stopped: %q", i, at.notes)
		}
	}
	n.same()
}

// A store that rejoins in its next generation replaces no other store, and the log must not say that it does.
func TestRejoiningStoreIsNotLoggedAsReplacement(t *testing.T) {
	n := newServiceNet(t, 3, 5)
	n.same()
	at := n.nodes[2]
	n.kill(2)
	n.run(800*msec, nil)
	at.member, at.disk = shard.MemberOf(at.member, 1), map[string][]byte{}
	n.start(2)
	for range 40 { // repeat the join request until the store is a member
		for i := range 2 {
			n.add(0, happening{node: i, event: Event{Kind: JoinAsked, Member: at.member, Start: at.service.Mine.Start}})
		}
		n.run(50*msec, nil)
	}
	notes := strings.Join(slices.Concat(n.nodes[0].notes, n.nodes[1].notes), "\n")
	if n.nodes[0].state.Members[2] != at.member || strings.Contains(notes, "the place of") ||
		!strings.Contains(notes, "will rejoin with its data") || !strings.Contains(notes, "has rejoined with its data") {
		t.Errorf("got members %x and log %s, want the store to rejoin with its data", n.nodes[0].state.Members, notes)
	}
}
