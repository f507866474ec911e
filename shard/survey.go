package shard

import "math/bits"

// A count that had each shard confirmed by its other replica would involve all nodes. But it asks about half of them
// anyway, so Raft can decide nothing without one of those. If none knows of later views than the gateway, there are
// none, and no replica needs a confirmation for that query (rule R119). Sets of nodes are bit masks.

// RevisionOf returns a number that grows with every change of a view or of the nodes.
func RevisionOf(views []View, t *Topology) uint64 {
	revision := t.Revision
	for _, v := range views {
		revision += v.Epoch
	}

	return revision
}

// SurveyedNodes returns the nodes that a count must survey: those of its cover, and if those are too few, others that
// are usable. It returns 0 if that would take more than half of the nodes plus one, and more than the cover.
func SurveyedNodes(cover, usable uint64, slots []Slot) uint64 {
	var all, active uint64
	for node, slot := range slots {
		if slot.Status != SlotEmpty {
			all |= 1 << node
		}
		if slot.Status == SlotActive {
			active |= 1 << node
		}
	}

	// A node that joins or leaves may or may not have a vote. So it counts if it is left out, but not if it is asked.
	surveyed, others := cover, active&usable&^cover
	for bits.OnesCount64(surveyed&active) < bits.OnesCount64(all&^surveyed) {
		if others == 0 || bits.OnesCount64(surveyed) > bits.OnesCount64(all)/2 {
			return 0
		}
		surveyed |= 1 << bits.TrailingZeros64(others)
		others &^= surveyed
	}

	return surveyed
}

// Vouches reports whether a node can tell a count that it knows of no later views than a revision. settled is the
// node's views.SettledRevision.
func Vouches(settled, revision uint64) bool { return settled != 0 && settled <= revision }
