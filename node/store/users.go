package store

import (
	"bytes"
	"errors"
	"fmt"
	"math"

	"github.com/google/uuid"
	"github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"

	"tandem/shard"
)

// ErrValue reports a stored user that cannot be decoded.
var ErrValue = errors.New("corrupt value of a stored user")

// A user is stored as a msgpack array of these fields, of which the last three are its extension. The id is in the key.
const (
	epochField = iota
	lsnField
	nameField
	emailField
	groupField
	createdField
	sinceCreatedField // the ms from the creation to the last update
	attributesField
)

// valueFields is the number of fields that every stored user has.
const valueFields = groupField + 1

// isText marks the fields of a stored user that are strings. The others are integers.
var isText = [...]bool{nameField: true, emailField: true, attributesField: true}

// Encoder is a reusable buffer for encoding users. It is not safe for concurrent use.
type Encoder struct {
	out     bytes.Buffer
	encoder *msgpack.Encoder // writes to out; nil until first used
}

// encodeValue returns the stored form of a user. The result is valid until e is used again. If e is nil, a temporary
// Encoder is allocated.
func encodeValue(e *Encoder, user *shard.Record) []byte {
	if e == nil {
		e = &Encoder{}
	}
	if e.encoder == nil {
		e.encoder = msgpack.NewEncoder(&e.out)
	}

	e.out.Reset()
	err := errors.Join(
		e.encoder.EncodeArrayLen(valueFields+extensionFields(user)),
		e.encoder.EncodeUint(user.Epoch),
		e.encoder.EncodeUint(user.LSN),
		encodeName(e.encoder, user),
		e.encoder.EncodeString(user.Email),
		e.encoder.EncodeInt(user.Group),
		encodeExtension(e.encoder, user),
	)
	if err != nil {
		panic("store: encoding a user: " + err.Error())
	}

	return e.out.Bytes()
}

// packedOwner begins the name of a reservation whose only owner has a UUID as its id. The UUID's 16 bytes follow.
const packedOwner = "\xc4\x10" // msgpack's bin 8

// encodeName encodes a record's name. Only a reservation's is packed.
func encodeName(enc *msgpack.Encoder, r *shard.Record) error {
	if shard.IsReservation(r.ID) {
		if owner, err := uuid.Parse(r.Name); err == nil && owner.String() == r.Name {
			return enc.EncodeBytes(owner[:])
		}
	}

	return enc.EncodeString(r.Name)
}

// DecodeValue decodes a stored user, leaving its ID empty. It returns ErrValue if the value is malformed. If the value
// is a string, the user's strings are slices of it.
//
// It reads the few msgpack formats of a user itself and allocates nothing, because a search decodes every user.
func DecodeValue[T string | []byte](value T) (shard.Record, error) {
	rest := string(value)
	count := 0
	if rest != "" && msgpcode.IsFixedArray(rest[0]) {
		count = int(rest[0] & msgpcode.FixedArrayMask)
	}
	if !isExtensionLength(count - valueFields) {
		return shard.Record{}, fmt.Errorf("%w: expected an array of 5, 7 or 8 elements", ErrValue)
	}
	rest = rest[1:]

	var numbers [len(isText)]uint64
	var texts [len(isText)]string
	for i := range count {
		if rest == "" {
			return shard.Record{}, fmt.Errorf("%w: element %d is missing", ErrValue, i)
		}

		const packedSize = len(packedOwner) + len(uuid.Nil)
		if i == nameField && len(rest) >= packedSize && rest[:len(packedOwner)] == packedOwner {
			texts[i] = uuid.UUID([]byte(rest[len(packedOwner):packedSize])).String()
			rest = rest[packedSize:]
			continue
		}

		// An element starts with a number n: an integer's value, or a string's length. The first byte, the code, either
		// contains n, or says in how many further bytes it follows, big-endian.
		code := rest[0]
		var n uint64
		width := 0
		valid := msgpcode.IsString(code) == isText[i]
		switch {
		case msgpcode.IsFixedNum(code):
			n = uint64(int8(code))
		case msgpcode.IsFixedString(code):
			n = uint64(code & msgpcode.FixedStrMask)
		case code >= msgpcode.Str8 && code <= msgpcode.Str32:
			width = 1 << (code - msgpcode.Str8)
		case code >= msgpcode.Uint8 && code <= msgpcode.Uint64:
			width = 1 << (code - msgpcode.Uint8)
		case code >= msgpcode.Int8 && code <= msgpcode.Int64:
			width = 1 << (code - msgpcode.Int8)
			if len(rest) > 1 && int8(rest[1]) < 0 {
				n = math.MaxUint64 // extends the sign
			}
		default:
			valid = false
		}
		if !valid || width >= len(rest) {
			return shard.Record{}, fmt.Errorf("%w: element %d has the wrong type or is cut off", ErrValue, i)
		}
		for k := range width {
			n = n<<8 | uint64(rest[1+k])
		}
		rest = rest[1+width:]

		switch {
		case !isText[i]:
			numbers[i] = n
		case n > uint64(len(rest)):
			return shard.Record{}, fmt.Errorf("%w: element %d has %d bytes, but %d are left", ErrValue, i, n, len(rest))
		default:
			texts[i] = rest[:n]
			rest = rest[n:]
		}
	}

	return shard.Record{
		Epoch:      numbers[epochField],
		LSN:        numbers[lsnField],
		Name:       texts[nameField],
		Email:      texts[emailField],
		Group:      int64(numbers[groupField]),
		Created:    int64(numbers[createdField]),
		Updated:    int64(numbers[createdField] + numbers[sinceCreatedField]),
		Attributes: texts[attributesField],
	}, nil
}
