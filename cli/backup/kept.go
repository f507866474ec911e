package backup

import (
	"encoding/json/v2"

	"tandem/internal/api"
	"tandem/shard/attributes"
)

// Fingerprint returns the fingerprint of the backup's user without the kept attributes.
func (p Pair) Fingerprint() Fingerprint { return withoutKept(p).Fingerprint() }

// Matches reports whether a user is as in the backup, apart from the kept attributes. seen must leave those out.
func (p Pair) Matches(seen Fingerprint) bool { return withoutKept(p).Matches(seen) }

// FingerprintWithout is like FingerprintOf, but leaves some attributes out.
func FingerprintWithout(user *api.User, keys []string) Fingerprint {
	if user == nil {
		return Fingerprint{}
	}
	rest := *user
	rest.Attributes = []byte(omit(string(user.Attributes), keys))

	return FingerprintOf(&rest)
}

// Keeping returns a pair whose user has the kept attributes of current, in place of those in the backup. It changes
// nothing unless both users exist.
func Keeping(p Pair, current *api.User) Pair {
	if current == nil || !p.Exists() {
		return p
	}

	user := decodeUser(p.User)
	then, now := string(user.Attributes), string(current.Attributes)
	others := omit(then, p.Kept)

	// The order of the keys counts as a difference, so prefer one that either user has.
	switch {
	case attributes.Keep("", then, p.Kept) == attributes.Keep("", now, p.Kept):
		return p
	case others == omit(now, p.Kept):
		user.Attributes = current.Attributes
	default:
		user.Attributes = []byte(attributes.Keep(others, now, p.Kept))
	}
	p.JSON = appendUser(nil, user)

	return p
}

func withoutKept(p Pair) User {
	if !p.Exists() || len(p.Kept) == 0 {
		return p.User
	}

	user := decodeUser(p.User)
	user.Attributes = []byte(omit(string(user.Attributes), p.Kept))

	return User{p.ID, appendUser(nil, user), p.Created}
}

// omit returns attributes without some of their top-level keys.
func omit(text string, keys []string) string {
	return string(attributes.AppendSelected(nil, "", text, nil, keys))
}

func decodeUser(user User) (decoded api.User) {
	_ = json.Unmarshal(user.JSON, &decoded) // it was encoded by the fold

	return decoded
}
