package replica

import (
	"slices"
	"strings"

	"tandem/shard"
)

// CanIndex reports whether a replica's users may be scanned to build an index. A replica that is being rebuilt from a
// snapshot may not be scanned until the whole snapshot has reached RocksDB.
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

// Unapplied returns the submitted entries that RocksDB may not have yet, in order. Applying them to the result of a
// scan that is opened now gives the shard's state at Log.Submitted (rule R56). Another goroutine may read the result.
func Unapplied(r *State) [][]shard.Entry {
	return slices.Concat(r.Log.Overlay.Stored, r.Log.Overlay.Storing)
}

// MayHaveUnapplied reports whether some entry of Unapplied may have the given email. It can report a false match,
// because it also ignores the case of non-ASCII letters.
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

// lastVisible returns the LSN of the last write that a count or a page may reveal. The response must wait until that
// write is committed. For a lookup by email (emailHash is not 0), the newest writes are ignored if they concern only
// other emails. Otherwise nearly every lookup on a busy cluster would have to wait at some backup for its leader's next
// progress report (rule R56).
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
