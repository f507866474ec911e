package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/vmihailenco/msgpack/v5"

	"tandem/shard"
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

// lsnKeySize is the size of a result of lsnKey.
const lsnKeySize = 1 + 8

// lsnKey returns the key that consists of a prefix and an LSN. The compiler inlines it, so the key can stay on the
// caller's stack.
func lsnKey(prefix byte, lsn uint64) []byte {
	key := [lsnKeySize]byte{prefix}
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
			e := shard.EventOf(&entries[i])
			if shard.IsReservation(e.ID) { // keeps its position, but neither its hash nor its owner
				e = &shard.Entry{Result: e.Result, Wall: e.Wall, ID: shard.ReservationMark}
			}

			user := shard.RecordOf(e)
			err = errors.Join(err,
				enc.EncodeArrayLen(eventFields+extensionFields(&user)),
				enc.EncodeUint(uint64(e.Result)),
				enc.EncodeInt(e.Wall),
				enc.EncodeString(e.ID),
				enc.EncodeString(e.Name),
				enc.EncodeString(e.Email),
				enc.EncodeInt(e.Group),
				encodeExtension(enc, &user),
			)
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
		continues := e.Epoch == entries[0].Epoch && e.LSN == entries[0].LSN+uint64(i)
		if size >= maxEventRecordBytes || !continues {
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

	const maxEvents = maxEventRecordBytes / eventFields // limits what a corrupt length can allocate
	entries := make([]shard.Entry, 0, min(max(n, 0), maxEvents))
	for err == nil && len(entries) < n {
		e := shard.Entry{Epoch: epoch}
		var user shard.Record
		var errs [1 + eventFields]error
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

	// The key has the last LSN, and the others count back from it.
	var last uint64
	if len(key) == lsnKeySize {
		last = binary.BigEndian.Uint64(key[1:])
	}
	count := uint64(len(entries))
	if count == 0 || count > last {
		return nil, fmt.Errorf("%w: the record with key %x has %d events, which is invalid for the LSN in that key",
			ErrEvents, key, count)
	}

	first := last - count + 1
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

	w := WalkKind(scan, lsnKey(eventPrefix, after+1))
	for Advance(&w) {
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
	w := WalkKind(scan, []byte{eventPrefix})
	if !Advance(&w) {
		return false, false, w.Err
	}

	newest, err := GetFrom(scan, lsnKey(eventPrefix, last))

	return true, newest != nil, err
}
