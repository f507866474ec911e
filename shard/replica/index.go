package replica

import (
	"slices"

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

// Unapplied returns the submitted entries that RocksDB may not have yet, in order. A scan that is opened now, with these
// entries laid over it, shows the shard as of Log.Submitted (rule R56). Another goroutine may read the result.
func Unapplied(r *State) [][]shard.Entry {
	return slices.Concat(r.Log.Overlay.Stored, r.Log.Overlay.Storing)
}
