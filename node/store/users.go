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

// valueFields is the number of fields that every stored user has. A user is stored as a msgpack array of epoch, LSN,
// name, email and group, and then its extension. The id is in the key.
const valueFields = 5

// nameField is the position of the name.
const nameField = 2

// isText marks the fields of a stored user that are strings. The others are integers.
var isText = [...]bool{nameField: true, 3: true, 7: true}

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

// encodeName encodes a record's name. Only a reservation's is packed, because earlier releases must be able to read
// users.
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

		if end := len(packedOwner) + len(uuid.Nil); i == nameField && len(rest) >= end && rest[:2] == packedOwner {
			texts[i], rest = uuid.UUID([]byte(rest[2:end])).String(), rest[end:]
			continue
		}

		// The format byte either has the number or length, or says in how many bytes it follows.
		c := rest[0]
		n, size := uint64(int8(c)), 0
		switch {
		case msgpcode.IsString(c) != isText[i]:
			size = len(rest)
		case msgpcode.IsFixedNum(c):
		case msgpcode.IsFixedString(c):
			n = uint64(c & msgpcode.FixedStrMask)
		case c >= msgpcode.Str8 && c <= msgpcode.Str32:
			n, size = 0, 1<<(c-msgpcode.Str8)
		case c >= msgpcode.Uint8 && c <= msgpcode.Int64:
			n, size = 0, 1<<((c-msgpcode.Uint8)%4)
		default:
			size = len(rest)
		}
		if size >= len(rest) {
			return shard.Record{}, fmt.Errorf("%w: element %d has the wrong type or is cut off", ErrValue, i)
		}

		if c >= msgpcode.Int8 && c <= msgpcode.Int64 && rest[1] >= 0x80 {
			n = math.MaxUint64 // extends the sign
		}
		for k := range size {
			n = n<<8 | uint64(rest[1+k])
		}
		numbers[i], rest = n, rest[1+size:]

		if isText[i] && n > uint64(len(rest)) {
			return shard.Record{}, fmt.Errorf("%w: element %d has %d bytes, but %d are left", ErrValue, i, n, len(rest))
		}
		if isText[i] {
			texts[i], rest = rest[:n], rest[n:]
		}
	}

	return shard.Record{Epoch: numbers[0], LSN: numbers[1], Name: texts[2], Email: texts[3], Group: int64(numbers[4]),
		Created: int64(numbers[5]), Updated: int64(numbers[5] + numbers[6]), Attributes: texts[7]}, nil
}

// Cursor tracks a read of all users of a shard, during which ReadUsers checks the users against the stored bucket
// counts. It also holds the shard's metadata.
type Cursor struct {
	Meta
	Done bool // all users were read, and every bucket matched its count

	next  []byte  // key at which the read continues
	found Buckets // number of users read so far, by bucket

	reservations uint64 // number read so far
}

// NewCursor reads a shard's metadata, and returns a cursor before its first record.
func NewCursor(scan Scan) (Cursor, error) {
	c := Cursor{next: []byte{shard.ReservationPrefix}}

	w := NewWalk(scan, []byte(MetaBucket))
	for Advance(&w) {
		known, ok := AddMeta(&c.Meta, w.Key, w.Value)
		if !known {
			break
		}
		if !ok {
			return c, fmt.Errorf("%w: the stored user count of bucket %d is malformed", shard.ErrScan, w.Key[2])
		}
	}

	return c, w.Err
}

// SkipReservations returns a cursor before the first user.
func SkipReservations(c Cursor) Cursor {
	c.next, c.reservations = []byte{shard.UserPrefix}, c.Reserved

	return c
}

// ReadUsers reads the next records, which are reservations and then users: at most maxUsers, stopping early at
// maxBytes. Each bucket is checked against its count when the read leaves it, so the records are known to be complete
// only when the cursor is Done. A mismatch returns shard.ErrScan.
func ReadUsers(scan Scan, c Cursor, maxUsers, maxBytes int) ([]shard.Record, Cursor, error) {
	var users []shard.Record
	size := 0
	reached := len(c.Counts) // the bucket of the first unread user

	w := NewWalk(scan, c.next)
	for Advance(&w) {
		count, bucket := &c.reservations, 0
		id, isRecord := shard.KeyID(w.Key)
		if isRecord {
			count, bucket = &c.found[w.Key[1]], int(w.Key[1])
		} else {
			id, isRecord = shard.ReservationKeyID(w.Key)
		}
		if !isRecord {
			break
		}

		if len(users) > 0 && (len(users) >= maxUsers || size >= maxBytes) {
			c.next = bytes.Clone(w.Key)
			reached = bucket
			break
		}

		user, err := DecodeValue(w.Value)
		if err != nil {
			return nil, c, err
		}
		user.ID = id

		users = append(users, user)
		size += len(w.Key) + len(w.Value)
		*count++
	}
	if w.Err != nil {
		return nil, c, w.Err
	}

	if err := shard.CheckScan((*[256]uint64)(&c.Counts), (*[256]uint64)(&c.found), 0, reached); err != nil {
		return nil, c, err
	}
	if reached > 0 {
		if err := CheckReserved(&c.Meta, c.reservations); err != nil {
			return nil, c, err
		}
	}
	c.Done = reached == len(c.Counts)

	return users, c, nil
}

// CheckReserved returns shard.ErrScan unless a scan has found as many reservations as the shard's metadata records.
func CheckReserved(m *Meta, found uint64) error {
	if found == m.Reserved {
		return nil
	}

	return fmt.Errorf("%w: a scan found %d reservations, but their stored count is %d", shard.ErrScan, found, m.Reserved)
}
