package views

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/shard"
)

// LastState returns the cluster state after the last entry of a loaded service's log, committed or not, and its Raft
// term. The service must not be used afterwards. It returns ErrVersion if an entry cannot be read.
func LastState(c Service) (State, uint64, error) {
	last, _ := c.Log.LastIndex()
	if last <= c.snapshotIndex {
		return c.State, c.hardState.GetTerm(), nil
	}

	entries, err := c.Log.Entries(c.snapshotIndex+1, last+1, maxNumber)
	if err != nil {
		return State{}, 0, fmt.Errorf("%w: %w", ErrSaved, err)
	}

	for _, entry := range entries {
		c, _, err = applyEntry(c, entry, nil)
		if err != nil {
			return State{}, 0, err
		}
	}

	return c.State, c.hardState.GetTerm(), nil
}

// Recovery is the input from which "node recover" builds the new cluster state.
type Recovery struct {
	Known   []State        // each store's last cluster state, all from one cluster; empty if no store has one
	Members []uint64       // for each node, the member id of the store that it will use; 0 if it has no store
	Winners []shard.Winner // for each shard, the node that will lead it
	Epoch   uint64         // the epoch of all recovered views, from shard.RecoveryEpoch
}

// RecoveredEntries returns the saved state that every store of a recovered cluster gets.
//
// Each shard is led, without a backup, by the node that r.Winners names. The other replica is therefore compared and
// repaired before it is used. The state records no process starts, so no store is mistaken for a stale copy (rule R23).
// Raft's index and term are both set to r.Epoch, which exceeds any earlier value. So a store that was left out of the
// recovery can never win an election with its outdated log.
//
// A node without a store gets a placeholder member, which does not vote. A new store later replaces the placeholder, in
// the same way that it would replace a lost store (rule R13). The node's former store is listed as replaced, so if it
// turns up again it is rejected rather than overwritten.
func RecoveredEntries(l shard.Layout, r Recovery) []SavedEntry {
	state := State{
		Index:   r.Epoch,
		Version: InitialVersion,
		Members: slices.Clone(r.Members),
		Starts:  make([]Start, l.Nodes),
		Speaks:  make([]uint64, l.Nodes),
		Views:   make([]shard.View, l.Shards),
	}

	var voters []uint64
	for node, member := range r.Members {
		if member == 0 {
			state.Members[node] = shard.PlaceholderMember(node, r.Epoch)
		} else {
			voters = append(voters, member)
		}
	}

	for s, winner := range r.Winners {
		leader, backup := shard.Pair(l, s)
		if winner.Node == backup {
			leader, backup = backup, leader
		}
		state.Views[s] = shard.View{Epoch: r.Epoch, Leader: leader, Backup: backup}
	}

	state.Incarnation = shard.TaggedIncarnation(state.Members, state.Views) // used only if r.Known is empty
	for _, known := range slices.SortedFunc(slices.Values(r.Known), byIndex) {
		state.Incarnation = known.Incarnation
		state.Version = max(state.Version, known.Version)

		for _, member := range slices.Concat(known.Replaced, known.Members) {
			if !slices.Contains(state.Members, member) && !slices.Contains(state.Replaced, member) {
				state.Replaced = append(state.Replaced, member)
			}
		}
	}

	return snapshotEntries(state, voters, r.Epoch)
}

func byIndex(a, b State) int { return cmp.Compare(a.Index, b.Index) }
