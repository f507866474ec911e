package store

import (
	"encoding/binary"

	"tandem/shard"
)

// MetaPrefix is the first byte of every key of a shard's metadata.
const MetaPrefix = 'm'

// Keys of a shard's metadata. Fixed-size numbers are 8 bytes, big-endian.
const (
	// MetaBucket is a key prefix, followed by a bucket number. The value is the bucket's user count and last LSN, as
	// varints.
	MetaBucket = "mc"
	// MetaReserved stores the number of reservations, as a varint. It is absent until the shard has had one.
	MetaReserved = "md"
	// MetaEpoch is a key prefix, followed by an epoch. The value is the LSN of the epoch's first write.
	MetaEpoch = "mh"
	// MetaWindow is the key prefix of the request-id window that was received with a snapshot: the recent writes by
	// which the replica recognizes a retry. The window is stored in chunks. The last chunk's key is the prefix alone.
	// Every other chunk's key is the prefix followed by the chunk's first LSN.
	MetaWindow = "mw"
	// MetaApplied stores the sequence number of the last WAL batch applied to the shard.
	MetaApplied = "ma"
)

// raftAppliedKey is the equivalent of MetaApplied in Raft's column family.
const raftAppliedKey = "applied"

// Buckets has one number per bucket of a shard: its user count, or the LSN of its last write.
type Buckets [256]uint64

// Total returns the sum over all buckets.
func Total(counts Buckets) uint64 {
	var sum uint64
	for _, n := range counts {
		sum += n
	}

	return sum
}

// appendBucket appends the value of a MetaBucket key.
func appendBucket(b []byte, users, lsn uint64) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(b, users), lsn)
}

// ReadBucket decodes the value of a MetaBucket key. ok is false if it is malformed.
func ReadBucket(value []byte) (users, lsn uint64, ok bool) {
	users, n := binary.Uvarint(value)
	if n <= 0 {
		return 0, 0, false
	}

	lsn, m := binary.Uvarint(value[n:])

	return users, lsn, m > 0 && n+m == len(value)
}

// Meta is the position and the user counts of a replica, from its keys MetaBucket, MetaReserved and MetaEpoch.
type Meta struct {
	Last    uint64           // LSN of the shard's last write; 0 if it has none, or only part of a snapshot
	History []shard.Position // first LSN of each epoch that has writes
	Counts  Buckets          // the stored user count of each bucket

	Reserved uint64 // the stored number of reservations
}

// AddMeta adds one of a shard's keys to m, if it is one that Meta holds. The results are:
//
//	known  ok
//	true   true   the key was added
//	true   false  the key is a bucket's, and its value is malformed
//	false  true   it is any other key, or another malformed value
func AddMeta(m *Meta, key, value []byte) (known, ok bool) {
	const prefixSize, numberSize = len(MetaBucket), 8
	isBucket := len(key) == prefixSize+1 && string(key[:prefixSize]) == MetaBucket
	isEpoch := len(key) == prefixSize+numberSize && string(key[:prefixSize]) == MetaEpoch

	switch {
	case isBucket:
		users, lsn, ok := ReadBucket(value)
		m.Counts[key[prefixSize]] = users
		m.Last = max(m.Last, lsn)
		return true, ok

	case string(key) == MetaReserved:
		var n int
		m.Reserved, n = binary.Uvarint(value)
		return n > 0 && n == len(value), true

	case isEpoch && len(value) == numberSize:
		epoch := binary.BigEndian.Uint64(key[prefixSize:])
		m.History = append(m.History, shard.Position{Epoch: epoch, LSN: binary.BigEndian.Uint64(value)})
		return true, true
	}

	return false, true
}
