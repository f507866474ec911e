package listing

import (
	"bytes"
	"errors"
	"fmt"

	"tandem/node/bus"
	"tandem/node/framing"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire"
)

// Cursor is what remains to be read of a list. A list reads whole buckets, also where it returns only some of their
// users, so that each bucket can be checked against its count (rule R27).
type Cursor struct {
	start     []byte // key at which reading continues
	after     []byte // users up to this key are not returned; nil for none
	skip      uint64 // nor are so many users after that
	Remaining uint64 // users still to return; 0 when the list is complete

	first         int // bucket in which reading began
	counts, found *[256]uint64
}

// Start returns where a list begins, after the id m.After or at m.Offset, in the order (bucket, id), and the number
// of the shard's users. Buckets before the offset are skipped by their counts. Counts that may be ahead of the scan are
// read from the scan itself.
func Start(l shard.Layout, scanned bus.ShardScan, m *wire.Message) (users uint64, at Cursor, err error) {
	counts := [256]uint64(scanned.Counts)
	for _, bucket := range scanned.UncertainBuckets {
		value, err := store.GetFrom(scanned.Scan, append([]byte(store.MetaBucket), bucket))
		if err != nil {
			return 0, at, err
		}

		n, _, ok := store.ReadBucket(value)
		if value != nil && !ok {
			return 0, at, fmt.Errorf("%w: the count of bucket %d does not decode", shard.ErrScan, bucket)
		}
		counts[bucket] = n
	}

	at = Cursor{Remaining: m.Limit, counts: &counts, found: &[256]uint64{}}
	at.first, at.skip, users = shard.SkipBuckets(&counts, m.Offset)
	if len(m.After) > 0 {
		_, bucket := shard.ShardOf(l, string(m.After))
		at.first = int(bucket)
		at.after = shard.AppendKey(nil, bucket, string(m.After))
		at.skip = 0
	}
	if at.first == len(counts) { // beyond the last user
		return users, Cursor{}, nil
	}
	at.start = []byte{shard.UserPrefix, byte(at.first)}

	return users, at, nil
}

// Read reads the next users of a list, up to about maxBytes, and returns what remains. The call that completes the
// list also verifies it.
func Read(scan store.Scan, at Cursor, maxBytes int) ([]wire.Record, Cursor, error) {
	if at.Remaining == 0 {
		return nil, at, nil
	}

	var records []wire.Record
	var bad error
	size, full := 0, false
	end := len(at.counts) // the first bucket that is not read

	err := store.WalkScan(scan, at.start, func(key, value []byte) bool {
		if len(key) < 2 || key[0] != shard.UserPrefix || int(key[1]) >= end {
			return false
		}

		switch {
		case at.Remaining == 0 || bytes.Compare(key, at.after) <= 0:
		case at.skip > 0:
			at.skip--
		default:
			size += len(key) + len(value) + framing.EntryOverhead
			if size > maxBytes && len(records) > 0 {
				at.start = bytes.Clone(key)
				full = true
				return false
			}

			var user shard.Record
			user, bad = store.DecodeValue(value)
			user.ID, _ = shard.KeyID(key)
			records = append(records, wire.Record(user))

			at.Remaining--
			if at.Remaining == 0 {
				end = int(key[1]) + 1
			}
		}
		at.found[key[1]]++

		return bad == nil
	})
	if err == nil {
		err = bad
	}
	if err != nil {
		return nil, Cursor{}, err
	}
	if full {
		return records, at, nil
	}

	return records, Cursor{}, shard.CheckScan(at.counts, at.found, at.first, end)
}

// IsCorrupt tells whether an error of a scan means that the replica is corrupt. A backup that is out of sync may be
// receiving a snapshot, whose users arrive before their counts.
func IsCorrupt(scanned bus.ShardScan, err error) bool {
	if errors.Is(err, shard.ErrScan) {
		return scanned.Leads || scanned.View.InSync
	}

	return store.IsDamage(err)
}
