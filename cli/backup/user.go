package backup

import (
	"encoding/binary"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"tandem/wire/api"
)

// User is a user to restore.
type User struct {
	ID      string
	JSON    []byte // with the attributes, but no meta; empty if the user does not exist
	Created int64  // in ms since 1970; 0 if the cluster did not know it, or Unrecorded

	// Old is the user exactly as it was at the restored time, if JSON has newer kept attributes (see withNewest).
	Old []byte
}

// Unrecorded is the creation time of a user from a gateway that does not send times. The cluster may well have known
// it, so any time matches it.
const Unrecorded = -1

// erased takes the place of the creation time in a user that has no JSON because it was erased.
const erased = -2

// IsErased reports whether only an erasure keeps the user from existing at the restored time.
func (u User) IsErased() bool { return u.Created == erased }

// Exists reports whether the user existed at the restored time.
func (u User) Exists() bool { return len(u.JSON) > 0 }

// Fingerprint returns the fingerprint that the user has after a restore into an empty cluster.
func (u User) Fingerprint() Fingerprint {
	if !u.Exists() {
		return Fingerprint{}
	}

	return Fingerprint{max(xxhash.Sum64(u.JSON), 1), max(u.Created, 0)}
}

// Matches reports whether a cluster's user, which may be missing, is as in the backup.
func (u User) Matches(seen Fingerprint) bool {
	wanted := u.Fingerprint()

	return seen.Fields == wanted.Fields && (seen.Created == wanted.Created || u.Created == Unrecorded)
}

// createdOf returns the creation time in a line of the feed. Every gateway that sends times also sends an ETag.
func createdOf(meta api.Meta) (int64, error) {
	if meta.ETag == "" {
		return Unrecorded, nil
	}

	created, err := api.ParseTime(meta.Created)
	if err != nil {
		return 0, fmt.Errorf("created: %w", err)
	}

	return created, nil
}

// Fingerprint stands for all that a restore sets of a user. The zero value is a user that does not exist.
type Fingerprint struct {
	Fields  uint64 // a hash of the user's JSON; never 0
	Created int64  // 0 if unknown
}

// Exists reports whether the fingerprint is that of a user.
func (f Fingerprint) Exists() bool { return f.Fields != 0 }

// FingerprintOf returns the fingerprint of a user from a gateway, which may be nil. It encodes the user again, because
// a gateway of another release may format the same user's JSON differently.
func FingerprintOf(user *api.User) Fingerprint {
	if user == nil {
		return Fingerprint{}
	}
	var buffer [256]byte
	created, _ := api.ParseTime(user.Meta.Created) // a malformed time differs from every known one

	return User{JSON: appendUser(buffer[:0], *user), Created: created}.Fingerprint()
}

func appendUser(b []byte, u api.User) []byte {
	return api.AppendUser(b, api.RecordOf(&u), api.Include{})
}

// Digest summarizes a set of users, whatever their order.
type Digest struct {
	Users int64
	Sum   uint64 // of the users' terms
}

// With returns the digest with one more user.
func (d Digest) With(user Fingerprint) Digest { return Digest{d.Users + 1, d.Sum + term(user)} }

// Without is the inverse of With.
func (d Digest) Without(user Fingerprint) Digest { return Digest{d.Users - 1, d.Sum - term(user)} }

// term hashes the fields together with the time, so that two users with each other's times change the sum.
func term(user Fingerprint) uint64 {
	var both [16]byte
	binary.LittleEndian.PutUint64(both[:], user.Fields)
	binary.LittleEndian.PutUint64(both[8:], uint64(user.Created))

	return xxhash.Sum64(both[:])
}

// HasValuesOf reports whether each user of a part that has an attribute has the same value in an older part.
func HasValuesOf(older, part Part, key string) bool {
	old := map[string]string{}
	for _, user := range older.Users {
		old[user.ID] = attributeOf(user, key)
	}
	for _, user := range part.Users {
		if value := attributeOf(user, key); value != "" && value != old[user.ID] {
			return false
		}
	}

	return true
}

// attributeOf returns one of a user's attributes as JSON, or "".
func attributeOf(user User, key string) string {
	var decoded struct {
		Attributes map[string]jsontext.Value `json:"attributes"`
	}
	_ = json.Unmarshal(user.JSON, &decoded) // it is either empty, or was encoded by the fold

	return string(decoded.Attributes[key])
}
