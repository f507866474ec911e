package views

import (
	"fmt"
	"slices"

	"tandem/shard"
)

// TopologyEntry returns the Raft log entry that begins, cancels or finishes an operation, or changes an address. It is
// a compare-and-set: t replaces the cluster's topology only if that still has the revision t.Revision.
func TopologyEntry(t *shard.Topology) []byte {
	return packNumbers(appendTopology(entryNumbers(EntryTopology), t))
}

// applyTopology applies a TopologyEntry. The entry has no effect if it would empty a slot that still has a member.
func applyTopology(state State, numbers []uint64) (State, error) {
	t, err := readTopology(numbers, len(state.Views))
	if err != nil {
		return state, err
	}
	if t.Revision != state.Topology.Revision || len(t.Slots) < len(state.Members) {
		return state, nil
	}

	for node, member := range state.Members {
		if t.Slots[node].Status == shard.SlotEmpty && member != 0 {
			return state, nil
		}
	}

	added := len(t.Slots) - len(state.Members)
	state.Members = slices.Concat(state.Members, make([]uint64, added))
	state.Starts = slices.Concat(state.Starts, make([]Start, added))
	state.Speaks = slices.Concat(state.Speaks, make([]uint64, added))

	t.Revision++
	t.Zones = state.Topology.Zones
	state.Topology = t

	return state, nil
}

// applyLearner begins the next move of a shard, if the shard's epoch is unchanged. The receiving node becomes the
// shard's learner. Before shard.RecoverySince, it instead replaces a backup that is out of sync and leaving at once,
// and is then repaired like any backup (rule R37).
func applyLearner(state State, numbers []uint64) (State, error) {
	if len(numbers) != 3 || numbers[0] >= uint64(len(state.Views)) {
		return state, fmt.Errorf("%w: the Raft entry that names a learner is %v, expected a shard, an epoch and a node",
			ErrState, numbers)
	}

	s := int(numbers[0])
	v := state.Views[s]
	t := &state.Topology
	move, due := shard.NextMove(t, v, s)
	if !due || v.Epoch != numbers[1] || uint64(move.To) != numbers[2] || state.Members[move.To] == 0 {
		return state, nil
	}

	keepsBackup := state.Version >= shard.RecoverySince
	ordinary := v.InSync && move.From == v.Backup
	urgent := keepsBackup && isUrgent(t, v, s) && mayLearn(&state, v, move.To)

	switch {
	case (ordinary || urgent) && slices.Max(t.Learners) == shard.NoNode: // one move at a time (rule R39)
		t.Revision++
		t.Learners = slices.Clone(t.Learners)
		t.Learners[s] = move.To

	case !keepsBackup && !v.InSync && t.Slots[v.Backup].Status == shard.SlotLeaving:
		state.Views = slices.Clone(state.Views)
		state.Views[s] = shard.View{Epoch: v.Epoch + 1, Leader: v.Leader, Backup: move.To}
	}

	return state, nil
}

// decideCutovers applies the proposals that make a shard's learner its backup. It modifies state.Views in place.
func decideCutovers(state *State, proposals []shard.Proposal) {
	for _, p := range proposals {
		if p.Shard < 0 || p.Shard >= len(state.Topology.Learners) {
			continue
		}

		old := state.Views[p.Shard]
		learner := state.Topology.Learners[p.Shard]
		cutover := shard.View{Epoch: p.Epoch + 1, Leader: old.Leader, Backup: learner, InSync: true}
		if learner != shard.NoNode && old.Epoch == p.Epoch && p.View == cutover {
			state.Views[p.Shard] = cutover
		}
	}
}

// clearLearners returns the topology without the learner of each shard whose epoch has changed. An epoch thus has at
// most one learner. So a delayed cutover proposal, which is valid for one epoch, cannot promote a later learner whose
// copy is incomplete (rule R34).
func clearLearners(t shard.Topology, before, after []shard.View) shard.Topology {
	for s, learner := range t.Learners {
		if learner != shard.NoNode && before[s].Epoch != after[s].Epoch {
			t.Revision++
			t.Learners = slices.Clone(t.Learners)
			t.Learners[s] = shard.NoNode
		}
	}

	return t
}

// appendTopology appends the encoding of a topology: topologyHeader numbers, the slots, the ring and the former ring,
// and shardFields numbers for each shard. A slot is its status, the lengths of its name and address, and then one
// number for each of their bytes.
func appendTopology(numbers []uint64, t *shard.Topology) []uint64 {
	op := &t.Operation
	course := uint64(0)
	switch {
	case op.Cancelled:
		course = cancelledCourse
	case op.Healing:
		course = healingCourse
	}
	numbers = append(numbers, t.Revision, uint64(op.Kind), course, uint64(op.Replicas), uint64(len(t.Slots)),
		uint64(len(t.Ring)), uint64(len(op.FormerRing)))

	for _, slot := range t.Slots {
		numbers = append(numbers, uint64(slot.Status), uint64(len(slot.Name)), uint64(len(slot.Address)))
		numbers = appendText(numbers, slot.Name+slot.Address)
	}
	for _, node := range slices.Concat(t.Ring, op.FormerRing) {
		numbers = append(numbers, uint64(node))
	}

	for s, target := range t.Targets {
		former := target
		if op.Kind != shard.NoOperation {
			former = op.FormerTargets[s]
		}
		numbers = append(numbers, uint64(target[0]), uint64(target[1]), uint64(former[0]), uint64(former[1]),
			uint64(t.Learners[s]+1))
	}

	return numbers
}

const (
	topologyHeader = 7 // numbers before the slots of an encoded topology
	slotHeader     = 3 // numbers before the name of an encoded slot
	shardFields    = 5 // numbers for each shard in an encoded topology
)

// The encodings of an operation's flags, which exclude each other.
const (
	cancelledCourse = 1
	healingCourse   = 2
)

// readTopology is the inverse of appendTopology. It returns ErrState for malformed input.
func readTopology(numbers []uint64, shards int) (shard.Topology, error) {
	var t shard.Topology
	malformed := fmt.Errorf("%w: the encoded topology (%d numbers) is malformed for a cluster with %d shards",
		ErrState, len(numbers), shards)
	if len(numbers) < topologyHeader || numbers[1] > uint64(shard.Rebalance) ||
		slices.Max(numbers[4:topologyHeader]) > shard.MaxNodes {
		return t, malformed
	}

	t.Revision = numbers[0]
	op := &t.Operation
	*op = shard.Operation{Kind: shard.OperationKind(numbers[1]), Replicas: int(numbers[3]),
		Cancelled: numbers[2] == cancelledCourse, Healing: numbers[2] == healingCourse}
	rest := numbers[topologyHeader:]

	for range numbers[4] {
		if len(rest) < slotHeader || rest[0] > uint64(shard.SlotLeaving) || max(rest[1], rest[2]) > uint64(len(rest)) ||
			slotHeader+rest[1]+rest[2] > uint64(len(rest)) {
			return t, malformed
		}

		text := textOf(rest[slotHeader : slotHeader+rest[1]+rest[2]])
		t.Slots = append(t.Slots, shard.Slot{Name: text[:rest[1]], Address: text[rest[1]:],
			Status: shard.SlotStatus(rest[0])})
		rest = rest[slotHeader+len(text):]
	}

	// All remaining numbers are node numbers. A learner is stored as its number plus one, so that 0 means none.
	rings := int(numbers[5] + numbers[6])
	if len(rest) != rings+shardFields*shards {
		return t, malformed
	}
	nodes := make([]int, len(rest))
	for i, n := range rest {
		nodes[i] = int(min(n, shard.MaxNodes+1))
		if i >= rings && (i-rings)%shardFields == shardFields-1 {
			nodes[i]--
		}
		if nodes[i] >= len(t.Slots) {
			return t, malformed
		}
	}

	t.Ring = slices.Clip(nodes[:numbers[5]])
	op.FormerRing = append([]int(nil), nodes[numbers[5]:rings]...)
	for n := range slices.Chunk(nodes[rings:], shardFields) {
		t.Targets = append(t.Targets, [2]int{n[0], n[1]})
		t.Learners = append(t.Learners, n[4])
		if op.Kind != shard.NoOperation {
			op.FormerTargets = append(op.FormerTargets, [2]int{n[2], n[3]})
		}
	}

	return t, nil
}
