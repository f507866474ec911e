package store

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/vmihailenco/msgpack/v5"

	"tandem/shard"
)

// ErrValue reports a stored user that cannot be decoded.
var ErrValue = errors.New("corrupt value of a stored user")

// valueFields is the number of fields of a stored user. A user is stored as a msgpack array of epoch, LSN, name, email
// and group. The id is in the key.
const valueFields = 5

// Encoder is a reusable buffer for encoding users. It is not safe for concurrent use.
type Encoder struct {
	out     bytes.Buffer
	encoder *msgpack.Encoder // writes to out; nil until first used
}

// encodeValue returns the stored form of a user. The result is valid until e is used again. If e is nil, a temporary
// Encoder is allocated.
func encodeValue(e *Encoder, user *shard.Entry) []byte {
	if e == nil {
		e = &Encoder{}
	}
	if e.encoder == nil {
		e.encoder = msgpack.NewEncoder(&e.out)
	}

	e.out.Reset()
	err := errors.Join(
		e.encoder.EncodeArrayLen(valueFields),
		e.encoder.EncodeUint(user.Epoch),
		e.encoder.EncodeUint(user.LSN),
		e.encoder.EncodeString(user.Name),
		e.encoder.EncodeString(user.Email),
		e.encoder.EncodeInt(user.Group),
	)
	if err != nil {
		panic("store: encoding a user: " + err.Error())
	}

	return e.out.Bytes()
}

// DecodeValue decodes a stored user, leaving its ID empty. It returns ErrValue if the value is malformed.
func DecodeValue(value []byte) (shard.Record, error) {
	dec := msgpack.GetDecoder()
	defer msgpack.PutDecoder(dec)
	dec.Reset(bytes.NewReader(value))

	n, err := dec.DecodeArrayLen()
	if err != nil {
		return shard.Record{}, fmt.Errorf("%w: %w", ErrValue, err)
	}
	if n != valueFields {
		return shard.Record{}, fmt.Errorf("%w: expected %d elements, found %d", ErrValue, valueFields, n)
	}

	var user shard.Record
	var errs [valueFields]error
	user.Epoch, errs[0] = dec.DecodeUint64()
	user.LSN, errs[1] = dec.DecodeUint64()
	user.Name, errs[2] = dec.DecodeString()
	user.Email, errs[3] = dec.DecodeString()
	user.Group, errs[4] = dec.DecodeInt64()
	if err := errors.Join(errs[:]...); err != nil {
		return user, fmt.Errorf("%w: %w", ErrValue, err)
	}

	return user, nil
}
