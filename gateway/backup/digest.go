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
	Sum   uint64 // sum of the hashes of the users' JSON
}

// With returns the digest with one more user. text is the user's JSON, encoded as Fold returns it.
func (d Digest) With(text []byte) Digest { return Digest{d.Users + 1, d.Sum + xxhash.Sum64(text)} }

// Without is the inverse of With.
func (d Digest) Without(text []byte) Digest { return Digest{d.Users - 1, d.Sum - xxhash.Sum64(text)} }

// AddPage adds each user in a page from the list API to the digest of the part (see PartID) that the user belongs to.
func AddPage(digests map[PartID]Digest, plan Plan, page []jsontext.Value) error {
	var text []byte

	for _, listed := range page {
		var user api.User
		if err := json.Unmarshal(listed, &user); err != nil {
			return err
		}

		// Encode the user again, because a gateway of another release may format the same user's JSON differently.
		text = appendUser(text[:0], user)
		id := PartOf(plan, user.ID)
		digests[id] = digests[id].With(text)
	}

	return nil
}

func appendUser(b []byte, u api.User) []byte {
	return api.AppendUser(b, &wire.Record{ID: u.ID, Name: u.Name, Email: u.Email, Group: u.Group})
}
