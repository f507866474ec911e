package wire

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/vmihailenco/msgpack/v5"
)

// uintListField returns a field for a list of at most maxLen unsigned integers.
func uintListField(name string, maxLen int, ptr func(*Message) *[]uint64) field {
	return newField(repeated(name, uintElements("number")),
		func(e *msgpack.Encoder, m *Message) error {
			err := e.EncodeArrayLen(len(*ptr(m)))
			for _, v := range *ptr(m) {
				err = errors.Join(err, e.EncodeUint(v))
			}
			return err
		},
		func(d *decoder, m *Message) error {
			n, err := readArrayLen(d, 0, maxLen)
			if err != nil {
				return err
			}

			for range n {
				v, err := readUint(d, math.MaxUint64)
				if err != nil {
					return err
				}
				*ptr(m) = append(*ptr(m), v)
			}
			return nil
		})
}

// pair converts between a T and two named unsigned integers.
type pair[T any] struct {
	first, second string
	split         func(T) (a, b uint64)
	join          func(a, b uint64) T
}

var (
	positionPair = pair[LogPosition]{"epoch", "lsn",
		func(p LogPosition) (a, b uint64) { return p.Epoch, p.LSN },
		func(a, b uint64) LogPosition { return LogPosition{a, b} }}
	claimPair = pair[Claim]{"shard", "epoch",
		func(c Claim) (a, b uint64) { return c.Shard, c.Epoch },
		func(a, b uint64) Claim { return Claim{a, b} }}
	countPair = pair[ShardCount]{"shard", "users",
		func(c ShardCount) (a, b uint64) { return c.Shard, c.Users },
		func(a, b uint64) ShardCount { return ShardCount{a, b} }}
)

// pairListField returns a field for at most maxPairs pairs, encoded as one flat array.
func pairListField[T any](name string, maxPairs int, p pair[T], ptr func(*Message) *[]T) field {
	return newField(repeated(name, uintElements(p.first, p.second)),
		func(e *msgpack.Encoder, m *Message) error {
			err := e.EncodeArrayLen(2 * len(*ptr(m)))
			for _, v := range *ptr(m) {
				a, b := p.split(v)
				err = errors.Join(err, e.EncodeUint(a), e.EncodeUint(b))
			}
			return err
		},
		func(d *decoder, m *Message) error {
			n, err := readArrayLen(d, 0, 2*maxPairs)
			if err != nil {
				return err
			}
			if n%2 != 0 {
				return fmt.Errorf("expected pairs of %s and %s, found %d elements", p.first, p.second, n)
			}

			for range n / 2 {
				a, errA := readUint(d, math.MaxUint64)
				b, errB := readUint(d, math.MaxUint64)
				if err := cmp.Or(errA, errB); err != nil {
					return err
				}
				*ptr(m) = append(*ptr(m), p.join(a, b))
			}
			return nil
		})
}

// conditionField returns a field for a precondition.
func conditionField(name string, ptr func(*Message) *Condition) field {
	return newField(repeated(name, uintElements("number")),
		func(e *msgpack.Encoder, m *Message) error { return writeCondition(e, ptr(m)) },
		func(d *decoder, m *Message) error { return readCondition(d, ptr(m)) })
}

// writeCondition writes an empty array if there is no precondition, and otherwise the precondition's kind followed by
// the epoch and LSN of each version.
func writeCondition(e *msgpack.Encoder, c *Condition) error {
	if c.Kind == 0 {
		return e.EncodeArrayLen(0)
	}

	err := errors.Join(e.EncodeArrayLen(1+2*len(c.Versions)), e.EncodeUint(uint64(c.Kind)))
	for _, v := range c.Versions {
		err = errors.Join(err, e.EncodeUint(v.Epoch), e.EncodeUint(v.LSN))
	}
	return err
}

func readCondition(d *decoder, c *Condition) error {
	n, err := readArrayLen(d, 0, 1+2*maxMatch)
	if err != nil || n == 0 {
		return err
	}

	kind, err := readUint(d, math.MaxUint8)
	switch {
	case err != nil:
		return fmt.Errorf("kind: %w", err)
	case kind != AnyVersion && kind != OneOf:
		return fmt.Errorf("kind: expected 1 or 2, found %d", kind)
	case kind == AnyVersion && n != 1, n%2 == 0:
		return fmt.Errorf("expected nothing after kind 1 and pairs of epoch and lsn after kind 2, "+
			"found kind %d and %d elements", kind, n-1)
	}
	c.Kind = uint8(kind)

	for range n / 2 {
		epoch, epochErr := readUint(d, math.MaxUint64)
		lsn, lsnErr := readUint(d, math.MaxUint64)
		if err := cmp.Or(epochErr, lsnErr); err != nil {
			return err
		}
		c.Versions = append(c.Versions, LogPosition{epoch, lsn})
	}
	return nil
}

func encodeKnown(e *msgpack.Encoder, m *Message) error {
	return errors.Join(e.EncodeArrayLen(2), e.EncodeUint(m.Known.Number), e.EncodeUint(m.Known.Nonce))
}

func decodeKnown(d *decoder, m *Message) error {
	if _, err := readArrayLen(d, 2, 2); err != nil {
		return err
	}

	var errs [2]error
	m.Known.Number, errs[0] = readUint(d, math.MaxUint64)
	m.Known.Nonce, errs[1] = readUint(d, math.MaxUint64)
	return firstError(errs[:], startElements)
}

func writeRecord(e *msgpack.Encoder, r *Record) error {
	return errors.Join(e.EncodeArrayLen(6), e.EncodeString(r.ID), e.EncodeString(r.Name), e.EncodeString(r.Email),
		e.EncodeInt(r.Group), e.EncodeUint(r.Epoch), e.EncodeUint(r.LSN))
}

func readRecord(d *decoder, r *Record) error {
	if _, err := readArrayLen(d, 6, 6); err != nil {
		return err
	}

	var errs [6]error
	r.ID, errs[0] = readString(d)
	r.Name, errs[1] = readString(d)
	r.Email, errs[2] = readString(d)
	r.Group, errs[3] = readInt(d)
	r.Epoch, errs[4] = readUint(d, math.MaxUint64)
	r.LSN, errs[5] = readUint(d, math.MaxUint64)
	return firstError(errs[:], recordElements)
}

func encodeRecord(e *msgpack.Encoder, m *Message) error { return writeRecord(e, &m.Record) }

func decodeRecord(d *decoder, m *Message) error { return readRecord(d, &m.Record) }

func encodeRecords(e *msgpack.Encoder, m *Message) error {
	err := e.EncodeArrayLen(len(m.Records))
	for i := range m.Records {
		err = errors.Join(err, writeRecord(e, &m.Records[i]))
	}
	return err
}

func decodeRecords(d *decoder, m *Message) error {
	n, err := readArrayLen(d, 0, maxRecords)
	if err != nil {
		return err
	}

	for range n {
		var r Record
		if err := readRecord(d, &r); err != nil {
			return err
		}
		m.Records = append(m.Records, r)
	}
	return nil
}

func encodeEntries(e *msgpack.Encoder, m *Message) error {
	err := e.EncodeArrayLen(4 * len(m.Entries))
	for i := range m.Entries {
		entry := &m.Entries[i]
		r := Record{entry.ID, entry.Name, entry.Email, entry.Group, entry.Epoch, entry.LSN}
		err = errors.Join(err, e.EncodeBytes(entry.Request[:]), e.EncodeUint(uint64(entry.Result)), writeRecord(e, &r),
			e.EncodeInt(entry.Wall))
	}
	return err
}

func decodeEntries(d *decoder, m *Message) error {
	n, err := readGroupCount(d, maxEntries, "request, result, record and wall")
	if err != nil {
		return err
	}

	for range n {
		// Decode in place: a request id in a local variable would escape to the heap.
		m.Entries = append(m.Entries, Entry{})
		entry := &m.Entries[len(m.Entries)-1]

		var r Record
		requestErr := readRequestID(d, &entry.Request)
		result, resultErr := readUint(d, math.MaxUint8)
		recordErr := readRecord(d, &r)
		wall, wallErr := readInt(d)
		if err := cmp.Or(requestErr, resultErr, recordErr, wallErr); err != nil {
			return err
		}

		entry.Result = uint8(result)
		entry.ID = r.ID
		entry.Name = r.Name
		entry.Email = r.Email
		entry.Group = r.Group
		entry.Epoch = r.Epoch
		entry.LSN = r.LSN
		entry.Wall = wall
	}
	return nil
}

func encodeViews(e *msgpack.Encoder, m *Message) error {
	err := e.EncodeArrayLen(4 * len(m.Views))
	for _, v := range m.Views {
		err = errors.Join(err, e.EncodeUint(v.Epoch), e.EncodeUint(v.Leader), e.EncodeUint(v.Backup), e.EncodeBool(v.InSync))
	}
	return err
}

func decodeViews(d *decoder, m *Message) error {
	n, err := readGroupCount(d, maxViews, "epoch, leader, backup and insync")
	if err != nil {
		return err
	}

	for range n {
		var v View
		var errs [4]error
		v.Epoch, errs[0] = readUint(d, math.MaxUint64)
		v.Leader, errs[1] = readUint(d, math.MaxUint64)
		v.Backup, errs[2] = readUint(d, math.MaxUint64)
		v.InSync, errs[3] = readBool(d)
		if err := firstError(errs[:], viewElements); err != nil {
			return err
		}
		m.Views = append(m.Views, v)
	}
	return nil
}

func encodeLastEntries(e *msgpack.Encoder, m *Message) error {
	err := e.EncodeArrayLen(4 * len(m.LastEntries))
	for _, l := range m.LastEntries {
		err = errors.Join(err, e.EncodeUint(l.Shard), e.EncodeUint(l.Epoch), e.EncodeUint(l.LastEpoch), e.EncodeUint(l.LSN))
	}
	return err
}

func decodeLastEntries(d *decoder, m *Message) error {
	n, err := readGroupCount(d, maxLastEntries, "shard, epoch, lastepoch and lsn")
	if err != nil {
		return err
	}

	for range n {
		var l LastEntry
		var errs [4]error
		l.Shard, errs[0] = readUint(d, math.MaxUint64)
		l.Epoch, errs[1] = readUint(d, math.MaxUint64)
		l.LastEpoch, errs[2] = readUint(d, math.MaxUint64)
		l.LSN, errs[3] = readUint(d, math.MaxUint64)
		if err := firstError(errs[:], lastEntryElements); err != nil {
			return err
		}
		m.LastEntries = append(m.LastEntries, l)
	}
	return nil
}

// readGroupCount reads the length of a flat array of four-element groups and returns the number of groups. names
// describes a group in the error.
func readGroupCount(d *decoder, maxGroups int, names string) (int, error) {
	n, err := readArrayLen(d, 0, 4*maxGroups)
	if err != nil {
		return 0, err
	}
	if n%4 != 0 {
		return 0, fmt.Errorf("expected groups of %s, found %d elements", names, n)
	}
	return n / 4, nil
}

// firstError returns the first non-nil error, prefixed with the name of its element. Later errors are ignored: the
// decoder does not advance past a rejected element, so they are about that same element.
func firstError(errs []error, elements []Shape) error {
	for i, err := range errs {
		if err != nil {
			return fmt.Errorf("%s: %w", elements[i].Name, err)
		}
	}
	return nil
}
