package shard

import (
	"cmp"
	"slices"
)

// CopyHealth is the state of what a node has of a shard. The values appear in JSON.
type CopyHealth string

// The values of CopyHealth.
const (
	CopyIntact      CopyHealth = "intact"      // it has every write up to its position, which is zero if it is empty
	CopySalvaged    CopyHealth = "salvaged"    // it is what "node accept-loss" could read of a corrupt copy
	CopyCorrupt     CopyHealth = "corrupt"     // its position and users are those that can still be read
	CopyUnmeasured  CopyHealth = "unmeasured"  // it is corrupt, and the node is still finding out what can be read
	CopyUnknown     CopyHealth = "unknown"     // measuring it has failed, so it may have anything
	CopyDiscarded   CopyHealth = "discarded"   // an operator has run "node discard" on it
	CopyLost        CopyHealth = "lost"        // the node runs on a store that is not its member's
	CopyUnreachable CopyHealth = "unreachable" // the node does not respond, so it may have anything
)

// KnownCopy is what one node has of a shard.
type KnownCopy struct {
	Shard int

	// Absent means that the node has nothing of the shard. Health is then CopyIntact, as for an empty copy, because
	// released gateways take any other value for a fault.
	Absent bool `json:",omitempty"`

	Health   CopyHealth
	At       Position
	Users    uint64
	Suffix   Position // the last write that the node stores as a witness
	Moving   bool     `json:"-"` // replicas have changed nodes, so a node without a role may have a former copy
	Stranded bool     // it is a backup that cannot be completed from the witness's suffix (rule R47)
	Doubtful bool     `json:",omitempty"` // it may have lost its last writes, and awaits a comparison (rule R102)
}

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
	Keep   int      // with Promote or Salvage: the node whose copy loses least
	Newest Position // the latest write that any copy shows; later ones may have been acknowledged too

	// Absent lists the nodes that may have a better copy. The remedy is right only if those copies are gone for good.
	Absent []int
}

// JudgeLoss decides whether a shard has lost writes, and which copy loses least (rule R75). copies is indexed by node.
func JudgeLoss(v View, learner int, copies []KnownCopy) Loss {
	backup := copies[v.Backup]
	hasSuffix := Witnessed(v) && copies[v.Witness.Node].Health == CopyIntact && !backup.Stranded
	takesOver := canLead(backup) && (v.InSync || hasSuffix)
	if (canLead(copies[v.Leader]) || takesOver) && !lacksComparison(v, copies) {
		return Loss{Keep: NoNode}
	}

	loss := Loss{Remedy: Await, Keep: NoNode}
	var intact, partial, discarded []int
	for node, c := range copies {
		loss.Newest = slices.MaxFunc([]Position{loss.Newest, c.At, c.Suffix}, ComparePositions)

		switch inPair := HasRole(v, node); {
		case c.Health == CopyUnreachable && (inPair || IsWitness(v, node) || node == learner || c.Moving):
			loss.Absent = append(loss.Absent, node)
		case c.Health == CopyUnknown && inPair:
			loss.Absent = append(loss.Absent, node)
		case c.Health == CopyIntact && (inPair || c.At.LSN > 0):
			intact = append(intact, node)
		case c.Health == CopySalvaged, c.Health == CopyCorrupt && inPair:
			partial = append(partial, node)
		case c.Health == CopyDiscarded && inPair:
			discarded = append(discarded, node)
		}
	}

	// Of intact copies, the latest loses least. A partial copy must also have as many users as that one, because a user
	// that vanishes is worse than one that is outdated.
	byPosition := func(a, b int) int { return ComparePositions(copies[a].At, copies[b].At) }
	byUsers := func(a, b int) int { return cmp.Or(cmp.Compare(copies[a].Users, copies[b].Users), byPosition(a, b)) }
	if len(intact) > 0 {
		latest := slices.MaxFunc(intact, byPosition)
		partial = slices.DeleteFunc(partial, func(node int) bool { return byPosition(node, latest) < 0 })
		intact = []int{latest}
	}
	candidates := slices.Concat(intact, partial)
	if !slices.ContainsFunc(candidates, func(node int) bool { return copies[node].At.LSN > 0 }) {
		candidates = append(candidates, discarded...)
	}
	if len(candidates) == 0 || copies[v.Leader].Health == CopyUnmeasured || backup.Health == CopyUnmeasured {
		return loss
	}

	loss.Keep, loss.Remedy = slices.MaxFunc(candidates, byUsers), Salvage
	if canLead(copies[loss.Keep]) {
		loss.Remedy = Promote
	}

	return loss
}

// lacksComparison reports whether a doubtful replica waits for a node that does not respond.
func lacksComparison(v View, copies []KnownCopy) bool {
	waits := func(node, second int) bool { return copies[node].Doubtful && copies[second].Health == CopyUnreachable }
	if v.InSync {
		return waits(v.Leader, v.Backup) || waits(v.Backup, v.Leader)
	}

	return Witnessed(v) && waits(v.Leader, v.Witness.Node)
}

func canLead(c KnownCopy) bool { return c.Health == CopyIntact || c.Health == CopySalvaged }
