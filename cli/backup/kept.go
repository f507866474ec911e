package backup

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"

	"tandem/shard/attributes"
	"tandem/wire/api"
)

// Scope says what gets its old value. The zero value is everything.
type Scope struct {
	Kept   []string     // the attributes that stay as they are; a user that is created gets the newest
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

	then := string(user.Attributes)
	if merged := withKept(then, string(current.Attributes), p.Kept); merged != then {
		user.Attributes = []byte(merged)
		p.JSON = appendUser(nil, user)
	}

	return p
}

// withKept returns the attributes then, with what now has under some keys in place of its own.
func withKept(then, now string, keys []string) string {
	others := string(attributes.AppendSelected(nil, "", then, nil, keys))

	// The order of the keys counts as a difference, so prefer one that either user has.
	switch {
	case attributes.Keep("", then, keys) == attributes.Keep("", now, keys):
		return then
	case others == string(attributes.AppendSelected(nil, "", now, nil, keys)):
		return now
	}

	return attributes.Keep(others, now, keys)
}

func scoped(p Pair) User {
	isWhole := len(p.Kept) == 0 && p.Fields == nil
	if !p.Exists() || isWhole {
		return p.User
	}
	user := decodeUser(p.User)

	return User{ID: p.ID, JSON: encodeIn(p.Scope, &user), Created: p.Created}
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

func decodeUser(user User) (decoded api.User) {
	_ = json.Unmarshal(user.JSON, &decoded) // it was encoded by the fold

	return decoded
}
