package shard

import (
	"encoding/hex"
	"strings"

	"github.com/google/uuid"
)

// The RocksDB key of a user is a prefix, its bucket, a tag and its id. So a shard's users are ordered by bucket. An id
// that is a canonical lower-case UUID is packed. The key of a reservation is another prefix and its hash.
//
//	'u'  bucket  0x01  the 16 bytes of a UUID
//	'u'  bucket  0x02  any other id, such as alice
//	't'  the 16 bytes of a reservation's hash
//	't'  the 24 bytes of an erasure's id
const (
	tagAt = 2 // the offset of the tag in a user's key
	idAt  = 3

	tagUUID = 0x01
	tagText = 0x02

	uuidBytes      = 16
	uuidCharacters = 36
)

// UserPrefix is the first byte of every user's key.
const UserPrefix = 'u'

// AppendKey appends the key of a user or a reservation to b.
func AppendKey(b []byte, bucket byte, id string) []byte {
	if IsReservation(id) {
		digits := id[len(ReservationMark):] // valid hex in every id that passes IsReservationID
		b, _ = hex.AppendDecode(append(b, ReservationPrefix), []byte(digits))
		return b
	}

	b = append(b, UserPrefix, bucket)

	if len(id) == uuidCharacters && !strings.ContainsAny(id, "ABCDEF") {
		if u, err := uuid.Parse(id); err == nil {
			return append(append(b, tagUUID), u[:]...)
		}
	}

	return append(append(b, tagText), id...)
}

// KeyID returns the id in a user's key. For any other key, including a reservation's, it returns false.
func KeyID(key []byte) (string, bool) {
	if len(key) <= idAt || key[0] != UserPrefix {
		return "", false
	}

	id := key[idAt:]
	if key[tagAt] == tagUUID && len(id) == uuidBytes {
		return uuid.UUID(id).String(), true
	}

	return string(id), key[tagAt] == tagText
}

// ReservationKeyID is like KeyID, for the key of a reservation or an erasure.
func ReservationKeyID(key []byte) (string, bool) {
	if (len(key) != 1+reservationHashBytes && len(key) != 1+erasureBytes) || key[0] != ReservationPrefix {
		return "", false
	}

	return ReservationMark + hex.EncodeToString(key[1:]), true
}
