package views

import (
	"fmt"
	"slices"

	"tandem/shard"
)

// witnessFields is how many numbers encode a proposal in an EntryWitness: those of an EntryViews, then Witness.Node and
// Witness.Named.
const witnessFields = proposalFields + 2

// witnessNumbers converts proposals to the numbers of an EntryWitness.
func witnessNumbers(proposals []shard.Proposal) []uint64 {
	numbers := make([]uint64, 0, witnessFields*len(proposals))
	for _, p := range proposals {
		numbers = appendView(append(numbers, uint64(p.Shard), p.Epoch), p.View)
		numbers = append(numbers, uint64(p.View.Witness.Node), p.View.Witness.Named)
	}

	return numbers
}

// applyWitness is like applyViews, for proposals of which some have a witness.
func applyWitness(state State, numbers []uint64) (State, error) {
	if len(numbers)%witnessFields != 0 {
		return state, fmt.Errorf("%w: the Raft entry for views with witnesses has %d numbers, expected %d for "+
			"each proposal", ErrState, len(numbers), witnessFields)
	}

	var proposals []shard.Proposal
	for n := range slices.Chunk(numbers, witnessFields) {
		p := shard.Proposal{Shard: int(n[0]), Epoch: n[1], View: viewOf(n[2:])}

		// If the proposed witness has been removed from the cluster, accept the view without a witness. Rejecting it
		// would block the shard, because the proposer repeats the same proposal until the view changes.
		if node := n[proposalFields]; node < uint64(len(state.Members)) && state.Members[node] != 0 {
			p.View.Witness = shard.Witness{Node: int(node), Named: n[proposalFields+1]}
		}
		if p.View.Witness.Named == 0 {
			p.View.Witness = shard.Witness{}
		}
		proposals = append(proposals, p)
	}

	before := state.Views
	state.Views = Decide(before, proposals)
	decideCutovers(&state, proposals)
	state.Topology = clearLearners(state.Topology, before, state.Views)

	return state, nil
}

// mayWitness reports whether the witness of view v, if it has one, is valid after the view old. A new witness may be
// named only if old was in sync. Otherwise the witness must be the same as in old (rule R42).
func mayWitness(old, v shard.View) bool {
	w := v.Witness
	named := old.InSync && w.Named == v.Epoch && w.Node != v.Leader && w.Node != v.Backup

	return w.Named == 0 || !v.InSync && (named || w == old.Witness)
}
