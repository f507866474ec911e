package replica

import (
	"slices"
	"strings"

	"tandem/shard"
)

// CanIndex reports whether a replica's users may be read for a backfill. A replica that is being rebuilt cannot be
// read, until RocksDB has the end of its snapshot.
func CanIndex(r *State) bool {
	settled := r.Log.Overlay.Written > 0 || r.Log.Submitted == 0

	return HasRole(r) && r.Damage.Reason == "" && !r.Backing.Filling && r.Log.Wiping == 0 && settled
}

// SubmittedAfter returns the entries after an LSN that were submitted to the disk. ok is false if the request-id window
// no longer has them all.
func SubmittedAfter(r *State, lsn uint64) (entries []shard.Entry, ok bool) {
	if lsn >= r.Log.Submitted {
		return nil, lsn == r.Log.Submitted
	}
	entries = recentEntries(r.Log.Window.Chunks, lsn, r.Log.Submitted)

	return entries, entries != nil
}

// Unapplied returns the submitted entries that RocksDB may not have yet, in order. A scan that is opened now, with
// these entries laid over it, shows the shard as of Log.Submitted (rule R56). Another goroutine may read the result.
func Unapplied(r *State) [][]shard.Entry {
	return slices.Concat(r.Log.Overlay.Stored, r.Log.Overlay.Storing)
}

// MayHaveUnapplied reports whether some entry of Unapplied may have an email.
func MayHaveUnapplied(r *State, email string) bool {
	for _, batches := range [...][][]shard.Entry{r.Log.Overlay.Stored, r.Log.Overlay.Storing} {
		for _, entries := range batches {
			for i := range entries {
				if other := entries[i].Email; len(other) == len(email) && strings.EqualFold(other, email) {
					return true
				}
			}
		}
	}

	return false
}

// lastVisible returns the LSN of the last write that a count or a page may reveal. For a lookup of an email's hash, it
// leaves out the newest writes while they concern other emails. Otherwise nearly every lookup on a busy cluster would
// wait for some backup to hear from its leader (rule R56).
func lastVisible(r *State, emailHash uint32) uint64 {
	last := r.Log.Submitted
	if emailHash == 0 {
		return last
	}

	committed := r.Backing.LeaderApplied
	if r.View.Leader == r.Self {
		committed = r.Log.Applied
	}

	for _, batches := range [...][][]shard.Entry{r.Log.Overlay.Storing, r.Log.Overlay.Stored} {
		for _, entries := range slices.Backward(batches) {
			for i := len(entries) - 1; i >= 0; i-- {
				e := &entries[i]
				mayRemove := e.Result != shard.Created && (!e.Before.Known || e.Before.EmailHash == emailHash)
				if last <= committed || mayRemove || shard.EmailHash(e.Email) == emailHash {
					return last
				}
				last = e.LSN - 1
			}
		}
	}

	return last
}
