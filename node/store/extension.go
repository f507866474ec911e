package store

import (
	"errors"
	"fmt"

	"github.com/vmihailenco/msgpack/v5"

	"tandem/shard"
)

// Users, events and log entries are stored as msgpack arrays. Each may end in an extension: the user's creation time,
// the ms from then to its last update, and its attributes if it has any. The difference takes one byte for a user that
// was never updated. A user without times and attributes, as early releases stored, has none.

const (
	timeFields = 2

	// entryFields is the number of elements of a stored entry, without the extension.
	entryFields = 9

	// editedFields is that of an entry with Edits, which follows the extension. An edit always leaves attributes.
	editedFields = entryFields + timeFields + 2
)

// extensionFields returns the number of elements in a user's extension.
func extensionFields(user *shard.Record) int {
	switch {
	case user.Attributes != "":
		return timeFields + 1
	case shard.IsExtended(user):
		return timeFields
	}

	return 0
}

func isExtensionLength(n int) bool { return n == 0 || n == timeFields || n == timeFields+1 }

func encodeExtension(enc *msgpack.Encoder, user *shard.Record) error {
	if !shard.IsExtended(user) {
		return nil
	}

	err := errors.Join(enc.EncodeInt(user.Created), enc.EncodeInt(user.Updated-user.Created))
	if err != nil || user.Attributes == "" {
		return err
	}

	return enc.EncodeString(user.Attributes)
}

// decodeExtension decodes an extension of n elements into user.
func decodeExtension(dec *msgpack.Decoder, n int, user *shard.Record) error {
	if !isExtensionLength(n) {
		return fmt.Errorf("expected 0, 2 or 3 elements of times and attributes, found %d", n)
	}

	var errs [timeFields + 1]error
	if n >= timeFields {
		user.Created, errs[0] = dec.DecodeInt64()
		user.Updated, errs[1] = dec.DecodeInt64()
		user.Updated += user.Created
	}
	if n > timeFields {
		user.Attributes, errs[2] = dec.DecodeString()
	}

	return errors.Join(errs[:]...)
}

// setUser copies a user's fields to the entry that wrote it, except for its id and position.
func setUser(e *shard.Entry, user *shard.Record) {
	e.Name = user.Name
	e.Email = user.Email
	e.Group = user.Group
	e.Attributes = user.Attributes
	e.Created = user.Created
	e.Updated = user.Updated
}

// encodeEntry writes an entry of a request-id window or of a witness's suffix. The two differ in the width of their
// integers, which EncodeMulti takes from enc.
func encodeEntry(enc *msgpack.Encoder, e *shard.Entry) error {
	user := shard.RecordOf(e)
	n := entryFields + extensionFields(&user)
	if e.Edits != 0 {
		n++
	}

	err := errors.Join(enc.EncodeArrayLen(n), enc.EncodeMulti(&e.Request, &e.Result, &e.ID, &e.Name, &e.Email, &e.Group,
		&e.Epoch, &e.LSN, &e.Wall), encodeExtension(enc, &user))
	if err != nil || e.Edits == 0 {
		return err
	}

	return enc.EncodeUint32(e.Edits)
}

// decodeEntry is the inverse of encodeEntry.
func decodeEntry(dec *msgpack.Decoder) (e shard.Entry, err error) {
	n, err := dec.DecodeArrayLen()
	if err != nil {
		return e, err
	}

	hasEdits := n == editedFields
	if hasEdits {
		n--
	}

	var user shard.Record
	err = errors.Join(dec.DecodeMulti(&e.Request, &e.Result, &e.ID, &user.Name, &user.Email, &user.Group, &e.Epoch,
		&e.LSN, &e.Wall), decodeExtension(dec, n-entryFields, &user))
	setUser(&e, &user)
	if hasEdits && err == nil {
		e.Edits, err = dec.DecodeUint32()
	}

	return e, err
}
