package views

import (
	"testing"
)

func TestServiceCompactsItsLog(t *testing.T) {
	const (
		proposals = 3 * compactEvery
		minIndex  = proposals / 2
		maxSaved  = compactEvery + keepEntries + 100 // with some slack
		lagging   = 2                                // this node misses so much that it needs a snapshot
	)

	n := newServiceNet(t, 3, 3)
	n.mustLead()
	for i := range proposals {
		n.propose(i%n.l.Nodes, i%n.l.Shards, flip)
		n.run(12*msec, nil)
		if i == compactEvery/2 {
			n.kill(lagging)
		}
	}
	n.same()

	for i, at := range n.nodes[:lagging] {
		if at.state.Index < minIndex {
			t.Errorf("node %d: got index %d, want at least %d", i, at.state.Index, minIndex)
		}
		if len(at.disk) > maxSaved {
			t.Errorf("node %d: got %d entries on disk, want at most %d", i, len(at.disk), maxSaved)
		}
	}

	// A snapshot that is lost is sent again.
	n.loss = 0.3
	n.start(lagging)
	n.run(2*sec, nil)
	n.loss = 0
	n.same()

	// The compacted logs can be loaded.
	for i := range n.nodes {
		n.kill(i)
	}
	for i := range n.nodes {
		n.start(i)
	}
	n.same()
}

// TestServiceTailIsOverwritten makes a partitioned leader store entries that the others never see.
func TestServiceTailIsOverwritten(t *testing.T) {
	n := newServiceNet(t, 3, 12)
	lead := n.mustLead()
	n.same()

	n.cut = func(from, to int) bool { return from == lead || to == lead }
	n.propose(lead, 0, flip)
	n.run(90*msec, nil) // each repetition of the proposal adds an entry
	n.nodes[lead].open = nil
	n.run(400*msec, nil)

	n.propose(n.mustLead(), 1, flip)
	n.run(100*msec, nil)
	before := n.nodes[lead].service.lastIndex

	n.cut = nil
	n.same()
	if got := n.nodes[lead].service.lastIndex; got >= before {
		t.Fatalf("got a log that ends at %d, want it to end before %d", got, before)
	}

	n.restart(lead) // Load would reject a log in which the terms decrease
	n.same()
}
