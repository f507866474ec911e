package shard

import (
	"fmt"
	"slices"
)

// flaws says how badly a ring fares when a zone is down (rule R91). The zero value is the best.
type flaws struct {
	sharedEdges int // neighbours that are in one zone, so that their shards go down with it
	extraNodes  int // nodes beyond N/2+1 that a count needs while a zone is down, added up over the zones
}

// compareFlaws is negative if a is better than b, and 0 if they are equal. Lost shards matter more than a costly count.
func compareFlaws(a, b flaws) int {
	if a.sharedEdges != b.sharedEdges {
		return a.sharedEdges - b.sharedEdges
	}

	return a.extraNodes - b.extraNodes
}

// ringFlaws judges a ring. If some node has no zone, nothing is known against any order, so the ring has no flaws.
func ringFlaws(ring []int, zones Zones) (f flaws) {
	n := len(ring)
	inOrder := make([]string, n)
	for i, node := range ring {
		inOrder[i] = ZoneOf(zones, node)
	}
	if slices.Contains(inOrder, "") {
		return flaws{}
	}

	for i, zone := range inOrder {
		if zone == inOrder[(i+1)%n] {
			f.sharedEdges++
		}
		if slices.Contains(inOrder[:i], zone) { // each zone is judged once, at its first node
			continue
		}

		cover, down := coverWithout(inOrder, i)
		if keepsMajority := 2*down < n; keepsMajority {
			f.extraNodes += max(0, cover-(n/2+1))
		}
	}

	return f
}

// coverWithout returns how many nodes a count needs while a zone is down, and how many nodes are down. ring has the
// zones of the nodes in ring order, and the one that is down is ring[at].
//
// Without the zone, the ring falls apart into runs of nodes. A count needs both ends of each run, and every second node
// between them.
func coverWithout(ring []string, at int) (cover, down int) {
	run := 0
	for step := 1; step <= len(ring); step++ {
		if ring[(at+step)%len(ring)] == ring[at] {
			down++
			cover += run/2 + 1
			run = 0
		} else {
			run++
		}
	}

	return cover, down
}

// Reorder returns the topology with which the next step towards a better ring begins, and whether there is one. No
// operation may be running.
//
// A step reverses a part of the ring, so that a-b…c-d becomes a-c…b-d. Only the shards on two edges move, and each of
// their pairs has a or b. So a count needs at most N/2+1 nodes throughout, unlike on the direct way to the best ring.
func Reorder(t Topology) (_ Topology, improves bool) {
	former := t.Ring
	least := ringFlaws(former, t.Zones)
	if least == (flaws{}) {
		return t, false
	}

	// Try each part of two or more nodes. The first node can stay in place, because a ring has no beginning.
	var best reversal
	for first := 1; first < len(former); first++ {
		for last := first + 1; last < len(former); last++ {
			ring := slices.Clone(former)
			slices.Reverse(ring[first : last+1])
			if f := ringFlaws(ring, t.Zones); compareFlaws(f, least) < 0 {
				best = reversal{ring: ring, first: first, last: last}
				least = f
			}
		}
	}
	if best.ring == nil {
		return t, false
	}

	return beginReversal(t, best), true
}

// reversal is a step of Reorder.
type reversal struct {
	ring        []int // the result
	first, last int   // the places in the ring of the first and the last node of the reversed part
}

// beginReversal returns the topology in which a reversal is being carried out.
func beginReversal(t Topology, r reversal) Topology {
	former := t.Ring
	t.Operation = Operation{Kind: Rebalance, FormerRing: former, FormerTargets: t.Targets}
	t.Ring = r.ring
	t.Targets = slices.Clone(t.Targets)

	for s, pair := range t.Targets {
		switch at := slices.Index(former, pair[0]); {
		case at == r.first-1, at == r.last: // an edge at an end of the part gets one new node
			t.Targets[s] = [2]int{t.Ring[at], t.Ring[(at+1)%len(former)]}
			t.Operation.Replicas++
		case r.first <= at && at < r.last: // an edge within the part only changes its direction
			t.Targets[s] = [2]int{pair[1], pair[0]}
		}
	}

	return t
}

// BeginRebalance returns the topology in which the placement is being corrected, or t if there is nothing to correct.
// The only error is ErrRefused.
func BeginRebalance(t Topology) (Topology, error) {
	if t.Operation.Healing {
		return t, errHealing
	}
	if t.Operation.Kind != NoOperation {
		return t, fmt.Errorf("%w: "+anotherOperation, ErrRefused, OperationNames[t.Operation.Kind])
	}
	for _, node := range t.Ring {
		if ZoneOf(t.Zones, node) == "" {
			return t, fmt.Errorf("%w: %s has no zone; restart it with --zone. After an upgrade, that takes "+
				"effect once the new protocol is active", ErrRefused, t.Slots[node].Name)
		}
	}

	t, _ = Reorder(t)

	return t, nil
}

// Ending is the topology after an operation and the steps of Reorder that follow it.
type Ending struct {
	Topology
	Later []Move // the moves of those steps
}

// Outcome returns what the running operation leads to, if all nodes live. After a healing, the dead nodes have no
// replicas, but keep their place in the ring.
func Outcome(t Topology) (end Ending) {
	// The planner reorders the ring after an operation that ends as planned (rule R91).
	op := t.Operation
	reorders := op.Kind != NoOperation && !op.Cancelled && !op.Healing

	for reorders {
		t, reorders = Reorder(Finish(t))
		for s, pair := range t.Operation.FormerTargets {
			if m, ok := NextMove(&t, View{Leader: pair[0], Backup: pair[1]}, s); ok {
				end.Later = append(end.Later, m)
			}
		}
	}

	end.Topology = Finish(t)
	end.Ring = Unhealed(t).Ring

	return end
}
