package views

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/shard"
)

// A stale copy of a store stops before it sends anything if a peer reports a later start of that store. If no peer
// does, it stops when its own start entry in the Raft log is ignored.
func TestStaleCopyIsDetected(t *testing.T) {
	for _, told := range []bool{true, false} {
		n := newServiceNet(t, 3, 23)
		n.same()
		i := (n.mustLead() + 1) % 3
		copied := map[string][]byte{}
		for key, value := range n.nodes[i].disk {
			copied[key] = value
		}
		nonces := n.nodes[i].nonces
		n.kill(i)
		n.run(50*msec, nil)
		n.start(i)
		n.same()
		known := n.nodes[i].service.Mine.Start
		n.kill(i)
		n.nodes[i].disk, n.nodes[i].nonces = copied, nonces // the copy continues from its own start number
		n.start(i)
		if !told { // no peer reports the start that it knows
			for k := range n.queue {
				if h := &n.queue[k]; h.node == i && h.event.Kind == PeerGreeted {
					h.event.Start = Start{}
				}
			}
		}
		n.run(1000*msec, func() bool { return n.nodes[i].service.Stopped })
		at := n.nodes[i]
		if at.state.Index > 0 || !at.service.Stopped || !strings.Contains(strings.Join(at.notes, " "), "and this is start") {
			t.Errorf("told by a peer: %v; got log %q and state index %d, want the node stopped without a state", told, at.notes, at.state.Index)
		}
		if told && !strings.Contains(at.notes[0], fmt.Sprintf("node %d knows start", (i+1)%3)) &&
			!strings.Contains(at.notes[0], fmt.Sprintf("node %d knows start", (i+2)%3)) {
			t.Errorf("got log %q, want it to name the peer that knows a later start", at.notes)
		}
		if last := n.nodes[(i+1)%3].service.State.Starts[i]; last != known {
			t.Errorf("the other nodes have recorded start %v, want %v", last, known)
		}
	}
}

// A stale copy may have been started so often that its start number is the highest. It may also repeat its handshake,
// on another connection or after a lost response. So a handshake must not change the start that the peer knows. The
// peer records a new start only once that process has passed the check for a stale copy and takes part in the cluster.
func TestAGreetingAloneDoesNotCount(t *testing.T) {
	n := newServiceNet(t, 3, 23)
	n.same()
	c, member := n.nodes[0].service, n.nodes[1].member
	known, copied := KnownStart(c, member), Start{Number: 9, Nonce: 99}
	for range 2 {
		c, _ = Step(c, &Event{Kind: JoinAsked, Member: member, Start: copied, Now: n.now}, nil)
		if got := KnownStart(c, member); got != known || known == (Start{}) {
			t.Errorf("after a join request: got known start %v, want %v", got, known)
		}
	}
	c, _ = Step(c, &Event{Kind: StartHeard, Member: member, Start: copied, Now: n.now}, nil)
	if got := KnownStart(c, member); got != copied {
		t.Errorf("after StartHeard: got known start %v, want %v", got, copied)
	}
}

// A recorded start applies to one store only. A replacement, which this node may learn of from a snapshot, counts its
// starts from the beginning.
func TestAReplacedStoreIsForgotten(t *testing.T) {
	n := newServiceNet(t, 3, 23)
	n.same()
	c, member := n.nodes[0].service, n.nodes[1].member
	c, _ = Step(c, &Event{Kind: StartHeard, Member: member, Start: Start{Number: 9, Nonce: 99}, Now: n.now}, nil)
	next := shard.MemberID(1, [16]byte{9})
	c.State.Members, c.State.Starts = slices.Clone(c.State.Members), slices.Clone(c.State.Starts)
	c.State.Members[1], c.State.Starts[1] = next, Start{}
	if got := KnownStart(c, next); got != (Start{}) {
		t.Errorf("new store: got known start %v, want none", got)
	}
}

// Nothing is sent to a node until it has reported which start of this store it knows.
func TestNothingIsSentBeforeHandshake(t *testing.T) {
	members := []uint64{shard.MemberID(0, [16]byte{1}), shard.MemberID(1, [16]byte{2}), shard.MemberID(2, [16]byte{3})}
	c, err := Load(Process{members[0], Start{1, 1}, nil, InitialVersion, InitialVersion, EntryRules},
		shard.Layout{Nodes: 3, Shards: 3},
		DefaultTiming, InitialEntries(shard.Layout{Nodes: 3, Shards: 3}, members), 0)
	if err != nil {
		t.Fatal(err)
	}
	sent := []int{}
	feed := func(kind EventKind, to int, now int64) {
		var out []Effect
		c, out = Step(c, &Event{Kind: kind, To: to, Now: now}, nil)
		for ; len(out) > 0; out = out[1:] {
			if out[0].Kind == SendMessage {
				sent = append(sent, out[0].To)
			}
			if out[0].Kind == Save {
				var more []Effect
				c, more = Step(c, &Event{Kind: Saved, Now: now}, nil)
				out = append(out, more...)
			}
		}
	}
	run := func(from, to int64) []int {
		sent = nil
		for now := from; now < to; now += 10 * msec {
			feed(Ticked, 0, now)
		}
		slices.Sort(sent)
		return slices.Compact(sent)
	}
	if to := run(0, 500*msec); len(to) > 0 {
		t.Errorf("before any handshake: sent to %v, want no node", to)
	}
	feed(PeerGreeted, 2, 500*msec)
	if to := run(500*msec, 1500*msec); !slices.Equal(to, []int{2}) {
		t.Errorf("after the handshake with node 2: sent to %v, want [2]", to)
	}
	feed(PeerParted, 2, 1500*msec)
	if to := run(1510*msec, 2500*msec); len(to) > 0 {
		t.Errorf("after node 2 disconnected: sent to %v, want no node", to)
	}
}

// A copy of a running store is detected by its Raft log, which is shorter than what the leader knows it to have stored.
func TestServiceLostItsLog(t *testing.T) {
	n := newServiceNet(t, 3, 24)
	n.same()
	lead := n.mustLead()
	i := (lead + 1) % 3
	copied := map[string][]byte{}
	for key, value := range n.nodes[i].disk {
		copied[key] = value
	}
	for s := range 5 {
		n.propose(lead, s, flip)
		n.run(100*msec, nil)
	}
	n.same()
	n.kill(i)
	n.nodes[i].disk = copied
	n.start(i)
	if !n.run(1000*msec, func() bool { return n.nodes[i].service.Stopped }) ||
		!strings.Contains(n.nodes[i].notes[0], "this store had the Raft log up to") {
		t.Errorf("got log %q, want the node to stop because its Raft log is too short", n.nodes[i].notes)
	}
}

// A copy with a short Raft log is also detected if the leader joined after the copy was made, so that the copy does not
// know it as a member.
func TestServiceLostItsLogBeforeTheLeaderJoined(t *testing.T) {
	n := newServiceNet(t, 3, 28)
	n.same()
	i := (n.mustLead() + 1) % 3
	j := (i + 1) % 3
	copied := map[string][]byte{}
	for key, value := range n.nodes[i].disk {
		copied[key] = value
	}
	n.replaceStore(j)
	for tries := 0; n.mustLead() != j && tries < 60; tries++ {
		lead := n.mustLead()
		n.kill(lead)
		n.run(2000*msec, func() bool { return n.nodes[j].service.Lead != n.nodes[lead].member })
		n.start(lead)
		n.same()
	}
	if n.mustLead() != j {
		t.Fatalf("got leader %d, want %d", n.mustLead(), j)
	}
	n.propose(j, 0, flip)
	n.same()
	n.kill(i)
	n.nodes[i].disk = copied
	n.start(i)
	if !n.run(1000*msec, func() bool { return n.nodes[i].service.Stopped }) ||
		!strings.Contains(n.nodes[i].notes[len(n.nodes[i].notes)-1], "this store had the Raft log up to") {
		t.Errorf("got log %q, want the node to stop because its Raft log is too short", n.nodes[i].notes)
	}
}

// A member that joined later can lose all its Raft state, for example if its WAL is lost before the first flush. The
// store must find that out from the Raft leader's messages, or it would wait forever to join under an id that is
// already a member.
func TestServiceLostAllOfItsState(t *testing.T) {
	n := newServiceNet(t, 3, 27)
	n.same()
	i := (n.mustLead() + 1) % 3
	n.replaceStore(i)
	n.kill(i)
	n.nodes[i].disk = map[string][]byte{}
	n.start(i)
	n.hello(i)
	if !n.run(2000*msec, func() bool { return n.nodes[i].service.Stopped }) || len(n.nodes[i].notes) == 0 ||
		!strings.Contains(n.nodes[i].notes[len(n.nodes[i].notes)-1], "this store had the Raft log up to") {
		t.Errorf("got stopped = %v and log %q, want the node to stop because its Raft log is too short", n.nodes[i].service.Stopped, n.nodes[i].notes)
	}
}
