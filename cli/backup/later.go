package backup

import (
	"encoding/json/v2"

	"tandem/shard/attributes"
	"tandem/wire/api"
)

// An old password, session or lifted block would let in someone who has since been locked out. So a fold reads on after
// the plan's state, and gives each user the kept attributes (see Scope) of the same person's newest version.

// laterMark precedes the JSON of a write that follows the plan's state. Alone, it is a delete.
const laterMark = "+"

// sequel is what became of a user after the plan's state.
type sequel struct {
	newest User // the person's last version; without JSON if there is no later one
	double User // the last version of a later user who may or may not be that person, if there is one
	ended  bool // the id has since been free, or someone else's
}

// follow is like apply, for a write after the plan's state. at is the time of that state, in ms.
//
// The creation time identifies a person, even across a gap, or after an undo has brought it back. A replace can correct
// that time, so the same email counts too, unless there is a sign that the id has changed hands. A user with only one
// of those two signs is a double.
func follow(t table, write User, at int64) table {
	i, found := t.index[write.ID]
	if !found || !t.users[i].Exists() {
		return t
	}
	if t.sequels == nil {
		t.sequels = make([]sequel, len(t.users))
	}

	s, last := &t.sequels[i], t.users[i]
	if s.newest.Exists() {
		last = s.newest
	}

	isSame := write.Exists() && max(write.Created, 0) == max(last.Created, 0)
	isDouble := write.Exists() && s.double.Exists() && write.Created == s.double.Created
	if !isSame && !isDouble && write.Exists() {
		var before, after api.User
		_ = json.Unmarshal(last.JSON, &before) // both were encoded by the fold
		_ = json.Unmarshal(write.JSON, &after)
		hasEmail, hasLasted := before.Email != "" && before.Email == after.Email, !s.ended && write.Created <= at
		isSame = hasLasted && (hasEmail || last.Created == Unrecorded)
		isDouble = hasLasted || hasEmail
	}

	s.ended = !isSame
	if isSame {
		s.newest, s.double = User{JSON: append(s.newest.JSON[:0], write.JSON...), Created: write.Created}, User{}
	} else if isDouble {
		s.double = User{JSON: append(s.double.JSON[:0], write.JSON...), Created: write.Created}
	}

	return t
}

// withNewest returns a user with the kept attributes of its newest version, and without those that it lacks.
//
// If a double has another secret, the user gets neither: the old one may be outdated, and the new one another person's.
// A block is no secret, and holds if either has it.
func withNewest(user User, s sequel, kept []string) User {
	if !s.newest.Exists() && !s.double.Exists() {
		return user
	}

	decoded := decodeUser(user)
	then := string(decoded.Attributes)
	merged := then
	if s.newest.Exists() {
		merged = withKept(then, string(decodeUser(s.newest).Attributes), kept)
	}
	for i := 0; i < len(kept) && s.double.Exists(); i++ {
		own, other := attributes.Get(merged, kept[i]), attributeOf(s.double, kept[i])
		switch {
		case own == other, own == "true":
		case other == "true":
			merged = attributes.Merge(merged, `{"`+kept[i]+`":true}`) // a private key needs no escapes
		default:
			merged = attributes.Merge(merged, `{"`+kept[i]+`":null}`)
		}
	}

	if merged != then {
		decoded.Attributes = []byte(merged)
		user.JSON, user.Old = appendUser(nil, decoded), user.JSON
	}

	return user
}
