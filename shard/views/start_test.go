package views

import (
	"slices"
	"testing"
)

// A stale copy may have been started so often that its start number is the highest. It may also repeat its handshake,
// on another connection or after a lost response. So a handshake must not change the start that the peer knows. The
// peer records a new start only once that process has passed the check for a stale copy and takes part in the cluster.
func TestAGreetingAloneDoesNotCount(t *testing.T) {
	n := newServiceNet(t, 3, 23)
	n.same()
	c := n.nodes[0].service
	member := n.nodes[1].member
	copied := Start{Number: 9, Nonce: 99}
	known := KnownStart(c, member)
	if known == (Start{}) {
		t.Fatal("got no known start, want the member's first")
	}

	for range 2 {
		c, _ = Step(c, &Event{Kind: JoinAsked, Member: member, Start: copied, Now: n.now}, nil)
		if got := KnownStart(c, member); got != known {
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
	c := n.nodes[0].service
	member := n.nodes[1].member
	c, _ = Step(c, &Event{Kind: StartHeard, Member: member, Start: Start{Number: 9, Nonce: 99}, Now: n.now}, nil)

	next := memberID(1, 9)
	c.State.Members = slices.Clone(c.State.Members)
	c.State.Members[1] = next
	c.State.Starts = slices.Clone(c.State.Starts)
	c.State.Starts[1] = Start{}

	if got := KnownStart(c, next); got != (Start{}) {
		t.Errorf("new store: got known start %v, want none", got)
	}
}

// Nothing is sent to a node until it has reported which start of this store it knows.
func TestNothingIsSentBeforeHandshake(t *testing.T) {
	members := threeMembers()
	mine := Process{Member: members[0], Start: Start{Number: 1, Nonce: 1}, Least: InitialVersion, Most: InitialVersion,
		Rules: EntryRules}
	c, err := Load(mine, threeByThree, DefaultTiming, FoundingEntries(threeByThree, Bootstrap{Members: members}), 0)
	if err != nil {
		t.Fatal(err)
	}

	var sent []int // the nodes that got a message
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
