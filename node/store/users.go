package store

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"tandem/shard"
)

// Cursor is a position in a verified read of all users of a shard, with the shard's metadata.
type Cursor struct {
	Last    uint64           // LSN of the shard's last write; 0 if it is empty, or a snapshot is incomplete
	History []shard.Position // first LSN of each epoch that has writes
	Counts  Buckets          // the stored user count of each bucket
	Done    bool             // all users were read, and every bucket matched its count

	next  []byte  // key at which the read continues
	found Buckets // users read so far
}

// NewCursor reads a shard's metadata, and returns a cursor before its first user.
func NewCursor(scan Scan) (Cursor, error) {
	c := Cursor{next: []byte{shard.UserPrefix}}

	var decodeErr error
	err := WalkScan(scan, []byte(MetaBucket), func(key, value []byte) bool {
		switch name := string(key[:min(len(key), 2)]); {
		case name == MetaBucket && len(key) == 3:
			users, lsn, ok := ReadBucket(value)
			if !ok {
				decodeErr = fmt.Errorf("%w: the count of bucket %d is malformed", shard.ErrScan, key[2])
			}
			c.Counts[key[2]] = users
			c.Last = max(c.Last, lsn)
		case name == MetaEpoch && len(key) == 10 && len(value) == 8:
			first := shard.Position{Epoch: binary.BigEndian.Uint64(key[2:]), LSN: binary.BigEndian.Uint64(value)}
			c.History = append(c.History, first)
		default:
			return false
		}

		return decodeErr == nil
	})
	if err != nil {
		return c, err
	}

	return c, decodeErr
}

// ReadUsers reads the next users: at most maxUsers, stopping early once they reach maxBytes. Each bucket is checked
// against its count when the read leaves it, so the users are known to be complete only when the cursor is Done. A
// mismatch returns shard.ErrScan.
func ReadUsers(scan Scan, c Cursor, maxUsers, maxBytes int) ([]shard.Record, Cursor, error) {
	var users []shard.Record
	var decodeErr error
	size := 0
	reached := len(c.Counts) // the bucket of the first unread user

	err := WalkScan(scan, c.next, func(key, value []byte) bool {
		id, isUser := shard.KeyID(key)
		if !isUser {
			return false
		}
		if len(users) > 0 && (len(users) >= maxUsers || size >= maxBytes) {
			c.next = bytes.Clone(key)
			reached = int(key[1])
			return false
		}

		var user shard.Record
		user, decodeErr = DecodeValue(value)
		user.ID = id
		users = append(users, user)
		size += len(key) + len(value)
		c.found[key[1]]++

		return decodeErr == nil
	})
	if err == nil {
		err = decodeErr
	}
	if err == nil {
		err = shard.CheckScan((*[256]uint64)(&c.Counts), (*[256]uint64)(&c.found), 0, reached)
	}
	if err != nil {
		return nil, c, err
	}

	c.Done = reached == len(c.Counts)

	return users, c, nil
}
