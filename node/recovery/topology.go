package recovery

// This file decides which nodes the recovered cluster has, and where its shards are.

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/views"
)

// isResized reports whether a store knows that its cluster's nodes have changed.
func isResized(f Found) bool {
	return f.Identity.Slot != nil || f.State.Topology.Revision > 0
}

// byRevision orders cluster states by how recent their topology is, and then by their Raft index.
func byRevision(a, b views.State) int {
	return cmp.Or(cmp.Compare(a.Topology.Revision, b.Topology.Revision), cmp.Compare(a.Index, b.Index))
}

// placeShards sets a plan's topology, its number of nodes and each shard's pair of nodes, from the last known cluster
// state. stores must all belong to the plan's cluster.
func placeShards(p Plan, stores []Found) (Plan, error) {
	var last views.State
	if len(p.Known) > 0 {
		last = slices.MaxFunc(p.Known, byRevision)
		p.Layout.Nodes = len(last.Members)
	} else if i := slices.IndexFunc(stores, isResized); i >= 0 {
		return p, fmt.Errorf("%w: the nodes have changed (the store in %s records an added or drained node), and no "+
			"store has a readable Raft state that lists them; add a directory that has one",
			shard.ErrRestore, stores[i].Name)
	}

	p.Topology = last.Topology
	for s := range p.Layout.Shards {
		if p.Topology.Revision == 0 {
			p.Pairs = append(p.Pairs, shard.TargetOf(p.Layout, &p.Topology, s))
		} else {
			p.Pairs = append(p.Pairs, shard.LastPair(&p.Topology, last.Views[s], s))
		}
	}

	return p, nil
}

// whyUnassignable explains why a store, although it belongs to the cluster, cannot be used for any of its nodes.
// It returns "" if the store can be used.
func whyUnassignable(p Plan, f Found) string {
	slot := shard.SlotAt(p.Topology.Slots, f.Node)
	_, assigned := store.SlotOf(f.Identity)
	resized := p.Topology.Revision > 0

	// A store that has neither been assigned a number nor been used has only guessed its number from --nodes.
	guessedNumber := resized && !assigned && !hasHistory(f)
	lostSlot := resized && (slot.Status == shard.SlotEmpty || slot.Name != f.Identity.Node)

	switch {
	case f.Node == shard.NoNode, guessedNumber:
		return "it has not joined the cluster"
	case lostSlot, f.Node >= p.Layout.Nodes:
		return fmt.Sprintf("the last known cluster state does not list %s as node %d", f.Identity.Node, f.Node)
	}

	return ""
}

// reinstate returns the plan's topology, possibly with one drained node put back as leaving. A node is put back if its
// directory was copied before the drain and has the latest complete copy of a shard. The recovered cluster then drains
// it again, which moves that copy to the remaining nodes. The node's number and name must be unused, its address must
// be known, and no other operation may be running.
func reinstate(p Plan, stores []Found) shard.Topology {
	t := p.Topology
	if t.Operation.Kind != shard.NoOperation {
		return t
	}

	for _, f := range stores {
		numberIsFree := f.Node >= 0 && f.Node < len(t.Slots) && t.Slots[f.Node].Status == shard.SlotEmpty
		nameIsFree := shard.SlotOf(t.Slots, f.Identity.Node) == shard.NoNode
		if !numberIsFree || !nameIsFree || !hasLatestCopy(f, stores) {
			continue
		}

		// The latest state that still lists the node has its address.
		for _, known := range slices.Backward(slices.SortedFunc(slices.Values(p.Known), byRevision)) {
			if slot := shard.SlotAt(known.Topology.Slots, f.Node); slot.Name == f.Identity.Node {
				slot.Status = shard.SlotLeaving
				t.Slots = slices.Clone(t.Slots)
				t.Slots[f.Node] = slot

				return t
			}
		}
	}

	return t
}

// hasLatestCopy reports whether a store has a complete copy of some shard that is later than those of all other nodes.
func hasLatestCopy(f Found, stores []Found) bool {
	for s, r := range f.Replicas {
		isAsLate := func(other Found) bool {
			o := other.Replicas[s]
			return other.Dir != f.Dir && isComplete(o) && shard.ComparePositions(o.At, r.At) >= 0
		}
		if r.At.LSN > 0 && isComplete(r) && !slices.ContainsFunc(stores, isAsLate) {
			return true
		}
	}

	return false
}

// isComplete reports whether a replica is neither corrupt nor the partial copy of an unfinished move.
func isComplete(r shard.ColdReplica) bool { return r.Defect == "" && !r.Learner }
