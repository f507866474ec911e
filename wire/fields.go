package wire

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/vmihailenco/msgpack/v5"

	"tandem/shard"
)

// field describes one element of a frame body.
type field struct {
	name   string // the field's name in error messages and in the frame table
	encode func(*msgpack.Encoder, *Message) error
	decode func(*decoder, *Message) error
	since  uint64 // first version with this field; 0 if all have it
	until  uint64 // last version with this field; 0 if it has not been removed
	shape  Shape
}

// inVersion reports whether a protocol version has the field.
func inVersion(f *field, version uint64) bool {
	return f.since <= version && (f.until == 0 || f.until >= version)
}

// newField returns a field that exists in every version.
func newField(shape Shape, encode func(*msgpack.Encoder, *Message) error, decode func(*decoder, *Message) error) field {
	return field{name: shape.Name, encode: encode, decode: decode, shape: shape}
}

// addedIn returns a copy of a field that exists only from the given version on.
func addedIn(version uint64, f field) field {
	f.since = version
	return f
}

// notSimple returns a copy of a field that the frames of SimpleVersion lack.
func notSimple(f field) field { return addedIn(SimpleVersion+1, f) }

// In the constructors below, ptr returns the address of the field's value within a message.

func uintField(name string, ptr func(*Message) *uint64) field {
	return newField(Shape{Name: name, Type: Unsigned},
		func(e *msgpack.Encoder, m *Message) error { return e.EncodeUint(*ptr(m)) },
		func(d *decoder, m *Message) (err error) {
			*ptr(m), err = readUint(d, math.MaxUint64)
			return err
		})
}

func intField(name string, ptr func(*Message) *int64) field {
	return newField(Shape{Name: name, Type: Signed},
		func(e *msgpack.Encoder, m *Message) error { return e.EncodeInt(*ptr(m)) },
		func(d *decoder, m *Message) (err error) {
			*ptr(m), err = readInt(d)
			return err
		})
}

// durationField returns a field for a non-negative number of nanoseconds.
func durationField(name string, ptr func(*Message) *int64) field {
	return newField(Shape{Name: name, Type: Unsigned},
		func(e *msgpack.Encoder, m *Message) error { return e.EncodeInt(*ptr(m)) },
		func(d *decoder, m *Message) error {
			n, err := readUint(d, math.MaxInt64)
			*ptr(m) = int64(n)
			return err
		})
}

// uint8Field returns a field for an enumeration or, if valueNames is nil, a bit set.
func uint8Field(name string, valueNames []string, ptr func(*Message) *uint8) field {
	return newField(Shape{Name: name, Type: Unsigned, Words: valueNames},
		func(e *msgpack.Encoder, m *Message) error { return e.EncodeUint(uint64(*ptr(m))) },
		func(d *decoder, m *Message) error {
			n, err := readUint(d, math.MaxUint8)
			*ptr(m) = uint8(n)
			return err
		})
}

func stringField(name string, ptr func(*Message) *string) field {
	return newField(Shape{Name: name, Type: String},
		func(e *msgpack.Encoder, m *Message) error { return e.EncodeString(*ptr(m)) },
		func(d *decoder, m *Message) (err error) {
			*ptr(m), err = readString(d)
			return err
		})
}

func bytesField(name string, ptr func(*Message) *[]byte) field {
	return newField(Shape{Name: name, Type: Bytes},
		func(e *msgpack.Encoder, m *Message) error { return e.EncodeBytes(*ptr(m)) },
		func(d *decoder, m *Message) (err error) {
			*ptr(m), err = readBytes(d)
			return err
		})
}

func boolField(name string, ptr func(*Message) *bool) field {
	return newField(Shape{Name: name, Type: Boolean},
		func(e *msgpack.Encoder, m *Message) error { return e.EncodeBool(*ptr(m)) },
		func(d *decoder, m *Message) (err error) {
			*ptr(m), err = readBool(d)
			return err
		})
}

func encodeRequest(e *msgpack.Encoder, m *Message) error { return e.EncodeBytes(m.Request[:]) }

func decodeRequest(d *decoder, m *Message) error { return readRequestID(d, &m.Request) }

// conditionField returns a field for a precondition.
func conditionField(name string, ptr func(*Message) *shard.Condition) field {
	return newField(repeated(name, uintElements("number")),
		func(e *msgpack.Encoder, m *Message) error { return writeCondition(e, ptr(m)) },
		func(d *decoder, m *Message) error { return readCondition(d, ptr(m)) })
}

// writeCondition writes an empty array if there is no precondition, and otherwise the precondition's kind followed by
// the epoch and LSN of each version. For example, [2 3 17 4 20] is OneOf the versions 3-17 and 4-20.
func writeCondition(e *msgpack.Encoder, c *shard.Condition) error {
	if c.Kind == 0 {
		return e.EncodeArrayLen(0)
	}

	err := errors.Join(e.EncodeArrayLen(1+2*len(c.Versions)), e.EncodeUint(uint64(c.Kind)))
	for _, v := range c.Versions {
		err = errors.Join(err, e.EncodeUint(v.Epoch), e.EncodeUint(v.LSN))
	}
	return err
}

func readCondition(d *decoder, c *shard.Condition) error {
	n, err := readArrayLen(d, 0, 1+2*maxMatch)
	if err != nil || n == 0 {
		return err
	}

	numbers := n - 1 // the epochs and LSNs after the kind
	kind, err := readUint(d, math.MaxUint8)
	switch {
	case err != nil:
		return fmt.Errorf("kind: %w", err)
	case kind != uint64(shard.AnyVersion) && kind != uint64(shard.OneOf):
		return fmt.Errorf("kind: expected 1 or 2, found %d", kind)
	case kind == uint64(shard.AnyVersion) && numbers > 0, numbers%2 != 0:
		return fmt.Errorf("expected nothing after kind 1 and pairs of epoch and lsn after kind 2, "+
			"found kind %d and %d elements", kind, numbers)
	}
	c.Kind = shard.ConditionKind(kind)

	for range numbers / 2 {
		epoch, epochErr := readUint(d, math.MaxUint64)
		lsn, lsnErr := readUint(d, math.MaxUint64)
		if err := cmp.Or(epochErr, lsnErr); err != nil {
			return err
		}
		c.Versions = append(c.Versions, shard.Position{Epoch: epoch, LSN: lsn})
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
