package shard

import (
	"cmp"
	"slices"
)

// Remedy says how a shard gets a leader again. The values appear in JSON.
type Remedy string

// The remedies.
const (
	NoLoss  Remedy = ""        // every acknowledged write is on nodes that respond
	Await   Remedy = "wait"    // no copy can be chosen yet
	Promote Remedy = "promote" // the chosen copy is made the leader
	Salvage Remedy = "salvage" // the chosen copy is corrupt, and needs "node accept-loss" first
)

// Loss is the choice among the copies of a shard.
type Loss struct {
	Remedy Remedy
	Keep   int      // with Promote or Salvage: the node whose copy loses least; otherwise NoNode
	Newest Position // the latest write that any copy shows; later ones may have been acknowledged too

	// Absent lists the nodes that may have a better copy. The remedy is right only if those copies are gone for good.
	Absent []int
}

// JudgeLoss decides whether a shard has lost writes, and which copy loses least (rule R75). copies is indexed by node,
// and learner is the node of the shard's learner, or NoNode.
func JudgeLoss(v View, learner int, copies []KnownCopy) Loss {
	if hasCompleteReplica(v, copies) && !lacksComparison(v, copies) {
		return Loss{Remedy: NoLoss, Keep: NoNode}
	}

	found := classifyCopies(v, learner, copies)
	loss := Loss{Remedy: Await, Keep: NoNode, Absent: found.unknown}
	for _, c := range copies {
		loss.Newest = slices.MaxFunc([]Position{loss.Newest, c.At, c.Suffix}, ComparePositions)
	}

	// A replica that is still being measured may turn out to be the best copy.
	if copies[v.Leader].Health == CopyUnmeasured || copies[v.Backup].Health == CopyUnmeasured {
		return loss
	}

	loss.Keep = bestCopy(found, copies)
	switch {
	case loss.Keep == NoNode:
		loss.Remedy = Await
	case canLead(copies[loss.Keep]):
		loss.Remedy = Promote
	default:
		loss.Remedy = Salvage
	}

	return loss
}

// hasCompleteReplica reports whether the leader can go on, or the backup can take over with every acknowledged write.
func hasCompleteReplica(v View, copies []KnownCopy) bool {
	backup := copies[v.Backup]
	hasSuffix := Witnessed(v) && copies[v.Witness.Node].Health == CopyIntact && !backup.Stranded
	takesOver := canLead(backup) && (v.InSync || hasSuffix)

	return canLead(copies[v.Leader]) || takesOver
}

// lacksComparison reports whether a doubtful replica must compare its log with that of a node that does not respond.
// Until then it may not lead (rule R102).
func lacksComparison(v View, copies []KnownCopy) bool {
	waits := func(node, other int) bool { return copies[node].Doubtful && copies[other].Health == CopyUnreachable }
	if v.InSync {
		return waits(v.Leader, v.Backup) || waits(v.Backup, v.Leader)
	}

	return Witnessed(v) && waits(v.Leader, v.Witness.Node)
}

// canLead reports whether a copy can serve as it is.
func canLead(c KnownCopy) bool { return c.Health == CopyIntact || c.Health == CopySalvaged }

// copyHolders lists nodes by what they have of a shard.
type copyHolders struct {
	unknown   []int // they may have anything
	intact    []int // they have every write up to their position
	partial   []int // some of their users may be unreadable or gone
	discarded []int // an operator has rejected their replica
}

// classifyCopies lists the nodes whose copies matter after a loss. Outside the shard's pair, those are the intact
// copies that have writes, and those that an operator has salvaged.
func classifyCopies(v View, learner int, copies []KnownCopy) (found copyHolders) {
	for node, c := range copies {
		inPair := HasRole(v, node)
		takesPart := inPair || IsWitness(v, node) || node == learner

		switch {
		case c.Health == CopyUnreachable && (takesPart || c.Moving):
			found.unknown = append(found.unknown, node)
		case c.Health == CopyUnknown && inPair:
			found.unknown = append(found.unknown, node)
		case c.Health == CopyIntact && (inPair || c.At.LSN > 0):
			found.intact = append(found.intact, node)
		case c.Health == CopySalvaged, c.Health == CopyCorrupt && inPair:
			found.partial = append(found.partial, node)
		case c.Health == CopyDiscarded && inPair:
			found.discarded = append(found.discarded, node)
		}
	}

	return found
}

// bestCopy returns the node whose copy loses least, or NoNode if none is known to have one.
func bestCopy(found copyHolders, copies []KnownCopy) int {
	byPosition := func(a, b int) int { return ComparePositions(copies[a].At, copies[b].At) }
	byUsers := func(a, b int) int { return cmp.Or(cmp.Compare(copies[a].Users, copies[b].Users), byPosition(a, b)) }

	// Of the intact copies, the latest loses least. A partial copy competes with it only if it is no older.
	candidates := slices.Clone(found.partial)
	if len(found.intact) > 0 {
		latest := slices.MaxFunc(found.intact, byPosition)
		candidates = slices.DeleteFunc(candidates, func(node int) bool { return byPosition(node, latest) < 0 })
		candidates = slices.Insert(candidates, 0, latest) // the first candidate wins a tie
	}

	// A discarded copy is the last resort.
	hasWrites := func(node int) bool { return copies[node].At.LSN > 0 }
	if !slices.ContainsFunc(candidates, hasWrites) {
		candidates = append(candidates, found.discarded...)
	}
	if len(candidates) == 0 {
		return NoNode
	}

	// The most users win, because a user that vanishes is worse than one that is outdated.
	return slices.MaxFunc(candidates, byUsers)
}
