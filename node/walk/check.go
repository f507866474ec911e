package walk

import (
	"errors"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
)

// Limits on a batch of a Check. They bound its memory use, and the time between two pauses of a scrub.
const (
	batchUsers = 256
	batchBytes = 64 << 10 // of users
	batchKeys  = 1024     // index records
)

// Check is a verified walk over a whole shard. It compares the users with the bucket counts, and then the indexes with
// the users.
type Check struct {
	Users   store.Cursor
	Indexes store.IndexCheck // Done from the start if the shard has no index

	scan store.Scan
}

// NewCheck begins a check of the shard in scan. users is a new cursor on that scan.
func NewCheck(scan store.Scan, users store.Cursor) (Check, error) {
	indexes, err := store.NewIndexCheck(scan)
	return Check{Users: users, Indexes: indexes, scan: scan}, err
}

// Advance checks the next batch of users or, after the last user, of index records. It returns the users, and the size
// of the batch in bytes. The caller must pass the users' index records to store.Expect.
func Advance(c *Check) (users []shard.Record, size int, err error) {
	if c.Users.Done {
		size, err = store.ReadIndexes(c.scan, &c.Indexes, batchKeys)
		return nil, size, err
	}

	users, c.Users, err = store.ReadUsers(c.scan, c.Users, batchUsers, batchBytes)
	for i := range users {
		size += len(users[i].ID) + shard.RecordText(&users[i])
	}

	return users, size, err
}

// WrongIndexes returns the indexes that a finished check has found to differ from the users. state is the state of the
// indexes when the scan was opened. An index that was rejected by then is left out: RocksDB still shows it for a while.
func WrongIndexes(c *Check, state index.State) index.Set {
	return store.WrongIndexes(&c.Indexes) &^ index.Rejected(state)
}

// IsCorrupt reports whether an error from a scan means that the replica is corrupt. Wrong bucket counts on an
// out-of-sync backup are not corruption. That backup may be receiving a snapshot, and a snapshot's users arrive before
// its counts. What remains of such a snapshot after a cancelled move is not corrupt either.
func IsCorrupt(scanned *bus.ShardScan, err error) bool {
	if errors.Is(err, shard.ErrScan) {
		return !scanned.Discarded && (scanned.Leads || scanned.View.InSync)
	}

	return store.IsCorruption(err)
}
