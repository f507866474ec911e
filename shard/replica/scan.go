package replica

import (
	"slices"
	"strings"

	"tandem/shard"
)

// The node serves counts and lists, and builds indexes, by scanning RocksDB. RocksDB may lack the newest writes, and on
// a backup it may have some that are not committed. This file says when a scan may begin, what must be added to its
// result, and when that may be revealed.

// onCountOrPage holds the response to a count or a page back until every write that it may include is committed
// (rule R2).
func onCountOrPage(r *State, e *Event) {
	last := lastVisible(r, e.EmailHash)
	holdBack(r, e, last, shard.Reply{Users: e.Users, Touched: 1, Reflects: positionAt(r.Log.History, last)})
}

// ScanFrom returns the LSN that RocksDB must reach before a scan that is requested now may be opened. The scan then
// includes every write that was stored at the time of the request.
func ScanFrom(r *State) uint64 { return r.Log.Applied }

// LacksForScan reports whether a scan must still wait for RocksDB to receive earlier writes. from is the result of
// ScanFrom when the scan was requested. If the replica was wiped since then, the scan does not wait, because it will be
// refused.
func LacksForScan(r *State, from uint64) bool {
	return r.Log.Overlay.Written < from && from <= r.Log.Applied
}

// BucketsAhead lists the buckets whose user count in memory may include writes that a scan opened now would not show.
// last holds, for each bucket, the LSN of the last write submitted to the disk. The count of every other bucket matches
// the scan (rule R1).
func BucketsAhead(r *State, last *[256]uint64) []byte {
	var buckets []byte
	for bucket, lsn := range last {
		if lsn > r.Log.Overlay.Written || r.Log.Wiping > 0 {
			buckets = append(buckets, byte(bucket))
		}
	}

	return buckets
}

// CanIndex reports whether a replica's users may be scanned to build an index. A replica that is being rebuilt from a
// snapshot may not be scanned until the whole snapshot has reached RocksDB.
func CanIndex(r *State) bool {
	settled := r.Log.Overlay.Written > 0 || r.Log.Submitted == 0
	isRebuilding := ReceivesSnapshot(r) || r.Log.Wiping != 0 || !settled

	return HasRole(r) && r.Damage.Reason == "" && !isRebuilding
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

	// Go back from the newest write, to one that is committed or may concern the email.
	committed := committedLSN(r)
	for _, batches := range [...][][]shard.Entry{r.Log.Overlay.Storing, r.Log.Overlay.Stored} {
		for _, entries := range slices.Backward(batches) {
			for i := len(entries) - 1; i >= 0; i-- {
				e := &entries[i]
				mayHaveHad := !e.Before.Known || e.Before.EmailHash == emailHash
				mayRemove := e.Result != shard.Created && !shard.IsReservation(e.ID) && mayHaveHad
				if last <= committed || mayRemove || shard.EmailHash(e.Email) == emailHash {
					return last
				}
				last = e.LSN - 1
			}
		}
	}

	return last
}
