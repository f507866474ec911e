package views

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/internal/unpack"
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
		var out []Effect
		c, out = applyEntry(c, entry, nil)
		if err := haltError(out); err != nil {
			return State{}, 0, err
		}
	}

	return c.State, c.hardState.GetTerm(), nil
}

// haltError returns the cause of a Halt among some effects, or nil.
func haltError(effects []Effect) error {
	for _, effect := range effects {
		if effect.Kind == Halt {
			return effect.Err
		}
	}

	return nil
}

// SavedLayout returns the layout with which to load the saved state of a stopped store. It reads the number of nodes
// from that state, because a node that joined later has it nowhere else. Nodes is 0 if the state is empty, and
// meaningless if it is corrupt, which Load then reports.
func SavedLayout(saved []SavedEntry, shards int) shard.Layout {
	l := shard.Layout{Shards: shards}

	snapshot, _, _, err := decodeSaved(saved)
	if err != nil {
		return l
	}

	r := &reader{}
	if _, err = unpack.First(snapshot.GetData(), &r.rest); err != nil {
		return l
	}

	state := readSections(r, shards)
	if accept(r, constrainedFormat) {
		take(r, next(r))
	}
	if h, _ := readHeader(r, &state, l); h.nodes <= shard.MaxNodes { // l lacks the nodes, so the header never fits it
		l.Nodes = int(h.nodes)
	}

	return l
}

// Recovery is the input from which "node recover" builds the new cluster state.
type Recovery struct {
	Known   []State        // each store's last cluster state, all from one cluster; empty if no store has one
	Members []uint64       // for each node, the member id of the store that it will use; 0 if it has no store
	Winners []shard.Winner // for each shard, the node that will lead it
	Epoch   uint64         // the epoch of all recovered views, from shard.RecoveryEpoch

	// These fields may be zero if the cluster's nodes have never changed.
	Topology shard.Topology // the last known topology, with a slot for each of Members
	Pairs    [][2]int       // for each shard, the result of shard.LastPair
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
// turns up again it is rejected rather than overwritten. A joining or leaving node needs a placeholder only if it
// has a role.
func RecoveredEntries(l shard.Layout, r Recovery) []SavedEntry {
	state := State{
		Index:   r.Epoch,
		Version: InitialVersion,
		Members: slices.Clone(r.Members),
		Starts:  make([]Start, len(r.Members)),
		Speaks:  make([]uint64, len(r.Members)),
		Views:   make([]shard.View, l.Shards),
	}

	var hasRole [shard.MaxNodes]bool
	for s, winner := range r.Winners {
		var pair [2]int
		if r.Pairs == nil {
			pair[0], pair[1] = shard.Pair(l, s)
		} else {
			pair = r.Pairs[s]
		}

		pair = shard.RecoveredPair(pair, winner)
		state.Views[s] = shard.View{Epoch: r.Epoch, Leader: pair[0], Backup: pair[1]}
		hasRole[pair[0]], hasRole[pair[1]] = true, true
	}

	if r.Topology.Revision > 0 {
		state.Topology = shard.RecoveredTopology(r.Topology, state.Views, r.Epoch)
	}

	var voters []uint64
	for node, member := range r.Members {
		switch {
		case member != 0:
			voters = append(voters, member)
		case r.Topology.Revision == 0 || r.Topology.Slots[node].Status == shard.SlotActive || hasRole[node]:
			state.Members[node] = shard.PlaceholderMember(node, r.Epoch)
		}
	}

	state.Incarnation = shard.TaggedIncarnation(state.Members, state.Views) // used only if r.Known is empty
	for _, known := range slices.SortedFunc(slices.Values(r.Known), byIndex) {
		state.Incarnation = known.Incarnation
		state.Version = max(state.Version, known.Version)
		if known.IndexRevision >= state.IndexRevision {
			state.Indexes, state.IndexRevision = known.Indexes, known.IndexRevision
			state.IndexedFields = known.IndexedFields
		}
		if known.Constraints.Revision >= state.Constraints.Revision {
			state.Constraints = known.Constraints
		}
		if known.Private.Revision > 0 {
			state.Private = shard.Private{Revision: r.Epoch, Keys: known.Private.Keys}
		}

		for _, member := range slices.Concat(known.Replaced, known.Members) {
			listed := slices.Contains(state.Members, member) || slices.Contains(state.Replaced, member)
			neverRan := member == recoveryMark(known.Index)
			if member != 0 && !listed && !neverRan {
				state.Replaced = append(state.Replaced, member)
			}
		}
	}
	state.Replaced = append(state.Replaced, recoveryMark(r.Epoch))

	// A gateway may know a revision that no surviving store has, but none as high as the epoch.
	state.Constraints = recheck(&state, r.Epoch)
	if state.Constraints.Revision > 0 {
		state.Constraints.Revision = r.Epoch + 1
	}

	return snapshotEntries(state, voters, r.Epoch)
}

// recoveryMark returns the made-up member id that records a recovery in State.Replaced, where earlier releases keep it
// too. A real store would have to lose its Raft state 254 times to get such an id.
func recoveryMark(epoch uint64) uint64 {
	return shard.MemberOf(shard.PlaceholderMember(0, epoch), shard.Displaces-1)
}

// RecoveredIn returns the epoch of the latest recovery that a state records up to a Raft index, or 0 (rule R99).
func RecoveredIn(state *State, index uint64) (epoch uint64) {
	for _, id := range state.Replaced {
		if at := shard.StoreOf(id); id == recoveryMark(at) && at <= index {
			epoch = max(epoch, at)
		}
	}

	return epoch
}

// MemberSince reports whether a store has been a member at any time since the recovery of the given epoch.
func MemberSince(state *State, epoch, id uint64) bool {
	later := state.Replaced[slices.Index(state.Replaced, recoveryMark(epoch))+1:]

	return slices.ContainsFunc(slices.Concat(state.Members, later), func(member uint64) bool {
		return member != 0 && shard.StoreOf(member) == shard.StoreOf(id)
	})
}

func byIndex(a, b State) int { return cmp.Compare(a.Index, b.Index) }
