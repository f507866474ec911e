package views

import (
	"fmt"
	"testing"
	"time"

	"tandem/internal/slow"
)

// TestServiceLeaderKilled repeatedly kills the Raft leader, and measures how long it takes until all survivors know a
// change that one of them proposes.
func TestServiceLeaderKilled(t *testing.T) {
	slow.Test(t, "it simulates 600 failovers to find the slowest")
	const (
		kills = 300
		limit = 200 * time.Millisecond // the share of the 250 ms failover budget that Raft may take
	)

	for _, nodes := range []int{3, 5} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			n := newServiceNet(t, nodes, uint64(nodes))

			var longest, sum time.Duration
			for range kills {
				took := n.failOver()
				longest = max(longest, took)
				sum += took
			}

			t.Logf("%d kills: agreed again after %v on average, %v at the latest", kills, sum/kills, longest)
			if longest > limit {
				t.Errorf("the slowest commit took %v, want at most %v", longest, limit)
			}
		})
	}
}

// failOver kills the leader at a random time, and returns how long a survivor's proposal then takes to reach all
// survivors. It starts the killed node again.
func (n *serviceNet) failOver() time.Duration {
	n.same()
	lead := n.mustLead()
	n.run(n.chance.Int64N(60*msec), nil)
	if got := n.leader(); got != lead {
		n.t.Fatalf("got leader %d although nothing failed, want %d", got, lead)
	}

	n.kill(lead)
	killedAt := n.now
	survivor := (lead + 1 + n.chance.IntN(n.l.Nodes-1)) % n.l.Nodes
	n.mustCommit(survivor, n.chance.IntN(n.l.Shards))
	took := time.Duration(n.now - killedAt)

	n.start(lead)
	n.run(100*msec, nil)

	return took
}

// mustCommit makes node i change the view of shard s, and waits until all live nodes know the new view.
func (n *serviceNet) mustCommit(i, s int) {
	n.t.Helper()
	epoch := n.nodes[i].state.Views[s].Epoch + 1

	n.propose(i, s, flip)
	if !n.run(1*sec, n.agreed(s, epoch)) {
		n.t.Fatalf("node %d's proposal of epoch %d for shard %d was not committed", i, epoch, s)
	}
}

// TestServiceUnderRandomFaults loses messages, and kills, pauses and partitions nodes at random. The test network
// checks that the states agree.
func TestServiceUnderRandomFaults(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			n := newServiceNet(t, threeOrFive(seed), seed)
			n.loss = 0.1
			n.disk = 20 * msec
			for range 150 {
				n.actAtRandom()
				n.run(n.chance.Int64N(150*msec), nil)
			}

			n.loss = 0
			n.cut = nil
			for i, at := range n.nodes {
				if !at.alive {
					n.start(i)
				}
				at.open = nil
			}
			n.run(1*sec, nil)

			n.same()
			n.mustCommit(0, n.chance.IntN(n.l.Shards))
		})
	}
}

func threeOrFive(seed uint64) int { return 3 + 2*int(seed%2) }

// actAtRandom begins or ends a fault, or proposes a view.
func (n *serviceNet) actAtRandom() {
	i, j := n.chance.IntN(n.l.Nodes), n.chance.IntN(n.l.Nodes)
	at := n.nodes[i]
	actions := []string{"kill", "start", "start", "pause", "cut", "reconnect", "propose", "propose"}

	switch actions[n.chance.IntN(len(actions))] {
	case "kill":
		if at.alive {
			n.kill(i)
		}
	case "start":
		if !at.alive {
			n.start(i)
		}
	case "pause":
		at.paused = n.now + n.chance.Int64N(400*msec)
	case "cut":
		toAll := j == 0
		n.cut = func(from, to int) bool { return from == i && (to == j || toAll) }
	case "reconnect":
		n.cut = nil
	case "propose":
		if at.alive && at.state.Index > 0 {
			n.propose(i, n.chance.IntN(n.l.Shards), flip)
		}
	}
}

func TestServiceSameSeedSameTrace(t *testing.T) {
	trace := func() uint64 {
		n := newServiceNet(t, 5, 11)
		n.loss = 0.05
		for range 30 {
			lead := n.mustLead()
			n.propose(lead, n.chance.IntN(n.l.Shards), flip)
			n.run(100*msec, nil)

			n.kill(lead)
			n.run(200*msec, nil)
			n.start(lead)
		}
		return n.trace
	}

	if first, second := trace(), trace(); first != second {
		t.Errorf("got traces %x and %x from one seed, want them equal", first, second)
	}
}
