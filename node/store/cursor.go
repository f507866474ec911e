package store

import (
	"bytes"
	"fmt"

	"tandem/shard"
)

// Cursor tracks a read of all users of a shard, during which ReadUsers checks the users against the stored bucket
// counts. It also holds the shard's metadata.
type Cursor struct {
	Meta
	Done bool // all users were read, and every bucket matched its count

	next  []byte  // key at which the read continues
	found Buckets // number of users read so far, by bucket

	reservations uint64 // number read so far
}

// NewCursor reads a shard's metadata, and returns a cursor before its first record.
func NewCursor(scan Scan) (Cursor, error) {
	c := Cursor{next: []byte{shard.ReservationPrefix}}

	w := WalkKind(scan, []byte(MetaBucket))
	for Advance(&w) {
		known, ok := AddMeta(&c.Meta, w.Key, w.Value)
		if !known {
			break
		}
		if !ok {
			return c, fmt.Errorf("%w: the stored user count of bucket %d is malformed", shard.ErrScan, w.Key[2])
		}
	}

	return c, w.Err
}

// SkipReservations returns a cursor before the first user.
func SkipReservations(c Cursor) Cursor {
	c.next = []byte{shard.UserPrefix}
	c.reservations = c.Reserved // so that their check passes

	return c
}

// ReadUsers reads the next records, which are reservations and then users: at most maxUsers, stopping early at
// maxBytes. Each bucket is checked against its count when the read leaves it, so the records are known to be complete
// only when the cursor is Done. A mismatch returns shard.ErrScan.
func ReadUsers(scan Scan, c Cursor, maxUsers, maxBytes int) ([]shard.Record, Cursor, error) {
	var users []shard.Record
	size := 0
	reached := len(c.Counts) // the bucket of the first unread user

	w := NewWalk(scan, c.next, []byte{shard.UserPrefix + 1})
	for Advance(&w) {
		bucket := 0 // a reservation precedes all buckets
		count := &c.reservations
		id, isRecord := shard.KeyID(w.Key)
		if isRecord {
			bucket = int(w.Key[1])
			count = &c.found[bucket]
		} else {
			id, isRecord = shard.ReservationKeyID(w.Key)
		}
		if !isRecord {
			break
		}

		full := len(users) >= maxUsers || size >= maxBytes
		if full && len(users) > 0 { // every call makes progress
			c.next = bytes.Clone(w.Key)
			reached = bucket
			break
		}

		user, err := DecodeValue(w.Value)
		if err != nil {
			return nil, c, err
		}
		user.ID = id

		users = append(users, user)
		size += len(w.Key) + len(w.Value)
		*count++
	}
	if w.Err != nil {
		return nil, c, w.Err
	}

	// Check the buckets that the read has left.
	if err := shard.CheckScan((*[256]uint64)(&c.Counts), (*[256]uint64)(&c.found), 0, reached); err != nil {
		return nil, c, err
	}
	if reached > 0 { // the read is past the reservations
		if err := CheckReserved(&c.Meta, c.reservations); err != nil {
			return nil, c, err
		}
	}
	c.Done = reached == len(c.Counts)

	return users, c, nil
}

// CheckReserved returns shard.ErrScan unless a scan has found as many reservations as the shard's metadata records.
func CheckReserved(m *Meta, found uint64) error {
	if found == m.Reserved {
		return nil
	}

	return fmt.Errorf("%w: a scan found %d reservations, but their stored count is %d", shard.ErrScan, found, m.Reserved)
}
