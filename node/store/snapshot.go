package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"

	"github.com/linxGnu/grocksdb"
	"github.com/vmihailenco/msgpack/v5"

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

// WipeAroundSuffix is like WipePart, but keeps a witness's suffix. The range above that has to start with the prefix of
// the reservations, so two flushes keep it out of any memtable that has one.
func WipeAroundSuffix(s int, family uint32) [3]Part {
	below := Part{Shard: s, AtOnce: true}
	addRecord(&below, tagFamilyRange, family, []byte{0}, []byte(SuffixKey))
	above := Part{Shard: s, AtOnce: true, Change: FlushCopy}
	addRecord(&above, tagFamilyRange, family, []byte{SuffixKey[0] + 1}, []byte{0xff})

	return [3]Part{below, above, {Shard: s, AtOnce: true, Change: FlushCopy, Wiped: true}}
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

// WindowPart serializes a chunk of a snapshot's request-id window (see MetaWindow) that begins at the LSN first. window
// is from EncodeWindow.
func WindowPart(s int, family uint32, first uint64, window []byte) Part {
	p := Part{Shard: s}
	key := binary.BigEndian.AppendUint64([]byte(MetaWindow), first)
	addRecord(&p, tagFamilyPut, family, key, window)

	return p
}

// EncodeWindow returns the value of a MetaWindow key: the time now in 8 bytes, then the entries in msgpack.
func EncodeWindow(entries []shard.Entry, now int64) []byte {
	window := bytes.NewBuffer(binary.BigEndian.AppendUint64(nil, uint64(now)))

	enc := msgpack.NewEncoder(window)
	err := enc.EncodeArrayLen(len(entries))
	for i := range entries {
		err = errors.Join(err, encodeEntry(enc, &entries[i]))
	}
	if err != nil {
		panic("store: encoding the request-id window: " + err.Error())
	}

	return window.Bytes()
}

// ReadWindow decodes the value of a MetaWindow key.
func ReadWindow(value []byte) (entries []shard.Entry, stamp int64, err error) {
	if len(value) < 8 {
		return nil, 0, fmt.Errorf("%w: decoding the request-id window: %d bytes, expected at least 8", ErrStore, len(value))
	}

	dec := msgpack.NewDecoder(bytes.NewReader(value[8:]))
	n, err := dec.DecodeArrayLen()
	for err == nil && len(entries) < n {
		var entry shard.Entry
		entry, err = decodeEntry(dec)
		entries = append(entries, entry)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("%w: decoding the request-id window: %w", ErrStore, err)
	}

	return entries, int64(binary.BigEndian.Uint64(value)), nil
}

// A replica that receives a snapshot also receives the sender's request-id window: the recent writes by which it
// recognizes a retry. It stores the window in the shard's metadata, in case the node restarts within the next few
// seconds. The window's entries contain whole users, and deleting a user does not remove those copies. EraseWindow
// therefore erases the entries once they have expired.

// SnapshotTime returns when shard s last finished receiving a snapshot, in ns on the node's clock. It returns 0 if the
// shard never received a snapshot, or is receiving one now.
func SnapshotTime(db DB, s int) (int64, error) {
	value, err := getValue(db, db.families[s].Load(), db.read, []byte(MetaWindow))
	if err != nil {
		return 0, fmt.Errorf("%w: reading the request-id window of shard %d: %w", ErrStore, s, err)
	}
	if len(value) < 8 {
		return 0, nil
	}

	return int64(binary.BigEndian.Uint64(value)), nil
}

// EraseWindow removes the entries of the request-id window that is stored in shard s, but keeps the window's timestamp.
// stamp is the timestamp that the caller has found to be expired; a window with another timestamp is left alone. erased
// reports whether anything was removed. The change bypasses the WAL, so it may have to be repeated after a crash.
func EraseWindow(db DB, s int, stamp int64) (erased bool, err error) {
	options := grocksdb.NewDefaultReadOptions()
	defer options.Destroy()
	options.SetTotalOrderSeek(true)
	options.SetFillCache(false)
	options.SetIterateUpperBound([]byte{MetaPrefix, MetaWindow[1] + 1})

	f := db.families[s].Load()
	if f == nil {
		return false, nil
	}
	defer runtime.KeepAlive(f)
	family := f.handle

	it := db.rocks.NewIteratorCF(options, family)
	defer it.Close()

	batch := grocksdb.NewWriteBatch()
	defer batch.Destroy()

	const msgpackNil = 0xc0
	stamped := binary.BigEndian.AppendUint64(nil, uint64(stamp))
	empty := append(stamped, msgpackNil)

	for it.Seek([]byte(MetaWindow)); it.Valid(); it.Next() {
		switch key := it.Key().Data(); {
		case len(key) > len(MetaWindow):
			batch.DeleteCF(family, key)
		case it.Value().Size() > len(empty):
			batch.PutCF(family, key, empty)
		}
	}

	// Check the window's timestamp before writing: a new snapshot may have replaced the shard meanwhile, and the new
	// window must stay.
	current, err := getValue(db, f, db.read, []byte(MetaWindow))
	err = cmp.Or(err, it.Err())
	if err == nil && batch.Count() > 0 && bytes.HasPrefix(current, stamped) {
		erased = true
		err = db.rocks.Write(db.write, batch)
	}
	if err != nil {
		return false, fmt.Errorf("%w: erasing the request-id window of shard %d: %w", ErrStore, s, err)
	}

	return erased, nil
}
