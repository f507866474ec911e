package shard

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"
)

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

// Digest summarizes a set of users, regardless of their order.
type Digest struct {
	Users    uint64
	Checksum uint64 // sum of the users' hashes
}

// DigestOf returns the digest of some users. The hash is part of the wire protocol: package wire describes it.
func DigestOf(records []Record) Digest {
	d := Digest{Users: uint64(len(records))}

	var space [256]byte
	b := space[:0]
	for i := range records {
		r := &records[i]

		b = binary.BigEndian.AppendUint64(b[:0], r.Epoch)
		b = binary.BigEndian.AppendUint64(b, r.LSN)
		b = binary.BigEndian.AppendUint64(b, uint64(r.Group))
		for _, text := range [...]string{r.ID, r.Name, r.Email} {
			b = binary.BigEndian.AppendUint32(b, uint32(len(text)))
			b = append(b, text...)
		}
		d.Checksum += xxhash.Sum64(b)
	}

	return d
}

// AddDigests returns the digest of the union of two disjoint sets of users.
func AddDigests(a, b Digest) Digest { return Digest{a.Users + b.Users, a.Checksum + b.Checksum} }
