package views

import (
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"
)

// A stale copy of a store stops before it sends anything if a peer reports a later start of that store. If no peer
// does, it stops when its own start entry in the Raft log is ignored.
func TestStaleCopyIsDetected(t *testing.T) {
	for name, told := range map[string]bool{"by a peer's report": true, "by the Raft log": false} {
		t.Run(name, func(t *testing.T) {
			n := newServiceNet(t, 3, 23)
			n.same()
			i := (n.mustLead() + 1) % 3
			at := n.nodes[i]
			disk := maps.Clone(at.disk)
			nonces := at.nonces

			// The original starts once more.
			n.kill(i)
			n.run(50*msec, nil)
			n.start(i)
			n.same()
			known := at.service.Mine.Start

			// The copy continues from its own start number.
			at.disk = disk
			at.nonces = nonces
			n.restart(i)
			if !told {
				n.hideKnownStarts(i)
			}

			notes := n.mustStop(i, 1*sec)
			wantText(t, strings.Join(notes, " "), "and this is start")
			if at.state.Index > 0 {
				t.Errorf("the copy published a state with index %d, want none", at.state.Index)
			}
			namesPeer := fmt.Sprintf("node (%d|%d) knows start", (i+1)%3, (i+2)%3)
			if told && !regexp.MustCompile(namesPeer).MatchString(notes[0]) {
				t.Errorf("got %q, want it to match %q", notes[0], namesPeer)
			}
			if got := n.nodes[(i+1)%3].service.State.Starts[i]; got != known {
				t.Errorf("the other nodes have recorded start %v, want %v", got, known)
			}
		})
	}
}

// hideKnownStarts removes from the handshakes on their way to node i which of its starts the peers know.
func (n *serviceNet) hideKnownStarts(i int) {
	for k := range n.queue {
		if h := &n.queue[k]; h.node == i && h.event.Kind == PeerGreeted {
			h.event.Start = Start{}
		}
	}
}

// shortLog is what a store says when it stops because its Raft log is too short.
const shortLog = "this store had the Raft log up to"

// A copy of a running store is detected by its Raft log, which is shorter than what the leader knows it to have stored.
func TestServiceLostItsLog(t *testing.T) {
	n := newServiceNet(t, 3, 24)
	n.same()
	lead := n.mustLead()
	i := (lead + 1) % 3
	copied := maps.Clone(n.nodes[i].disk)

	for s := range 5 {
		n.propose(lead, s, flip)
		n.run(100*msec, nil)
	}
	n.same()

	n.kill(i)
	n.nodes[i].disk = copied
	n.start(i)

	notes := n.mustStop(i, 1*sec)
	wantText(t, notes[0], shortLog)
}

// A copy with a short Raft log is also detected if the leader joined after the copy was made, so that the copy does not
// know it as a member.
func TestServiceLostItsLogBeforeTheLeaderJoined(t *testing.T) {
	n := newServiceNet(t, 3, 28)
	n.same()
	i := (n.mustLead() + 1) % 3
	j := (i + 1) % 3
	copied := maps.Clone(n.nodes[i].disk)

	n.replaceStore(j)

	// Hold elections until the new store wins one.
	for tries := 0; n.mustLead() != j && tries < 60; tries++ {
		lead := n.mustLead()
		n.kill(lead)
		n.run(2*sec, func() bool { return n.nodes[j].service.Lead != n.nodes[lead].member })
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

	notes := n.mustStop(i, 1*sec)
	wantText(t, notes[len(notes)-1], shortLog)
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

	notes := n.mustStop(i, 2*sec)
	wantText(t, notes[len(notes)-1], shortLog)
}
