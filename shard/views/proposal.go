package views

import (
	"fmt"
	"slices"

	"tandem/internal/capability"
	"tandem/shard"
)

// How many numbers encode a proposal.
const (
	proposalFields = 2 + viewFields     // in an EntryViews: the shard, the expected epoch, and the new view
	witnessFields  = proposalFields + 2 // in an EntryWitness: those, Witness.Node and Witness.Named
)

// proposalEntry returns the entry for some proposals. It is an EntryViews if possible, which every version can read.
func proposalEntry(proposals []shard.Proposal) []uint64 {
	kind := EntryViews
	for _, p := range proposals {
		if shard.Witnessed(p.View) {
			kind = EntryWitness
		}
	}

	numbers := entryNumbers(kind)
	for _, p := range proposals {
		numbers = appendView(append(numbers, uint64(p.Shard), p.Epoch), p.View)
		if kind == EntryWitness {
			numbers = append(numbers, uint64(p.View.Witness.Node), p.View.Witness.Named)
		}
	}

	return numbers
}

func readProposal(r *reader) shard.Proposal {
	return shard.Proposal{Shard: int(next(r)), Epoch: next(r), View: readView(r)}
}

// applyViews applies an EntryViews.
func applyViews(state State, numbers []uint64) (State, error) {
	if len(numbers)%proposalFields != 0 {
		return state, fmt.Errorf("%w: the Raft entry that changes views has %d numbers, expected %d for each proposal",
			ErrState, len(numbers), proposalFields)
	}

	var proposals []shard.Proposal
	for r := (&reader{rest: numbers}); len(r.rest) > 0; {
		proposals = append(proposals, readProposal(r))
	}

	return applyProposals(state, proposals), nil
}

// applyWitness applies an EntryWitness.
func applyWitness(state State, numbers []uint64) (State, error) {
	if len(numbers)%witnessFields != 0 {
		return state, fmt.Errorf("%w: the Raft entry for views with witnesses has %d numbers, expected %d for "+
			"each proposal", ErrState, len(numbers), witnessFields)
	}

	var proposals []shard.Proposal
	for r := (&reader{rest: numbers}); len(r.rest) > 0; {
		p := readProposal(r)
		node, named := next(r), next(r)

		// If the proposed witness has been removed from the cluster, only renew the view; earlier protocols accepted it
		// without a witness. A rejection would block the shard, because the proposer waits for the view to change.
		hasMember := node < uint64(len(state.Members)) && state.Members[node] != 0
		switch {
		case named == 0:
		case hasMember:
			p.View.Witness = shard.Witness{Node: int(node), Named: named}
		case state.Version >= capability.Successors && p.Shard >= 0 && p.Shard < len(state.Views):
			p.View = state.Views[p.Shard]
			p.View.Epoch = p.Epoch + 1
		}
		proposals = append(proposals, p)
	}

	return applyProposals(state, proposals), nil
}

func applyProposals(state State, proposals []shard.Proposal) State {
	before := state.Views
	state.Views = Decide(before, proposals)
	decideCutovers(&state, proposals)
	state.Topology = clearLearners(state.Topology, before, state.Views)

	return state
}

// Decide returns the views after some proposals, without modifying the views passed in. Each proposal succeeds or fails
// by itself (rule R6). To succeed, a proposal must be based on the shard's current epoch and keep the same two nodes.
// It may make an out-of-sync backup the leader only if the view keeps its witness, from which the backup has fetched
// the missing writes (rule R47).
func Decide(views []shard.View, proposals []shard.Proposal) []shard.View {
	views = slices.Clone(views)

	for _, p := range proposals {
		if p.Shard < 0 || p.Shard >= len(views) {
			continue
		}

		old := views[p.Shard]
		same := p.View.Leader == old.Leader && p.View.Backup == old.Backup
		backupMayLead := old.InSync || shard.Witnessed(p.View)
		swapped := p.View.Leader == old.Backup && p.View.Backup == old.Leader && backupMayLead
		isNext := old.Epoch == p.Epoch && p.View.Epoch == p.Epoch+1
		if isNext && (same || swapped) && mayWitness(old, p.View) {
			views[p.Shard] = p.View
		}
	}

	return views
}

// mayWitness reports whether the witness of view v, if it has one, is valid after the view old. A new witness may be
// named if old was in sync (rule R42), or by the leader of old as the successor of its witness (rule R121). Otherwise
// the witness must be the same as in old.
func mayWitness(old, v shard.View) bool {
	w := v.Witness
	mayName := old.InSync || (shard.Witnessed(old) && v.Leader == old.Leader && w.Node != old.Witness.Node)
	named := mayName && w.Named == v.Epoch && !shard.HasRole(v, w.Node)
	allowed := !v.InSync && (named || w == old.Witness)

	return w.Named == 0 || allowed
}

// voidSuccessors starts a new epoch in each view with a witness, unless the Raft entry has done so already. It follows
// the departure of a store, which may have been filled as a successor, and must not be named any more (rule R121).
func voidSuccessors(state *State, before []shard.View) {
	if state.Version < capability.Successors {
		return
	}

	state.Views = slices.Clone(state.Views)
	for s, v := range state.Views {
		if shard.Witnessed(v) && v.Epoch == before[s].Epoch {
			state.Views[s].Epoch++
		}
	}
	state.Topology = clearLearners(state.Topology, before, state.Views)
}
