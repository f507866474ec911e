package shard

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"
)

// Discarded is the Mark.Reason of a replica that an operator has discarded. It is stored on disk.
const Discarded = "discarded by an operator"

// scrubRetry is the time in ms after which a scrub that could not compare the replicas is retried.
const scrubRetry = 1 * minute / millisecond

// ScrubCandidate is a shard that a node leads, with its backup in sync. Times are in ms since 1970, 0 for never.
type ScrubCandidate struct {
	Shard    int
	Compared int64 // when a scrub last finished comparing the two replicas
	Tried    int64 // when this process last attempted a scrub
	Disputed bool  // the replicas were found to differ
	NewView  bool  // the view has changed since the last attempt, so a replica may have been rebuilt
}

// NextScrub returns the shard to scrub next. every is the interval between two scrubs of a shard, in ms, and 0 disables
// periodic scrubs. A disputed shard whose view has changed since the last attempt always goes first, because only a
// scrub ends a dispute (rule R28).
func NextScrub(candidates []ScrubCandidate, now, every int64) (s int, due bool) {
	oldest := int64(0)

	for _, c := range candidates {
		retry := now-c.Tried >= scrubRetry || now < c.Tried
		repeatsFailure := c.Compared < c.Tried && retry
		if c.Disputed && (c.NewView || repeatsFailure) {
			return c.Shard, true
		}

		// A time in the future means that the clock was set back.
		last := max(c.Compared, c.Tried)
		old := now-c.Compared >= every || now < c.Compared
		rested := retry || now-c.Tried >= every
		first := !due || last < oldest
		if every > 0 && old && rested && first {
			s = c.Shard
			due = true
			oldest = last
		}
	}

	return s, due
}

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
		if IsExtended(r) {
			b = binary.BigEndian.AppendUint64(b, uint64(r.Created))
			b = binary.BigEndian.AppendUint64(b, uint64(r.Updated))
			b = append(b, r.Attributes...)
		}
		d.Checksum += xxhash.Sum64(b)
	}

	return d
}

// AddDigests returns the digest of the union of two disjoint sets of users.
func AddDigests(a, b Digest) Digest { return Digest{a.Users + b.Users, a.Checksum + b.Checksum} }
