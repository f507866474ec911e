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
)

// A replica that receives a snapshot also receives the sender's request-id window: the recent writes by which it
// recognizes a retry. It stores the window in the shard's metadata, in case the node restarts within the next few
// seconds. The window's entries contain whole users, and deleting a user does not remove those copies. EraseWindow
// therefore erases the entries once they have expired.

// stampSize is the size of the big-endian time with which each chunk of a window begins.
const stampSize = 8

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
	if len(value) < stampSize {
		return nil, 0, fmt.Errorf("%w: decoding the request-id window: %d bytes, expected at least 8", ErrStore, len(value))
	}

	dec := msgpack.NewDecoder(bytes.NewReader(value[stampSize:]))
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

// SnapshotTime returns when shard s last finished receiving a snapshot, on the cluster's clock. It returns 0 if the
// shard never received a snapshot, or is receiving one now.
func SnapshotTime(db DB, s int) (int64, error) {
	value, err := getValue(db, db.families[s].Load(), db.read, []byte(MetaWindow))
	if err != nil {
		return 0, fmt.Errorf("%w: reading the request-id window of shard %d: %w", ErrStore, s, err)
	}
	if len(value) < stampSize {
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
	options.SetIterateUpperBound([]byte{MetaPrefix, MetaWindow[1] + 1}) // the first key after the chunks

	f := db.families[s].Load()
	if f == nil {
		return false, nil
	}
	defer runtime.KeepAlive(f)

	it := db.rocks.NewIteratorCF(options, f.handle)
	defer it.Close()

	batch := grocksdb.NewWriteBatch()
	defer batch.Destroy()

	// The last chunk keeps its timestamp, for SnapshotTime. The others go.
	const msgpackNil = 0xc0
	stamped := binary.BigEndian.AppendUint64(nil, uint64(stamp))
	empty := append(stamped, msgpackNil)

	for it.Seek([]byte(MetaWindow)); it.Valid(); it.Next() {
		switch key := it.Key().Data(); {
		case len(key) > len(MetaWindow): // not the last chunk
			batch.DeleteCF(f.handle, key)
		case it.Value().Size() > len(empty): // not erased yet
			batch.PutCF(f.handle, key, empty)
		}
	}

	// Check the window's timestamp before writing: a new snapshot may have replaced the shard meanwhile, and the new
	// window must stay.
	current, err := getValue(db, f, db.read, []byte(MetaWindow))
	err = cmp.Or(err, it.Err())
	sameWindow := bytes.HasPrefix(current, stamped)
	if err == nil && sameWindow && batch.Count() > 0 {
		erased = true
		err = db.rocks.Write(db.write, batch)
	}
	if err != nil {
		return false, fmt.Errorf("%w: erasing the request-id window of shard %d: %w", ErrStore, s, err)
	}

	return erased, nil
}
