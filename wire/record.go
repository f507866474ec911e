package wire

import (
	"cmp"
	"errors"
	"math"
	"time"

	"github.com/vmihailenco/msgpack/v5"
)

// plainElements is the number of elements of a record before the version capability.AttributeFrames.
const plainElements = 6

// recordFields returns the fields for Message.Record, Message.Records and Message.Entries in the versions from since to
// until, in which a record has the given elements. As in a field, an until of 0 sets no limit.
func recordFields(elements []Shape, since, until uint64) (one, list, log field) {
	n := len(elements)
	shape := tuple("record", elements)

	one = newField(shape,
		func(e *msgpack.Encoder, m *Message) error { return writeRecord(e, &m.Record, n) },
		func(d *decoder, m *Message) error { return readRecord(d, &m.Record, n) })
	list = listField("records", []Shape{shape}, maxRecords,
		func(e *msgpack.Encoder, r *Record) error { return writeRecord(e, r, n) },
		func(d *decoder, r *Record) error { return readRecord(d, r, n) },
		func(m *Message) *[]Record { return &m.Records })

	entry := []Shape{
		{Name: "request", Type: Bytes},
		{Name: "result", Type: Unsigned, Words: resultNames},
		shape,
		{Name: "wall", Type: Signed},
	}
	log = listField("entries", entry, maxEntries,
		func(e *msgpack.Encoder, entry *Entry) error { return writeEntry(e, entry, n) },
		entryReader(n),
		func(m *Message) *[]Entry { return &m.Entries })

	for _, f := range [...]*field{&one, &list, &log} {
		f.since, f.until = since, until
	}
	return one, list, log
}

// inOutcome adapts a record's field to an Outcome frame. That frame has no element for Message.Detail. A result with a
// detail has no user, so on the wire the detail takes the place of the record's email.
func inOutcome(record field) field {
	elements := len(record.shape.Elements)

	record.encode = func(e *msgpack.Encoder, m *Message) error {
		if m.Detail == "" {
			return writeRecord(e, &m.Record, elements)
		}
		withDetail := m.Record
		withDetail.Email = m.Detail
		return writeRecord(e, &withDetail, elements)
	}
	record.decode = func(d *decoder, m *Message) error {
		err := readRecord(d, &m.Record, elements)
		if NamesField(m.Result) {
			m.Detail = m.Record.Email // Email stays set, for programs that predate Detail
		}
		return err
	}
	return record
}

// writeRecord writes [id name email group epoch lsn created updated attributes], or only the first plainElements of
// these.
func writeRecord(e *msgpack.Encoder, r *Record, elements int) error {
	err := errors.Join(e.EncodeArrayLen(elements), e.EncodeString(r.ID), e.EncodeString(r.Name),
		e.EncodeString(r.Email), e.EncodeInt(r.Group), e.EncodeUint(r.Epoch), e.EncodeUint(r.LSN))
	if err != nil || elements == plainElements {
		return err
	}
	return errors.Join(e.EncodeInt(r.Created), e.EncodeInt(r.Updated), e.EncodeString(r.Attributes))
}

func readRecord(d *decoder, r *Record, elements int) error {
	if _, err := readArrayLen(d, elements, elements); err != nil {
		return err
	}

	var errs [plainElements + 3]error
	r.ID, errs[0] = readString(d)
	r.Name, errs[1] = readString(d)
	r.Email, errs[2] = readString(d)
	r.Group, errs[3] = readInt(d)
	r.Epoch, errs[4] = readUint(d, math.MaxUint64)
	r.LSN, errs[5] = readUint(d, math.MaxUint64)
	if elements > plainElements {
		r.Created, errs[6] = readInt(d)
		r.Updated, errs[7] = readInt(d)
		r.Attributes, errs[8] = readString(d)
	}
	return firstError(errs[:], recordElements)
}

// writeEntry writes the request id, result, record and wall time of an entry. The record has the given number of
// elements.
func writeEntry(e *msgpack.Encoder, n *Entry, elements int) error {
	r := Record{ID: n.ID, Name: n.Name, Email: n.Email, Group: n.Group, Epoch: n.Epoch, LSN: n.LSN,
		Attributes: n.Attributes, Created: n.Created, Updated: n.Updated}
	return errors.Join(e.EncodeBytes(n.Request[:]), e.EncodeUint(uint64(n.Result)), writeRecord(e, &r, elements),
		e.EncodeInt(n.Wall))
}

// entryReader returns the inverse of writeEntry.
func entryReader(elements int) func(*decoder, *Entry) error {
	return func(d *decoder, entry *Entry) error {
		var r Record
		requestErr := readRequestID(d, &entry.Request)
		result, resultErr := readUint(d, math.MaxUint8)
		recordErr := readRecord(d, &r, elements)
		wall, wallErr := readInt(d)

		*entry = Entry{Request: entry.Request, Result: uint8(result), ID: r.ID, Name: r.Name, Email: r.Email,
			Group: r.Group, Epoch: r.Epoch, LSN: r.LSN, Wall: wall,
			Attributes: r.Attributes, Created: r.Created, Updated: r.Updated}
		return cmp.Or(requestErr, resultErr, recordErr, wallErr)
	}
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
