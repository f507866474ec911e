package backup

import (
	"bytes"
	"encoding/json/v2"

	"tandem/wire/api"
)

// An old password, session or lifted block would let in someone who has since been locked out. So a fold reads on after
// the plan's state, and gives each user the kept attributes (see Scope) of the same person's newest version.

// laterMark precedes the JSON of a write that follows the plan's state. Alone, it is a delete.
const laterMark = "+"

// sequel is what became of a user after the plan's state.
type sequel struct {
	newest User // the person's last version; without JSON if there is no later one
	ended  bool // the id has since been free, or someone else's
}

// follow is like apply, for a write after the plan's state. at is the time of that state, in ms.
//
// The creation time identifies a person, even across a gap, or after an undo has brought it back. A replace can correct
// that time, so the same email counts too, unless there is a sign that the id has changed hands.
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
	if !isSame && write.Exists() && !s.ended && write.Created <= at {
		var before, after api.User
		_ = json.Unmarshal(last.JSON, &before) // both were encoded by the fold
		_ = json.Unmarshal(write.JSON, &after)
		isSame = last.Created == Unrecorded || before.Email != "" && before.Email == after.Email
	}

	s.ended = !isSame
	if isSame {
		s.newest = User{JSON: append(s.newest.JSON[:0], write.JSON...), Created: write.Created}
	}

	return t
}

// withNewest returns a user with the kept attributes of its newest version, and without those that it lacks.
func withNewest(user, newest User, kept []string) User {
	if !newest.Exists() || bytes.Equal(user.JSON, newest.JSON) {
		return user
	}

	decoded := decodeUser(user)
	then := string(decoded.Attributes)
	if merged := withKept(then, string(decodeUser(newest).Attributes), kept); merged != then {
		decoded.Attributes = []byte(merged)
		user.JSON, user.Old = appendUser(nil, decoded), user.JSON
	}

	return user
}
