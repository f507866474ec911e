package index

import (
	"slices"

	"tandem/shard"
)

// Progress holds, for each index, how many of the shard's buckets have been indexed so far, or Stale. Buckets are
// indexed in order. Stale is negative, so that a stale index covers no bucket.
type Progress [Slots]int16

// Built describes the records that a replica has, and is stored with them. Its Fields may differ from the cluster's
// until the replica has cleared a dropped index.
type Built struct {
	Progress Progress
	Fields   Fields

	// Sparse has the indexes without a record for a user whose field is missing or null. An index keeps its kind from its
	// first bucket until it is cleared (rule R111).
	Sparse Set
}

// Alone describes a replica that has built only the index with a valid name, and returns the slot of that index.
func Alone(name string) (b Built, slot shard.Index) {
	if builtIn := slices.Index(shard.IndexNames[:], name); builtIn >= 0 {
		slot = shard.Index(builtIn)
	} else {
		slot = shard.NumIndexes
		b.Fields[slot] = name
	}
	b.Progress[slot] = Complete

	return b, slot
}

// Special elements of Progress.
const (
	Complete = 256
	Stale    = -1 // the index has records, but they may be wrong and are not maintained
)

// State describes a replica's indexes, including the writes that are submitted to the disk but not stored yet.
type State struct {
	Built
	Ready  Set    // the indexes that are complete in RocksDB too, and so can serve queries
	Serial uint64 // incremented whenever Progress changes, which invalidates a task that is running

	// Counts since start-up.
	Clears uint64 // indexes that were cleared
	Faults uint64 // indexes that were found to differ from the users
}

// Load returns the state of a replica at start-up, when RocksDB has everything that was stored.
func Load(stored Built) State {
	s := State{Built: stored}
	for i := range Slots {
		if stored.Progress[i] == Complete {
			s.Ready |= Bit(i)
		}
	}

	return s
}

// Emptied returns the state after a replica's data is deleted. The indexes in kept count as complete, since there are
// no users to index. If a snapshot follows, its users are therefore indexed as they arrive.
func Emptied(s State, kept Enabled) State {
	built := Built{Fields: kept.Fields, Sparse: kept.Sparse}
	s = State{Built: built, Ready: kept.Set, Serial: s.Serial + 1, Clears: s.Clears, Faults: s.Faults}
	for i := range Slots {
		if Has(kept.Set, i) {
			s.Progress[i] = Complete
		}
	}

	return s
}

// Invalidate returns the state after an index was found to be wrong. The next task clears it.
func Invalidate(s State, i shard.Index) State {
	if s.Progress[i] > 0 {
		s.Progress[i] = Stale
		s.Ready &^= Bit(i)
		s.Serial++
	}

	return s
}

// Rejected returns the indexes that were found to be wrong and are not cleared yet. Callers skip them when they verify
// indexes: RocksDB lags behind the State and may still show them as complete, so the same fault would be reported
// again.
func Rejected(s State) (rejected Set) {
	for i := range Slots {
		if s.Progress[i] == Stale {
			rejected |= Bit(i)
		}
	}

	return rejected
}

// InUse returns the number of indexes that have records.
func InUse(p Progress) (n int) {
	for _, buckets := range p {
		if buckets != 0 {
			n++
		}
	}

	return n
}
