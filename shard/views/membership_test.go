package views

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/shard"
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

// The faults that may strike while a store is joining.
const (
	wipedAgain = iota + 1
	leaderRestarts
	joinerRestarts
)

func TestServiceWipedNodeJoins(t *testing.T) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			fault := seed % 5 // two of five runs have none
			n := newServiceNet(t, threeOrFive(seed), seed)
			n.loss = 0.1 * float64(seed%3)
			n.run(n.chance.Int64N(1*sec), nil)
			n.mustLead()
			n.run(300*msec, nil)

			i := n.chance.IntN(n.l.Nodes)
			neighbor := (i + 1) % n.l.Nodes
			at := n.nodes[i]
			old := *at
			before := n.nodes[neighbor].state.Views

			n.wipe(i)
			n.start(i)
			n.joinDespite(i, fault, seed)
			n.loss = 0
			n.same()

			// The new store is an out-of-sync backup wherever the old one had a role.
			for s, got := range at.state.Views {
				want := before[s]
				if want.Leader == i {
					want.Leader, want.Backup = want.Backup, want.Leader
				}
				if want.Backup == i {
					want.Epoch += uint64(len(at.state.Replaced))
					want.InSync = false
				}
				if got != want {
					t.Errorf("shard %d: got view %+v, want %+v", s, got, want)
				}
			}

			// It votes, so one of the other nodes may fail.
			n.kill(neighbor)
			n.mustCommit(i, i)
			n.start(neighbor)
			n.same()

			// If the old data directory is restored, every node ignores it.
			current := *at
			n.restartOn(i, old)
			term := n.nodes[n.mustLead()].service.Term
			for range 10 {
				n.hello(i)
				n.run(100*msec, nil)
			}
			lead := n.nodes[n.mustLead()]
			if got := lead.service.Term; got != term && fault != leaderRestarts {
				t.Errorf("with the old store running: got term %d, want %d", got, term)
			}
			if lead.state.Members[i] == old.member {
				t.Errorf("the old store %x is a member again", old.member)
			}

			n.restartOn(i, current)
			n.same()
		})
	}
}

// restartOn restarts node i on the store that it had at an earlier time.
func (n *serviceNet) restartOn(i int, earlier serviceNode) {
	n.nodes[i].member = earlier.member
	n.nodes[i].disk = earlier.disk
	n.restart(i)
}

// joinDespite makes node i's store a member. The fault strikes at a time that varies with the seed.
func (n *serviceNet) joinDespite(i int, fault, seed uint64) {
	for tries := uint64(0); !n.joined(i)(); tries++ {
		if tries == 60 {
			n.t.Fatalf("store %x did not become a member", n.nodes[i].member)
		}

		n.hello(i)
		switch {
		case fault == wipedAgain && tries == 7+seed%3:
			n.wipe(i)
			n.start(i)
		case fault == leaderRestarts && tries == 8:
			n.restart(n.mustLead())
		case fault == joinerRestarts && tries == 8:
			n.restart(i)
		}
		n.run(80*msec, n.joined(i))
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
	n.nodes[0].disk = map[string][]byte{} // node 0 cannot tell the others about the change
	n.start(1)
	n.start(2)

	if !n.run(2*sec, func() bool { return n.nodes[1].state.Index > 0 && n.nodes[2].state.Index > 0 }) {
		t.Errorf("the other two nodes reach no quorum; their configurations are %v and %v",
			n.nodes[1].service.Conf, n.nodes[2].service.Conf)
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

func TestServiceDoesNotReplaceLiveStore(t *testing.T) {
	n := newServiceNet(t, 3, 14)
	lead := n.mustLead()

	for range 10 {
		for node := range 3 {
			n.add(0, happening{node: lead, event: Event{Kind: JoinAsked, Member: memberID(node, 77)}})
		}
		n.run(100*msec, nil)
	}

	if got := n.nodes[lead].service.Conf.Learners; len(got) > 0 {
		t.Errorf("got learners %x, want none", got)
	}
	if got := n.nodes[lead].state.Replaced; len(got) > 0 {
		t.Errorf("got replaced stores %x, want none", got)
	}
}

// A store that rejoins in its next generation replaces no other store, and the log must not say that it does.
func TestRejoiningStoreIsNotLoggedAsReplacement(t *testing.T) {
	n := newServiceNet(t, 3, 5)
	n.same()
	at := n.nodes[2]
	n.kill(2)
	n.run(800*msec, nil)

	at.member = shard.MemberOf(at.member, 1)
	at.disk = map[string][]byte{}
	n.start(2)
	for range 40 { // repeat the join request until the store is a member
		for i := range 2 {
			n.add(0, happening{node: i, event: Event{Kind: JoinAsked, Member: at.member, Start: at.service.Mine.Start}})
		}
		n.run(50*msec, nil)
	}

	if got := n.nodes[0].state.Members[2]; got != at.member {
		t.Errorf("got member %x, want %x", got, at.member)
	}
	notes := strings.Join(slices.Concat(n.nodes[0].notes, n.nodes[1].notes), "\n")
	wantText(t, notes, "will rejoin with its data")
	wantText(t, notes, "has rejoined with its data")
	if strings.Contains(notes, "the place of") {
		t.Errorf("got log %q, want no mention of a replacement", notes)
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

// Rule R49. The new store has none of the writes that the witness held.
func TestReplacedWitnessLeavesTheView(t *testing.T) {
	state := resizedState()
	state.Views[0] = shard.View{Epoch: 4, Backup: 1, Witness: shard.Witness{Node: 3, Named: 4}}

	state, _ = replaceMember(state, memberID(3, 9))
	if got, want := state.Views[0], (shard.View{Epoch: 5, Backup: 1}); got != want {
		t.Errorf("got the view %+v, want %+v", got, want)
	}
}

func TestMemberID(t *testing.T) {
	const want = 0x010203040506_00_05 // six bytes of the store, its generation, and the node plus one

	if got := shard.MemberID(4, [16]byte{1, 2, 3, 4, 5, 6, 7}); got != want {
		t.Errorf("got member id %x, want %x", got, want)
	}
	if got := shard.NodeOf(want); got != 4 {
		t.Errorf("got node %d, want 4", got)
	}
	if got := shard.NodeOf(0); got != shard.NoNode {
		t.Errorf("without a member: got node %d, want NoNode", got)
	}
}

// A store can rejoin at most 254 times. Generation 255 is reserved for the operator, and after it the count resumes
// where it was.
func TestNextGeneration(t *testing.T) {
	for _, c := range []struct {
		name                     string
		generation, before, want uint8
		ok                       bool
	}{
		{name: "the first rejoin", generation: 0, before: 0, want: 1, ok: true},
		{name: "the second", generation: 1, before: 1, want: 2, ok: true},
		{name: "the last", generation: 253, before: 253, want: 254, ok: true},
		{name: "one too many", generation: 254, before: 254, want: 254},
		{name: "the first after the operator's", generation: shard.Displaces, before: 0, want: 1, ok: true},
		{name: "a later one after the operator's", generation: shard.Displaces, before: 7, want: 8, ok: true},
		{name: "one too many after the operator's", generation: shard.Displaces, before: 254, want: 254},
	} {
		got, ok := shard.NextGeneration(c.generation, c.before)
		if got != c.want {
			t.Errorf("%s: got generation %d, want %d", c.name, got, c.want)
		}
		if ok != c.ok {
			t.Errorf("%s: got ok = %t, want %t", c.name, ok, c.ok)
		}
	}
}
