package store

import (
	"encoding/binary"

	"tandem/shard"
	"tandem/shard/replica"
)

// A received snapshot is stored as any number of RecordsPart and WindowPart, and finally a SnapshotEndPart. They go
// into a staged copy, or follow a WipePart.

// WipePart serializes the deletion of all data of shard s.
//
// The deleted range starts with a byte that no key starts with, to avoid a bug in RocksDB 7.8. A memtable keeps keys
// and range deletions in separate skip lists, but uses the same insert hint for both if they have the same prefix (see
// hintPrefixSize). That corrupts the memtable.
func WipePart(s int, family uint32) Part {
	p := Part{Shard: s, Wiped: true, AtOnce: true}
	addRecord(&p, tagFamilyRange, family, []byte{0}, []byte{0xff})

	return p
}

// WipeAroundSuffix is like WipePart, but keeps a witness's suffix. The parts must be stored in order.
//
// The range above the suffix has to start with the prefix of the reservations, which would trigger the bug described at
// WipePart. So a flush before it and one after it keep it out of any memtable that has a reservation.
func WipeAroundSuffix(s int, family uint32) [3]Part {
	below := Part{Shard: s, AtOnce: true}
	addRecord(&below, tagFamilyRange, family, []byte{0}, []byte(SuffixKey))

	above := Part{Shard: s, AtOnce: true, Change: FlushCopy}
	addRecord(&above, tagFamilyRange, family, []byte{SuffixKey[0] + 1}, []byte{0xff})

	done := Part{Shard: s, AtOnce: true, Change: FlushCopy, Wiped: true}

	return [3]Part{below, above, done}
}

// RecordsPart serializes users and reservations from a snapshot, and adds them to c's counts. The part has no header,
// because they are not log entries.
func RecordsPart(c Copy, records []shard.Record) Part {
	p := Part{Shard: c.Shard, AtOnce: true}

	var key []byte
	reserves := false
	for i := range records {
		r := &records[i]
		_, bucket := shard.ShardOf(c.Layout, r.ID)
		if shard.IsReservation(r.ID) {
			*c.Reserved++
			reserves = true
		} else {
			c.Counts[bucket]++
		}

		key = shard.AppendKey(key[:0], bucket, r.ID)
		addRecord(&p, tagFamilyPut, c.Family, key, encodeValue(c.Values, r))
	}

	if reserves {
		addRecord(&p, tagFamilyPut, c.Family, []byte(MetaReserved), binary.AppendUvarint(nil, *c.Reserved))
	}

	return p
}

// SnapshotEndPart serializes the metadata that completes a snapshot: the bucket counts, the epoch history and the last
// chunk of the request-id window. The shard's last LSN is stored with the counts, so a shard that has no counts is
// known to be incomplete. window is from EncodeWindow.
func SnapshotEndPart(s int, family uint32, fx *replica.Effect, counts Buckets, window []byte) Part {
	p := Part{Shard: s, Last: fx.LSN, AtOnce: true}

	for bucket, users := range counts {
		addRecord(&p, tagFamilyPut, family, append([]byte(MetaBucket), byte(bucket)), appendBucket(nil, users, fx.LSN))
	}
	for _, h := range fx.History {
		key := binary.BigEndian.AppendUint64([]byte(MetaEpoch), h.Epoch)
		addRecord(&p, tagFamilyPut, family, key, binary.BigEndian.AppendUint64(nil, h.LSN))
	}
	addRecord(&p, tagFamilyPut, family, []byte(MetaWindow), window)

	return p
}
