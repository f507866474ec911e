package backup

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"

	"tandem/shard/attributes"
	"tandem/wire/api"
)

// Scope says what an undo restores of the users that exist. The zero value is everything.
type Scope struct {
	Kept   []string     // the attributes that stay as they are
	Fields *api.Include // unless it is nil, all other fields stay too; it names no kept attribute
}

// Fingerprint returns the fingerprint of the backup's user within the scope.
func (p Pair) Fingerprint() Fingerprint { return scoped(p).Fingerprint() }

// Matches reports whether a user is as in the backup, within the scope. seen must be from FingerprintIn.
func (p Pair) Matches(seen Fingerprint) bool { return scoped(p).Matches(seen) }

// FingerprintIn is like FingerprintOf, but leaves out what is outside a scope.
func FingerprintIn(scope Scope, user *api.User) Fingerprint {
	if user == nil {
		return Fingerprint{}
	}
	created, _ := api.ParseTime(user.Meta.Created) // a malformed time differs from every known one

	return User{JSON: encodeIn(scope, user), Created: created}.Fingerprint()
}

// Keeping returns a pair whose user has what current has outside the scope, in place of what the backup has. It changes
// nothing unless both users exist.
func Keeping(p Pair, current *api.User) Pair {
	if current == nil || !p.Exists() {
		return p
	}

	user := decodeUser(p.User)
	if p.Fields != nil {
		user = withFields(*current, user, p.Fields)
		p.JSON = appendUser(nil, user)
	}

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

func scoped(p Pair) User {
	isWhole := len(p.Kept) == 0 && p.Fields == nil
	if !p.Exists() || isWhole {
		return p.User
	}
	user := decodeUser(p.User)

	return User{p.ID, encodeIn(p.Scope, &user), p.Created}
}

// encodeIn returns the JSON of what a scope has of a user.
func encodeIn(scope Scope, user *api.User) jsontext.Value {
	include := *cmp.Or(scope.Fields, &api.Include{})
	include.Hidden = scope.Kept
	text := jsontext.Value(api.AppendUser(nil, api.RecordOf(user), include))

	// A key that comes back goes to the end of its object, so the order cannot count.
	if scope.Fields != nil {
		_ = text.Format(jsontext.ReorderRawObjects(true)) // it is valid
	}

	return text
}

// omit returns attributes without some of their top-level keys.
func omit(text string, keys []string) string {
	return string(attributes.AppendSelected(nil, "", text, nil, keys))
}

func decodeUser(user User) (decoded api.User) {
	_ = json.Unmarshal(user.JSON, &decoded) // it was encoded by the fold

	return decoded
}
