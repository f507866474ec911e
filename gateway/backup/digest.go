package backup

import (
	"github.com/cespare/xxhash/v2"
	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"tandem/gateway/api"
	"tandem/wire"
)

// Digest summarizes a set of users, whatever their order.
type Digest struct {
	Users int64
	Sum   uint64 // of the hashes of their JSON
}

// With returns the digest with one more user, given as Fold encodes it.
func (d Digest) With(text []byte) Digest { return Digest{d.Users + 1, d.Sum + xxhash.Sum64(text)} }

// Without is the inverse of With.
func (d Digest) Without(text []byte) Digest { return Digest{d.Users - 1, d.Sum - xxhash.Sum64(text)} }

// AddPage adds a page of a cluster's users to the digests of their parts.
func AddPage(digests map[PartID]Digest, plan Plan, page []jsontext.Value) error {
	var text []byte

	for _, listed := range page {
		var user api.User
		if err := json.Unmarshal(listed, &user); err != nil {
			return err
		}

		text = appendUser(text[:0], user) // another release may spell the same user differently
		id := PartOf(plan, user.ID)
		digests[id] = digests[id].With(text)
	}

	return nil
}

func appendUser(b []byte, u api.User) []byte {
	return api.AppendUser(b, &wire.Record{ID: u.ID, Name: u.Name, Email: u.Email, Group: u.Group})
}
