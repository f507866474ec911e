package shard

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"
)

// Digest summarizes a set of users, regardless of their order.
type Digest struct {
	Users    uint64
	Checksum uint64 // sum of the users' hashes
}

// DigestOf returns the digest of some users. The hash is part of the wire protocol: package wire describes it.
func DigestOf(records []Record) Digest {
	d := Digest{Users: uint64(len(records))}

	var scratch [256]byte // keeps all but the largest users off the heap
	b := scratch[:0]
	for i := range records {
		r := &records[i]

		b = binary.BigEndian.AppendUint64(b[:0], r.Epoch)
		b = binary.BigEndian.AppendUint64(b, r.LSN)
		b = binary.BigEndian.AppendUint64(b, uint64(r.Group))
		for _, text := range [...]string{r.ID, r.Name, r.Email} {
			b = binary.BigEndian.AppendUint32(b, uint32(len(text)))
			b = append(b, text...)
		}
		if IsExtended(r) { // any other user keeps the hash that earlier releases compute
			b = binary.BigEndian.AppendUint64(b, uint64(r.Created))
			b = binary.BigEndian.AppendUint64(b, uint64(r.Updated))
			b = append(b, r.Attributes...)
		}
		d.Checksum += xxhash.Sum64(b)
	}

	return d
}

// AddDigests returns the digest of the union of two disjoint sets of users.
func AddDigests(a, b Digest) Digest {
	return Digest{Users: a.Users + b.Users, Checksum: a.Checksum + b.Checksum}
}
