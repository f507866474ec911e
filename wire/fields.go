package wire

import (
	"math"

	"github.com/vmihailenco/msgpack/v5"
)

// field describes one element of a frame body.
type field struct {
	name   string // the field's name in error messages and in the frame table
	encode func(*msgpack.Encoder, *Message) error
	decode func(*decoder, *Message) error
	since  uint64 // first version with this field
	until  uint64 // last version with this field; 0 if it has not been removed
	shape  Shape
}

// inVersion reports whether a protocol version has the field.
func inVersion(f *field, version uint64) bool {
	return f.since <= version && (f.until == 0 || f.until >= version)
}

// newField returns a field that exists in every version.
func newField(shape Shape, encode func(*msgpack.Encoder, *Message) error, decode func(*decoder, *Message) error) field {
	return field{name: shape.Name, encode: encode, decode: decode, since: Least, shape: shape}
}

// addedIn returns a copy of a field that exists only from the given version on.
func addedIn(version uint64, f field) field {
	f.since = version
	return f
}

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

func encodeRequest(e *msgpack.Encoder, m *Message) error { return e.EncodeBytes(m.Request[:]) }

func decodeRequest(d *decoder, m *Message) error { return readRequestID(d, &m.Request) }

func encodeMore(e *msgpack.Encoder, m *Message) error { return e.EncodeBool(m.More) }

func decodeMore(d *decoder, m *Message) (err error) {
	m.More, err = readBool(d)
	return err
}
