package shard

import (
	"cmp"
	"slices"
)

// Witness names the third node that stores a shard's new writes, the log suffix, while the backup is out of sync.
// Either replica plus that suffix holds every acknowledged write. The zero value means that the view has no witness.
type Witness struct {
	Node  int
	Named uint64 // the epoch in which the node became the witness; identifies this assignment in later views
}

// Witnessed reports whether a view has a witness.
func Witnessed(v View) bool { return v.Witness.Named > 0 }

// IsWitness reports whether a node is the witness of a view.
func IsWitness(v View, node int) bool { return v.Witness.Named > 0 && v.Witness.Node == node }

// Alone reports whether a view's leader stores new writes on its own disk only.
func Alone(v View) bool { return !v.InSync && v.Witness.Named == 0 }

// Suffix describes the part of a shard's log that a witness stores: the entries with Base < LSN <= End. It is stored
// with them, in the same synced batch. The zero value means that the node stores no suffix.
type Suffix struct {
	Named  uint64 // Witness.Named of the view for which the suffix was stored
	Marker uint64 // the latest epoch in which the witness had caught up with its leader; 0 if none (rule R45)

	// The suffix holds the entries after Base, up to End. Both replicas have stored the log up to Base (rule R44).
	Base, End uint64

	// History gives the epoch of each LSN from Base to End, like the history of a log. It is immutable.
	History []Position

	Bytes int64 // approximate size of the entries
	Wall  int64 // when the first entry was sequenced, in Unix milliseconds, or 0; informational only
}

// SuffixOverhead is the approximate size in bytes of an entry in a suffix, without its id, name and email.
const SuffixOverhead = 56

// SuffixOverLimit says, after a plural subject, why a witness has given up the writes that it stored.
const SuffixOverLimit = "exceed --witness-mb, or are older than half of --purge-within"

// WitnessHasNoRoom is why a leader refuses writes until its witness has free space again, or a successor.
const WitnessHasNoRoom = "the witness's disk is nearly full"

// OnlyWitnessKnows ends the refusals of a leader that no new witness or replica can help (rule R94).
const OnlyWitnessKnows = "; no other node can replace it, because the leader has restarted"

// SuffixesOverLimit returns the indexes of the suffixes that a witness must give up. It picks those whose age, from
// AgeOf, exceeds half of purgeWithin, unless that is 0. It then adds the largest ones until the rest fit in maxBytes
// (rules R50 and R80).
func SuffixesOverLimit(suffixes []Suffix, ages []int64, maxBytes, purgeWithin int64) (ending []int) {
	order := make([]int, len(suffixes))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(suffixes[a].Bytes, suffixes[b].Bytes) })

	// Keep the smallest first. maxBytes is what remains for the others.
	for _, i := range order {
		old := purgeWithin > 0 && ages[i] > purgeWithin/2
		if s := &suffixes[i]; s.Bytes > maxBytes || old {
			ending = append(ending, i)
		} else {
			maxBytes -= s.Bytes
		}
	}

	return ending
}

// EpochAt returns the epoch of the write at an LSN, or 0 if the LSN precedes the history. history lists the first
// position of each epoch in a log.
func EpochAt(history []Position, lsn uint64) (epoch uint64) {
	for _, h := range history {
		if h.LSN <= lsn {
			epoch = h.Epoch
		}
	}

	return epoch
}

// SuffixFit says whether a backup's log can be completed from a witness's suffix (rule R47).
type SuffixFit uint8

// The values of SuffixFit.
const (
	LogComplete SuffixFit = iota + 1 // the log has every acknowledged write, and no abandoned one
	LogShorter                       // the log is a prefix of the witness's, and needs the entries after its end
	LogLacks                         // the log ends before Suffix.Base, so the writes in between are missing
	LogDiverged                      // the log has a write that a later leader has abandoned
)

// FitSuffix reports whether a backup's log can be completed from a witness's suffix. The log has the given history, and
// ends at LSN end. The witness must have stopped accepting writes.
func FitSuffix(s *Suffix, history []Position, end uint64) SuffixFit {
	common := min(end, s.End)

	switch {
	case s.Named == 0: // the witness stored nothing, so no write was served without the backup (rule R42)
		return LogComplete
	case end < s.Base:
		return LogLacks
	case EpochAt(history, common) != EpochAt(s.History, common):
		return LogDiverged
	case end < s.End:
		return LogShorter
	case end > s.End && EpochAt(history, end) < s.Marker: // a later leader abandoned the extra writes
		return LogDiverged
	}

	return LogComplete
}

// UnusedSuffixFor is how long, in ns, a former witness waits before it deletes a suffix. The deletion stalls the node's
// writes, so it waits until the other shards' backups are normally back in sync. And if a backup keeps failing, this
// node is the witness again by then, so the stall is avoided.
const UnusedSuffixFor = 5 * second
