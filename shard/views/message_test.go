package views

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"google.golang.org/protobuf/proto"
	"tandem/shard"
)

// A proposal that some member could not read is dropped, both by the proposer and by the leader.
func TestUnreadableProposalsAreDropped(t *testing.T) {
	const laterKind = 50

	n := newServiceNet(t, 3, 22)
	n.same()
	lead := n.mustLead()
	follower := n.nodes[(lead+1)%3].member
	c := n.nodes[lead].service
	c.Mine.Rules = map[uint64]EntryRule{EntryViews: EntryRules[EntryViews], laterKind: {Since: shard.OldestVersion + 1}}

	wantDropped := func(what string, e Event) {
		var out []Effect
		c, out = Step(c, &e, nil)
		if slices.ContainsFunc(out, func(effect Effect) bool { return effect.Kind == Save }) {
			t.Errorf("%s: the proposal was saved, want it dropped", what)
		}
	}

	for name, entry := range map[string][]byte{
		"of a later version": EncodeEntry(laterKind),
		"unknown":            EncodeEntry(unknownKind),
		"of another format":  packNumbers([]uint64{entryFormat + 1, EntryViews}),
		"garbage":            []byte("garbage"),
		"empty":              {},
	} {
		forwarded := marshal(&raftpb.Message{Type: raftpb.MsgProp.Enum(), To: proto.Uint64(c.Self),
			From: proto.Uint64(follower), Entries: []*raftpb.Entry{{Data: entry}}})
		wantDropped(name+", from a follower", Event{Kind: MessageReceived, Data: forwarded, Now: n.now})

		if len(entry) > 0 { // otherwise the event stands for an empty list of views, which is readable
			wantDropped(name+", from the leader", Event{Kind: ProposalAsked, Entry: entry, Now: n.now})
		}
	}
}

// TestServiceIgnoresForeignMessages sends well-formed messages that are for another store, or come from a non-member.
func TestServiceIgnoresForeignMessages(t *testing.T) {
	const anotherStore = 1 << 16 // added to a member id, it gives another store of the same node

	// Node 1 gets a new store, while a second store of node 0 asks to join in vain.
	n := newServiceNet(t, 3, 13)
	n.mustLead()
	n.run(300*msec, nil)
	n.wipe(1)
	n.start(1)
	rival := n.nodes[1].member + anotherStore - 1 // the lowest bits are the node
	for range 3 {
		n.hello(1)
		n.add(0, happening{node: 0, event: Event{Kind: JoinAsked, Member: rival}})
		n.run(400*msec, nil)
	}
	n.same()
	for i := range 2 {
		if !n.joined(i)() {
			t.Fatalf("the running store of node %d is not a member", i)
		}
	}

	// Without a leader, node 0 answers requests for votes.
	n.kill(1)
	n.kill(2)
	n.run(470*msec, nil)
	voter := n.nodes[0].service
	peer := n.nodes[2].member
	fresh, err := Load(Process{Member: memberID(0, 99), Most: InitialVersion}, n.l, DefaultTiming, nil, 0)
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		name     string
		receiver Service
		to, from uint64
		want     int
	}{
		{name: "from a member", receiver: voter, to: voter.Self, from: peer, want: 1},
		{name: "from a replaced store", receiver: voter, to: voter.Self, from: n.nodes[0].state.Replaced[0]},
		{name: "for another store", receiver: voter, to: voter.Self + anotherStore, from: peer},
		{name: "to a store that is not a member yet", receiver: fresh, to: fresh.Self, from: peer},
	} {
		term := c.receiver.Term
		request := marshal(&raftpb.Message{Type: raftpb.MsgPreVote.Enum(), To: proto.Uint64(c.to), From: proto.Uint64(c.from),
			Term: proto.Uint64(term + 5), LogTerm: proto.Uint64(term + 4), Index: proto.Uint64(1 << 20)}) // far ahead

		_, out := Step(c.receiver, &Event{Kind: MessageReceived, Now: n.now, Data: request}, nil)
		if len(out) != c.want {
			t.Errorf("%s: got %d responses, want %d", c.name, len(out), c.want)
		}
	}
}

// TestServiceSurvivesMalformedMessages sends invented and randomly mutated messages. None of them may stop a node.
func TestServiceSurvivesMalformedMessages(t *testing.T) {
	n := newServiceNet(t, 3, 9)
	n.mustLead()
	chance := rand.New(rand.NewPCG(2, 2))
	kinds := slices.Sorted(maps.Keys(raftpb.MessageType_name))
	number := func() *uint64 {
		choices := []uint64{0, 1, 2, 3, 1 << 40, 1 << 62, math.MaxUint64, n.nodes[0].service.Term}
		return proto.Uint64(choices[chance.IntN(len(choices))])
	}

	for range 20_000 {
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

	n.run(1*sec, nil)
	for i, at := range n.nodes {
		if at.service.Stopped {
			t.Errorf("node %d stopped: %q", i, at.notes)
		}
	}
	n.same()
}
