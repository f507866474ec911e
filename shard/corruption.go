package shard

import (
	"errors"
	"fmt"
)

// Mark records in a data directory that one copy of a shard is corrupt. Each copy that a store creates gets a number
// that is unique within the store.
type Mark struct {
	Store  uint64 `json:"store"`  // member id of the store that has the copy; its generation is ignored
	Copy   uint32 `json:"copy"`   // the number of the copy
	Reason string `json:"reason"` // what is wrong with it; "" in the zero value, which marks nothing

	// Accepting means that an operator has run "node accept-loss", which is replacing the corrupt copy with the users
	// that are still readable. Such a mark applies whatever the copy's number is.
	Accepting bool `json:"accepting,omitempty"`
}

// Discarded is the Mark.Reason of a replica that an operator has discarded. It is stored on disk.
const Discarded = "discarded by an operator"

// MarkHolds reports whether a mark applies to a copy of a shard. at is the copy's number, and self is the member id of
// its store. A mark does not apply if it is for a copy that has been dropped, or for another store, as can happen in a
// restored directory.
func MarkHolds(m Mark, self uint64, at uint32) bool {
	sameStore := StoreOf(m.Store) == StoreOf(self)
	sameCopy := m.Copy == at || m.Accepting

	return m.Reason != "" && sameStore && sameCopy
}

// NextOpen says how to open a store after the given number of attempts have failed on corruption. The first attempt is
// strict, and fails on any unreadable file. The second is lenient, and reports such a file only when it is read. After
// two failures ok is false, and a new store must replace this one. Other failures, such as a locked directory or an
// unresponsive disk, do not mean corruption and must not be counted.
func NextOpen(failed int) (lenient, ok bool) { return failed > 0, failed < 2 }

// ErrScan means that a scan disagrees with the shard's bucket counts. It counts as corruption (rule R27).
var ErrScan = errors.New("corrupt shard")

// CheckScan compares the number of users that a scan found with the stored counts, in the buckets from first up to but
// not including end. The stored counts are maintained by writes, so they are independent of the scan. A mismatch is an
// ErrScan.
func CheckScan(stored, found *[256]uint64, first, end int) error {
	for bucket := first; bucket < end; bucket++ {
		if found[bucket] != stored[bucket] {
			return fmt.Errorf("%w: a scan found %d users in bucket %d, but the bucket's stored count is %d", ErrScan,
				found[bucket], bucket, stored[bucket])
		}
	}

	return nil
}
