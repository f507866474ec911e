package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"

	"github.com/linxGnu/grocksdb"
	"github.com/vmihailenco/msgpack/v5"

	"tandem/shard"
	"tandem/shard/space"
)

// A replica's event log is a series of records in its column family. Each record has consecutive entries of one epoch,
// without their request ids. The log always has the replica's newest writes, without gaps: it grows with each write,
// and its oldest records are trimmed. If writes were stored while it was disabled, it is discarded at start-up.

// eventPrefix is the first byte of a record's key. The LSN of the record's last entry follows.
//
// The prefix must sort between the metadata and the users. Releases without an event log never read that range, so they
// ignore these records. No key may start with eventPrefix-1: the log's range deletions start there, to avoid a RocksDB
// bug (see WipePart).
const eventPrefix = 'o'

// maxEventRecordBytes is the size at which a new record is started. Records must be small, because a read decodes a
// whole record even if it needs only one entry.
const maxEventRecordBytes = 8 << 10

// ErrEvents reports a record of the event log that cannot be decoded.
var ErrEvents = errors.New("corrupt event log")

// The value of a record is a msgpack array of the epoch and the events. Each event is an array of result, wall time,
// id, name, email and group, and then the user's extension.
const (
	recordFields = 2
	eventFields  = 6
)

// lsnKey returns the key that consists of a prefix and an LSN. The compiler inlines it, so the key can stay on the
// caller's stack.
func lsnKey(prefix byte, lsn uint64) []byte {
	key := [1 + 8]byte{prefix}
	binary.BigEndian.PutUint64(key[1:], lsn)

	return key[:]
}

// WithEvents extends p with the records that add entries to the event log. c.Values must be set.
func WithEvents(p Part, c Copy, entries []shard.Entry) Part {
	out := &c.Values.out
	enc := msgpack.GetEncoder()
	defer msgpack.PutEncoder(enc)
	enc.Reset(out)

	for len(entries) > 0 {
		n := recordLength(entries)

		out.Reset()
		err := errors.Join(enc.EncodeArrayLen(recordFields), enc.EncodeUint(entries[0].Epoch), enc.EncodeArrayLen(n))
		for i := range n {
			e := &entries[i]
			if shard.IsReservation(e.ID) { // keeps its position, but neither its hash nor its owner
				e = &shard.Entry{Result: e.Result, Wall: e.Wall, ID: shard.ReservationMark}
			}

			user := shard.RecordOf(e)
			err = errors.Join(err, enc.EncodeArrayLen(eventFields+extensionFields(&user)),
				enc.EncodeUint(uint64(e.Result)), enc.EncodeInt(e.Wall), enc.EncodeString(e.ID), enc.EncodeString(e.Name),
				enc.EncodeString(e.Email), enc.EncodeInt(e.Group), encodeExtension(enc, &user))
		}
		if err != nil {
			panic("store: encoding events: " + err.Error())
		}

		addRecord(&p, tagFamilyPut, c.Family, lsnKey(eventPrefix, entries[n-1].LSN), out.Bytes())
		entries = entries[n:]
	}

	return p
}

// recordLength returns how many of the entries go into the next record.
func recordLength(entries []shard.Entry) int {
	size := 0
	for i := range entries {
		e := &entries[i]
		if size >= maxEventRecordBytes || e.Epoch != entries[0].Epoch || e.LSN != entries[0].LSN+uint64(i) {
			return i
		}
		size += entryOverhead + len(e.ID) + shard.EntryText(e)
	}

	return len(entries)
}

// decodeEvents returns the entries of a record, of which there is at least one.
func decodeEvents(key, value []byte) ([]shard.Entry, error) {
	dec := msgpack.NewDecoder(bytes.NewReader(value))
	fields, fieldsErr := dec.DecodeArrayLen()
	epoch, epochErr := dec.DecodeUint64()
	n, err := dec.DecodeArrayLen()
	if fields != recordFields {
		err = fmt.Errorf("expected %d elements, found %d", recordFields, fields)
	}
	err = cmp.Or(fieldsErr, epochErr, err)

	entries := make([]shard.Entry, 0, min(max(n, 0), maxEventRecordBytes/eventFields))
	for err == nil && len(entries) < n {
		e := shard.Entry{Epoch: epoch}
		var user shard.Record
		var errs [7]error
		fields, errs[0] = dec.DecodeArrayLen()
		e.Result, errs[1] = dec.DecodeUint8()
		e.Wall, errs[2] = dec.DecodeInt64()
		e.ID, errs[3] = dec.DecodeString()
		user.Name, errs[4] = dec.DecodeString()
		user.Email, errs[5] = dec.DecodeString()
		user.Group, errs[6] = dec.DecodeInt64()
		err = cmp.Or(errors.Join(errs[:]...), decodeExtension(dec, fields-eventFields, &user))

		setUser(&e, &user)
		entries = append(entries, e)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: decoding the record with key %x: %w", ErrEvents, key, err)
	}

	count := uint64(len(entries))
	if len(key) != 1+8 || count == 0 || count > binary.BigEndian.Uint64(key[1:]) {
		return nil, fmt.Errorf("%w: the record with key %x has %d events, which is invalid for the LSN in that key",
			ErrEvents, key, count)
	}

	first := binary.BigEndian.Uint64(key[1:]) - count + 1
	for i := range entries {
		entries[i].LSN = first + uint64(i)
	}

	return entries, nil
}

// ReadEvents returns the oldest events with after < LSN <= last. It stops after maxEntries, or once their total
// shard.ChangeSize reaches maxBytes. The caller must check the first event's LSN: it is above after+1 if the log does
// not reach back that far.
func ReadEvents(scan Scan, after, last uint64, maxEntries, maxBytes int) ([]shard.Entry, error) {
	var entries []shard.Entry
	size := 0

	w := NewWalk(scan, lsnKey(eventPrefix, after+1))
	for Advance(&w) && w.Key[0] == eventPrefix {
		record, err := decodeEvents(w.Key, w.Value)
		if err != nil {
			return nil, err
		}

		for i := range record {
			if record[i].LSN <= after {
				continue
			}
			if record[i].LSN > last {
				return entries, nil
			}

			entries = append(entries, record[i])
			size += shard.ChangeSize(&record[i])
			if len(entries) >= maxEntries || size >= maxBytes {
				return entries, nil
			}
		}
	}

	return entries, w.Err
}

// CheckEventLog reports whether a replica's event log has any events (exists), and whether it has the replica's last
// write, whose LSN is last (current).
func CheckEventLog(scan Scan, last uint64) (exists, current bool, err error) {
	w := NewWalk(scan, []byte{eventPrefix})
	if !Advance(&w) || w.Key[0] != eventPrefix {
		return false, false, w.Err
	}

	newest, err := GetFrom(scan, lsnKey(eventPrefix, last))

	return true, newest != nil, err
}

// DiscardEventsPart serializes the deletion of the whole event log of shard s, for Commit.
func DiscardEventsPart(s int, family uint32) Part {
	p := Part{Shard: s, AtOnce: true}
	addRecord(&p, tagFamilyRange, family, []byte{eventPrefix - 1}, lsnKey(eventPrefix, math.MaxUint64))

	return p
}

// EventFront describes the oldest part of an event log.
type EventFront struct {
	Expired uint64 // the last LSN of the expired records at the start of the log; 0 if there are none
	First   uint64 // LSN of the first event after the expired records; 0 if there is none
	Time    int64  // the time of that event, in ms since 1970
}

// FindExpired finds the expired records at the start of the event log of shard s. A record is expired if all its events
// are. It reads the records in order and stops at the first that is not expired.
//
// It uses a plain iterator, which may silently skip records (see Scan). That only postpones their deletion.
func FindExpired(db DB, s int, expiry shard.Expiry) (EventFront, error) {
	it, release := plainIterator(db, s)
	if it == nil {
		return EventFront{}, nil
	}
	defer release()

	var front EventFront
	for it.Seek([]byte{eventPrefix}); it.Valid() && it.Key().Data()[0] == eventPrefix; it.Next() {
		entries, err := decodeEvents(it.Key().Data(), it.Value().Data())
		if err != nil {
			return front, err
		}

		if slices.ContainsFunc(entries, func(e shard.Entry) bool { return !shard.IsExpired(expiry, &e) }) {
			front.First, front.Time = entries[0].LSN, entries[0].Wall
			return front, nil
		}
		front.Expired = entries[len(entries)-1].LSN
	}
	if err := it.Err(); err != nil {
		return front, fmt.Errorf("%w: reading the event log of shard %d: %w", ErrStore, s, err)
	}

	return front, nil
}

// NewestEventTime returns the time of the last event of shard s, in ms since 1970, or 0 if none can be read.
func NewestEventTime(db DB, s int) int64 {
	it, release := plainIterator(db, s)
	if it == nil {
		return 0
	}
	defer release()

	it.SeekForPrev(lsnKey(eventPrefix, math.MaxUint64))
	if !it.Valid() || it.Key().Data()[0] != eventPrefix {
		return 0
	}
	entries, err := decodeEvents(it.Key().Data(), it.Value().Data())
	if err != nil {
		return 0
	}

	return entries[len(entries)-1].Wall
}

// plainIterator returns an iterator over shard s that bypasses the cache, or nil if the node does not have the shard.
func plainIterator(db DB, s int) (it *grocksdb.Iterator, release func()) {
	f := db.families[s].Load()
	if f == nil {
		return nil, nil
	}

	options := grocksdb.NewDefaultReadOptions()
	options.SetTotalOrderSeek(true)
	options.SetFillCache(false)
	it = db.rocks.NewIteratorCF(options, f.handle)

	return it, func() {
		it.Close()
		options.Destroy()
		runtime.KeepAlive(f)
	}
}

// TrimEvents deletes the records of shard s that end at or before an LSN. It bypasses the WAL, so it delays no write
// and works while the disk is full, but may have to be repeated after a crash.
func TrimEvents(db DB, s int, last uint64) error {
	f := db.families[s].Load()
	if f == nil {
		return nil
	}
	defer runtime.KeepAlive(f)

	batch := grocksdb.NewWriteBatch()
	defer batch.Destroy()
	batch.DeleteRangeCF(f.handle, []byte{eventPrefix - 1}, lsnKey(eventPrefix, last+1))

	if err := db.rocks.Write(db.write, batch); err != nil {
		return fmt.Errorf("%w: trimming the event log of shard %d: %w", ErrStore, s, err)
	}

	return nil
}

// EventSpaceOf estimates how many bytes of the table files of shard s are events. first is the LSN of the oldest
// retained event. It reads only the files' indexes, and is exact to about a block per file.
func EventSpaceOf(db DB, s int, first uint64) (space.EventSizes, error) {
	f := db.families[s].Load()
	if f == nil {
		return space.EventSizes{}, nil
	}
	defer runtime.KeepAlive(f)

	sizes, err := db.rocks.GetApproximateSizesCF(f.handle, []grocksdb.Range{
		{Start: lsnKey(eventPrefix, 0), Limit: lsnKey(eventPrefix, first)},
		{Start: lsnKey(eventPrefix, first), Limit: lsnKey(eventPrefix, math.MaxUint64)},
	})
	if err != nil {
		return space.EventSizes{}, fmt.Errorf("%w: measuring the event log of shard %d: %w", ErrStore, s, err)
	}
	files, _ := db.rocks.GetIntPropertyCF("rocksdb.live-sst-files-size", f.handle)

	return space.EventSizes{Files: files, Trimmed: sizes[0], Live: sizes[1]}, nil
}
