package userfile

import (
	"fmt"
	"strings"

	"github.com/cespare/xxhash/v2"

	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/systems"
)

// surprises is what the accounts of a file have lacked so far. A preset cannot know a team's own fields, or a system's
// next version.
type surprises struct {
	tally   Tally
	lacking [len(fields.Traced)]int // in the order of fields.Traced
}

// addAccount counts an account, and what it lacks.
func addAccount(s *surprises, e *entry) {
	user := &e.user
	Count(&s.tally, user.Origin)

	name := user.Text[fields.Name]
	lacks := [len(fields.Traced)]bool{
		fields.Name:           name == "" || user.HasHalfName || name == user.Text[fields.Email],
		fields.Email:          !strings.Contains(user.Text[fields.Email], "@"),
		fields.TracedPassword: !user.HasPassword,
	}
	for field, isLacking := range lacks {
		if isLacking {
			s.lacking[field]++
		}
	}
}

// maxRecentIDs bounds the memory of noteRepeat.
const maxRecentIDs = 100_000

// noteRepeat names an account that has the id of a recent one. lines are by a hash of the id.
func noteRepeat(r reading, lines map[uint64]int, e *entry) {
	key := xxhash.Sum64String(e.ID)
	if first, found := lines[key]; found {
		note(r, "line %d has the id of line %d, so both are about one user, as are later lines like them; if they are "+
			"different people, use --map id=PATH", e.Line, first)
	}

	if len(lines) == maxRecentIDs {
		clear(lines)
	}
	lines[key] = e.Line
}

// noteSurprises names the fields that most accounts lack.
func noteSurprises(r reading, s surprises, system systems.System) {
	whats := [len(fields.Traced)]string{fields.Name: "a full name", fields.Email: "an email address",
		fields.TracedPassword: "a password hash"}

	for field, counts := range countsOf(&s.tally) {
		name, isPassword := fields.Traced[field], field == fields.TracedPassword
		if s.lacking[field] == 0 || fields.IsDeclined(r.rules, name) || (isPassword && system.Hash == "") {
			continue
		}

		_, total := ranked(counts)
		hasWrongOnes := total+s.lacking[field] > s.tally.Accounts
		isCommon := 2*s.lacking[field] > s.tally.Accounts

		switch {
		case isPassword && (system.HashesApart || total > 0):
			continue // many accounts log in through another provider
		case isCommon, hasWrongOnes && field == fields.Email:
			r.Note(fmt.Sprintf("%d of %d accounts lack %s; if the file has one, name it with --map %s=PATH",
				s.lacking[field], s.tally.Accounts, whats[field], name))
		}
	}
}
