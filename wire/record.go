package wire

import (
	"cmp"
	"errors"
	"math"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"tandem/shard"
)

func encodeRecord(e *msgpack.Encoder, m *Message) error { return writeRecord(e, &m.Record) }

func decodeRecord(d *decoder, m *Message) error { return readRecord(d, &m.Record) }

// encodeOutcomeRecord writes the record of an Outcome frame. That frame has no element for Message.Detail. A result
// with a detail has no user, so on the wire the detail takes the place of the record's email.
func encodeOutcomeRecord(e *msgpack.Encoder, m *Message) error {
	r := m.Record
	r.Email = cmp.Or(m.Detail, r.Email)
	return writeRecord(e, &r)
}

func decodeOutcomeRecord(d *decoder, m *Message) error {
	err := readRecord(d, &m.Record)
	if shard.NamesField(m.Result) {
		m.Detail, m.Record.Email = m.Record.Email, ""
	}
	return err
}

func writeRecord(e *msgpack.Encoder, r *shard.Record) error {
	return errors.Join(e.EncodeArrayLen(len(recordElements)), e.EncodeString(r.ID), e.EncodeString(r.Name),
		e.EncodeString(r.Email), e.EncodeInt(r.Group), e.EncodeUint(r.Epoch), e.EncodeUint(r.LSN),
		e.EncodeInt(r.Created), e.EncodeInt(r.Updated), e.EncodeString(r.Attributes))
}

func readRecord(d *decoder, r *shard.Record) error {
	if _, err := readArrayLen(d, len(recordElements), len(recordElements)); err != nil {
		return err
	}

	var errs [9]error
	r.ID, errs[0] = readString(d)
	r.Name, errs[1] = readString(d)
	r.Email, errs[2] = readString(d)
	r.Group, errs[3] = readInt(d)
	r.Epoch, errs[4] = readUint(d, math.MaxUint64)
	r.LSN, errs[5] = readUint(d, math.MaxUint64)
	r.Created, errs[6] = readInt(d)
	r.Updated, errs[7] = readInt(d)
	r.Attributes, errs[8] = readString(d)
	return firstError(errs[:], recordElements)
}

func writeEntry(e *msgpack.Encoder, n *shard.Entry) error {
	r := shard.Record{ID: n.ID, Name: n.Name, Email: n.Email, Group: n.Group, Epoch: n.Epoch, LSN: n.LSN,
		Attributes: n.Attributes, Created: n.Created, Updated: n.Updated}
	return errors.Join(e.EncodeBytes(n.Request[:]), e.EncodeUint(uint64(n.Result)), writeRecord(e, &r),
		e.EncodeInt(n.Wall))
}

func readEntry(d *decoder, entry *shard.Entry) error {
	var r shard.Record
	requestErr := readRequestID(d, &entry.Request)
	result, resultErr := readUint(d, math.MaxUint8)
	recordErr := readRecord(d, &r)
	wall, wallErr := readInt(d)

	*entry = shard.Entry{Request: entry.Request, Result: uint8(result), ID: r.ID, Name: r.Name, Email: r.Email,
		Group: r.Group, Epoch: r.Epoch, LSN: r.LSN, Wall: wall,
		Attributes: r.Attributes, Created: r.Created, Updated: r.Updated}
	return cmp.Or(requestErr, resultErr, recordErr, wallErr)
}

// TimeFormat is the form in which people see a record's times: RFC 3339 in UTC, with milliseconds.
const TimeFormat = "2006-01-02T15:04:05.000Z"

// FormatTime returns a time of a record in TimeFormat, or "" if it is unknown.
func FormatTime(ms int64) string {
	if ms == 0 {
		return ""
	}
	return time.UnixMilli(ms).UTC().Format(TimeFormat)
}
