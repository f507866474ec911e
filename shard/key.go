package shard

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/google/uuid"

	"tandem/shard/internal/base"
)

// MaxID is the max length of a user id in bytes.
const MaxID = 128

// ErrID means that a user id is invalid.
var ErrID = errors.New("bad id")

// MaxText is the max size of a user's name, email and attributes together, in bytes of UTF-8.
const MaxText = base.MaxText

// MaxTime is the latest creation time that a user can have, in ms since 1970: the last one that RFC 3339 can express.
const MaxTime = 253402300799999

// ErrText means that a name or an email is invalid.
var ErrText = errors.New("bad text")

// CheckText returns an ErrText unless name and email are valid UTF-8 of at most MaxText bytes together.
func CheckText(name, email string) error {
	if n := len(name) + len(email); n > MaxText {
		return fmt.Errorf("%w: expected at most %d bytes of name and email together, found %d", ErrText, MaxText, n)
	}
	if !utf8.ValidString(name) || !utf8.ValidString(email) {
		return fmt.Errorf("%w: expected name and email in UTF-8", ErrText)
	}

	return nil
}

// CheckID returns an ErrID unless id is 1 to 128 characters of [A-Za-z0-9._~-] and can be the last segment of a URL.
// That excludes "." and "..", which clients normalize away (RFC 3986, section 5.2.4), and "count" and "changes", which
// are reserved for other routes.
func CheckID(id string) error {
	if len(id) == 0 || len(id) > MaxID {
		return fmt.Errorf("%w: expected 1 to %d characters, found %d", ErrID, MaxID, len(id))
	}

	switch id {
	case "count":
		return fmt.Errorf(`%w: "count" is reserved for the path of the user count`, ErrID)
	case "changes":
		return fmt.Errorf(`%w: "changes" is reserved for the path of the change feed`, ErrID)
	case ".", "..":
		return fmt.Errorf("%w: %q cannot be a segment of a URL path", ErrID, id)
	}

	for i := range len(id) {
		c := id[i]
		letter := (c|0x20) >= 'a' && (c|0x20) <= 'z'
		digit := c >= '0' && c <= '9'
		if c == '@' {
			return fmt.Errorf("%w: expected only letters, digits and . _ ~ -, found '@' at offset %d; to find a user by "+
				"email, list users with the query parameter email", ErrID, i)
		}
		if !letter && !digit && c != '.' && c != '_' && c != '~' && c != '-' {
			return fmt.Errorf("%w: expected only letters, digits and . _ ~ -, found %q at offset %d", ErrID, c, i)
		}
	}

	return nil
}

// IsLegacyID reports whether id was valid in the older data format 2, but is rejected by CheckID. A cluster migrated
// from that format may have a user with such an id, which can be read, updated and deleted, but not created.
func IsLegacyID(id string) bool { return id == "changes" || id == "." || id == ".." }

// The tag bytes that distinguish the two encodings of an id in a key.
const (
	tagUUID = 0x01
	tagText = 0x02
)

// UserPrefix is the first byte of every user's key.
const UserPrefix = 'u'

// AppendKey appends the RocksDB key of a user to b: 'u', its bucket, a tag, and its id. An id that is a canonical
// lower-case UUID is packed into 16 bytes. The key of a reservation is 't' and its hash.
func AppendKey(b []byte, bucket byte, id string) []byte {
	if IsReservation(id) {
		b, _ = hex.AppendDecode(append(b, ReservationPrefix), []byte(id[1:])) // see IsReservationID
		return b
	}

	b = append(b, UserPrefix, bucket)

	if len(id) == 36 && !strings.ContainsAny(id, "ABCDEF") {
		if u, err := uuid.Parse(id); err == nil {
			return append(append(b, tagUUID), u[:]...)
		}
	}

	return append(append(b, tagText), id...)
}

// KeyID returns the user id in a key that AppendKey made. For any other key, it returns false.
func KeyID(key []byte) (string, bool) {
	if len(key) < 4 || key[0] != UserPrefix {
		return "", false
	}

	id := key[3:]
	if key[2] == tagUUID && len(id) == 16 {
		return uuid.UUID(id).String(), true
	}

	return string(id), key[2] == tagText
}

// ReservationKeyID is like KeyID, for the key of a reservation.
func ReservationKeyID(key []byte) (string, bool) {
	if len(key) != 1+reservationHashBytes || key[0] != ReservationPrefix {
		return "", false
	}

	return ReservationMark + hex.EncodeToString(key[1:]), true
}
