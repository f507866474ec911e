package store

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"tandem/shard"
)

// Cursor tracks a read of all users of a shard, during which ReadUsers checks the users against the stored bucket
// counts. It also holds the shard's metadata.
type Cursor struct {
	Last    uint64           // LSN of the shard's last write; 0 if it has none, or only part of a snapshot
	History []shard.Position // first LSN of each epoch that has writes
	Counts  Buckets          // the stored user count of each bucket
	Done    bool             // all users were read, and every bucket matched its count

	next  []byte  // key at which the read continues
	found Buckets // number of users read so far, by bucket
}

// NewCursor reads a shard's metadata, and returns a cursor before its first user.
func NewCursor(scan Scan) (Cursor, error) {
	c := Cursor{next: []byte{shard.UserPrefix}}

	w := NewWalk(scan, []byte(MetaBucket))
	for Advance(&w) {
		switch name := string(w.Key[:min(len(w.Key), 2)]); {
		case name == MetaBucket && len(w.Key) == 3:
			bucket := w.Key[2]
			users, lsn, ok := ReadBucket(w.Value)
			c.Counts[bucket] = users
			c.Last = max(c.Last, lsn)
			if !ok {
				return c, fmt.Errorf("%w: the stored user count of bucket %d is malformed", shard.ErrScan, bucket)
			}
		case name == MetaEpoch && len(w.Key) == 10 && len(w.Value) == 8:
			first := shard.Position{Epoch: binary.BigEndian.Uint64(w.Key[2:]), LSN: binary.BigEndian.Uint64(w.Value)}
			c.History = append(c.History, first)
		default:
			return c, nil
		}
	}

	return c, w.Err
}

// ReadUsers reads the next users: at most maxUsers, stopping early once they reach maxBytes. Each bucket is checked
// against its count when the read leaves it, so the users are known to be complete only when the cursor is Done. A
// mismatch returns shard.ErrScan.
func ReadUsers(scan Scan, c Cursor, maxUsers, maxBytes int) ([]shard.Record, Cursor, error) {
	var users []shard.Record
	size := 0
	reached := len(c.Counts) // the bucket of the first unread user

	w := NewWalk(scan, c.next)
	for Advance(&w) {
		id, isUser := shard.KeyID(w.Key)
		if !isUser {
			break
		}

		bucket := w.Key[1]
		if len(users) > 0 && (len(users) >= maxUsers || size >= maxBytes) {
			c.next = bytes.Clone(w.Key)
			reached = int(bucket)
			break
		}

		user, err := DecodeValue(w.Value)
		if err != nil {
			return nil, c, err
		}
		user.ID = id

		users = append(users, user)
		size += len(w.Key) + len(w.Value)
		c.found[bucket]++
	}
	if w.Err != nil {
		return nil, c, w.Err
	}

	if err := shard.CheckScan((*[256]uint64)(&c.Counts), (*[256]uint64)(&c.found), 0, reached); err != nil {
		return nil, c, err
	}
	c.Done = reached == len(c.Counts)

	return users, c, nil
}
