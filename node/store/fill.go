package store

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/vmihailenco/msgpack/v5"

	"tandem/shard"
	"tandem/shard/replica"
)

// Copy is a node's copy of a shard, as parts of batches are made for it.
type Copy struct {
	Layout shard.Layout
	Shard  int
	Family uint32   // the id of its column family
	Counts *Buckets // of its users, which a part brings up to date
	Values *Encoder // may be nil
}

// WipePart serializes the dropping of all data of one shard. Its first key begins as none that is put does: RocksDB 7.8
// keeps one list of hints (hintBytes) for keys and for ranges, which lie in different memtables.
func WipePart(s int, family uint32) Part {
	b := binary.AppendUvarint([]byte{tagFamilyRange}, uint64(family))
	return Part{Shard: s, Records: 1, Bytes: appendBytes(appendBytes(b, []byte{0}), []byte{0xff}), Wiped: true,
		AtOnce: true}
}

// RecordsPart serializes users of a snapshot, and adds them to the counts. It bears no LogData header: they are not
// entries of the log.
func RecordsPart(c Copy, records []shard.Record) Part {
	p := Part{Shard: c.Shard, Records: uint32(len(records)), AtOnce: true}
	put := binary.AppendUvarint([]byte{tagFamilyPut}, uint64(c.Family))
	var key []byte
	for i := range records {
		r := &records[i]
		_, bucket := shard.ShardOf(c.Layout, r.ID)
		c.Counts[bucket]++
		key = shard.AppendKey(key[:0], bucket, r.ID)
		value := encodeValue(c.Values, &shard.Entry{Name: r.Name, Email: r.Email, Group: r.Group, Epoch: r.Epoch, LSN: r.LSN})
		p.Bytes = appendBytes(appendBytes(append(p.Bytes, put...), key), value)
	}
	return p
}

// WholePart serializes the meta of a shard whose snapshot is whole: history, the request-id window, and the counts with
// the position, which says that it is whole.
func WholePart(s int, family uint32, fx *replica.Effect, counts Buckets, now int64) Part {
	p := Part{Shard: s, Last: fx.LSN, AtOnce: true}
	put := binary.AppendUvarint([]byte{tagFamilyPut}, uint64(family))
	add := func(key, value []byte) {
		p.Bytes = appendBytes(appendBytes(append(p.Bytes, put...), key), value)
		p.Records++
	}
	for bucket, users := range counts {
		add(append([]byte(MetaBucket), byte(bucket)), appendBucket(nil, users, fx.LSN))
	}
	for _, h := range fx.History {
		add(binary.BigEndian.AppendUint64([]byte(MetaEpoch), h.Epoch), binary.BigEndian.AppendUint64(nil, h.LSN))
	}
	add([]byte(MetaWindow), encodeWindow(fx.Entries, now))
	return p
}

// WindowPart serializes a part of the request-id window that a snapshot brings at now: at least one entry.
func WindowPart(s int, family uint32, entries []shard.Entry, now int64) Part {
	key := binary.BigEndian.AppendUint64([]byte(MetaWindow), entries[0].LSN)
	b := binary.AppendUvarint([]byte{tagFamilyPut}, uint64(family))
	return Part{Shard: s, Records: 1, Bytes: appendBytes(appendBytes(b, key), encodeWindow(entries, now))}
}

func encodeWindow(entries []shard.Entry, now int64) []byte {
	window := bytes.NewBuffer(binary.BigEndian.AppendUint64(nil, uint64(now)))
	enc := msgpack.NewEncoder(window)
	enc.UseArrayEncodedStructs(true)
	if err := enc.Encode(entries); err != nil {
		panic("node: a buffer refused bytes: " + err.Error())
	}
	return window.Bytes()
}

// ReadWindow is the inverse of a window in WholePart or WindowPart. Error: ErrStore.
func ReadWindow(value []byte) (entries []shard.Entry, stamp int64, err error) {
	if len(value) < 8 {
		return nil, 0, fmt.Errorf("%w: the request-id window has %d bytes", ErrStore, len(value))
	}
	if err = msgpack.Unmarshal(value[8:], &entries); err != nil {
		return nil, 0, fmt.Errorf("%w: the request-id window: %w", ErrStore, err)
	}
	return entries, int64(binary.BigEndian.Uint64(value)), nil
}
