package views

import (
	"fmt"

	"tandem/internal/unpack"
	"tandem/shard"

	"go.etcd.io/raft/v3"
)

// This file reads the saved state of a store whose view service is not running.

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

	// Skip to the header. readHeader rejects it, because l has no nodes yet, but still returns their number.
	state := readSections(r, shards)
	if accept(r, constrainedFormat) {
		take(r, next(r))
	}
	if h, _ := readHeader(r, &state, l); h.nodes <= shard.MaxNodes {
		l.Nodes = int(h.nodes)
	}

	return l
}

// LedAlone reports, for each shard, whether a node led it without a backup according to the node's saved state. The
// node must lead the shard alone both as of the last committed entry and as of the last entry of the log, because the
// entries in between may have been committed since. An error wraps ErrSaved, ErrState or ErrVersion.
func LedAlone(saved []SavedEntry, l shard.Layout, node int, rules map[uint64]EntryRule) ([]bool, error) {
	alone := make([]bool, l.Shards)

	snapshot, hardState, entries, err := decodeSaved(saved)
	if err != nil {
		return alone, fmt.Errorf("%w: %w", ErrSaved, err)
	}

	if len(snapshot.GetData()) == 0 {
		return alone, nil
	}

	// Replay the log through a real service. Membership changes also change the views, and validating them needs Raft's
	// configuration.
	c := Service{Self: shard.PlaceholderMember(node, 0), Mine: Process{Rules: rules}, Log: raft.NewMemoryStorage(),
		Conf: snapshot.GetMetadata().GetConfState(), snapshotIndex: snapshot.GetMetadata().GetIndex()}
	c.State, err = readState(snapshot.GetData(), l)
	if err != nil {
		return alone, err
	}

	_ = c.Log.ApplySnapshot(snapshot) // cannot fail on an empty log
	c.Raft, err = newRaft(&c)
	if err != nil {
		return alone, fmt.Errorf("%w: %w", ErrSaved, err)
	}

	committed := c.State
	for _, entry := range entries {
		if entry.GetIndex() <= c.snapshotIndex {
			continue
		}

		var out []Effect
		c, out = applyEntry(c, entry, nil)
		if err := haltError(out); err != nil {
			return alone, err
		}
		if entry.GetIndex() <= hardState.GetCommit() {
			committed = c.State
		}
	}

	leadsAlone := func(views []shard.View, s int) bool {
		return s < len(views) && views[s].Leader == node && !views[s].InSync
	}
	for s := range alone {
		alone[s] = leadsAlone(committed.Views, s) && leadsAlone(c.State.Views, s)
	}

	return alone, nil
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
