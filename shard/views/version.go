package views

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"

	"tandem/internal/capability"
)

// InitialVersion is the oldest version of the protocol that a cluster can run.
const InitialVersion = 3

// ErrVersion means that this binary must not take part in the cluster: it does not support the cluster's protocol
// version, or cannot read the Raft log.
var ErrVersion = errors.New("binary incompatible with the cluster's version")

// applyVersion raises the cluster's version by one, if all members support the new one.
func applyVersion(state State, numbers []uint64) (State, error) {
	r := &reader{rest: numbers}
	version := next(r)
	if !isExact(r) {
		return state, fmt.Errorf("%w: the Raft entry that raises the version has %d numbers, expected 1", ErrState,
			len(numbers))
	}

	if version == state.Version+1 && CommonVersion(&state) >= version {
		state.Version = version
	}

	return state, nil
}

// CommonVersion returns the highest protocol version that all members support, or 0 if that is not known.
func CommonVersion(state *State) uint64 {
	var speaks []uint64
	for node, member := range state.Members {
		if member != 0 {
			speaks = append(speaks, state.Speaks[node])
		}
	}
	if len(speaks) == 0 {
		return 0
	}

	return slices.Min(speaks)
}

// AwaitsVersion reports whether a cluster has yet to activate first, the version with which a node founded it. It is
// false if some member is known to support no more than the active version.
func AwaitsVersion(state *State, first uint64) bool {
	holdsBack := func(speaks uint64) bool { return speaks != 0 && speaks <= state.Version }

	return state.Version < first && !slices.ContainsFunc(state.Speaks, holdsBack)
}

// raiseVersion makes the Raft leader propose the highest protocol version that all members support, once they have
// supported it for Timing.RaiseAfter. By then a downgrade is unlikely (rule R22). Every node counts that time, so that
// frequent elections cannot postpone an upgrade for ever.
func raiseVersion(c Service, now int64) Service {
	common := CommonVersion(&c.State)
	isLeader := c.Raft.BasicStatus().RaftState == raft.StateLeader

	if common > 0 { // another founder may run an earlier release
		c.FirstVersion = min(c.FirstVersion, common)
	}
	founding := common == c.FirstVersion // this node then proposes too, because the leader may not be a founder

	switch {
	case c.Unhealthy || common <= c.State.Version:
		c.upgradableTo = 0
	case c.upgradableTo != common: // the time spent waiting for another version does not count
		c.upgradableTo = common
		c.raiseAt = now + c.Timing.RaiseAfter
		restarted := slices.ContainsFunc(c.State.Starts, func(s Start) bool { return s.Number > 1 })
		forIndexes := len(c.FirstIndexes) > 0 && c.State.Version < capability.Indexes
		forUnique := c.FirstUnique && c.State.Version < capability.Unique
		isNew := founding || (c.Timing.RaiseNew && !restarted)
		if isNew || forIndexes || forUnique { // a new cluster has no earlier release to return to
			c.raiseAt = now
		}
	case (isLeader || founding) && now >= c.raiseAt:
		c.raiseAt = now + confChangeEvery // a proposal may get lost
		for version := c.State.Version + 1; version <= common; version++ {
			_ = c.Raft.Propose(packNumbers(entryNumbers(EntryVersion, version)))
		}
	}

	return c
}
