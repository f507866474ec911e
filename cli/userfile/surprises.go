package userfile

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/members"
	"tandem/cli/userfile/systems"
	"tandem/internal/shell"
)

// A preset cannot know a team's own fields, or a system's next version. So accounts that lack a name, an email or a
// password are searched for one: the first of them, and then a sample, because a search costs more than a conversion.
const (
	searchedFirst = 200
	searchedEvery = 199

	maxLeads = 100
)

var (
	givenName  = regexp.MustCompile(`(?i)(first|given|fore|vor|\bf)[ _.-]?name|name[._](first|given)`)
	familyName = regexp.MustCompile(`(?i)(last|family|sur|nach|\bl)[ _.-]?name|name[._](last|family)`)
	wholeName  = regexp.MustCompile(`(?i)(^|\D[.:]|(full|display|real)[ _-]?)name(\.0)?$`)
	address    = regexp.MustCompile(`^[^\s@|,;:/]+@[^\s@|,;:/]+$`)
)

// surprises is what the accounts of a file have lacked so far. Its arrays are in the order of fields.Traced.
type surprises struct {
	tally   Tally
	lacking [len(fields.Traced)]int
	leads   [len(fields.Traced)]map[string]int // how often a path had what an account lacked
}

// addAccount counts an account, and looks for what it lacks.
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
		if !isLacking {
			continue
		}
		s.lacking[field]++
		if n := s.lacking[field]; n == 1 {
			s.leads[field] = map[string]int{}
		} else if n > searchedFirst && n%searchedEvery != 0 {
			continue
		}

		lead := findLead(field, name, members.Strings(user.Values[fields.Attributes]))
		if lead != "" && len(s.leads[field]) < maxLeads {
			s.leads[field][lead]++
		}
	}
}

// maxRecentIDs bounds the memory of noteRepeat.
const maxRecentIDs = 100_000

// noteRepeat names an account that has the id of a recent one. lines are by a hash of the id.
func noteRepeat(r reading, lines map[uint64]int, e *entry) {
	key := xxhash.Sum64String(e.ID)
	if first, found := lines[key]; found {
		note(r, "line %d has the id of line %d, so both are one user, as are later lines like them; if they are "+
			"different people, use --map id=PATH", e.Line, first)
	}

	if len(lines) == maxRecentIDs {
		clear(lines)
	}
	lines[key] = e.Line
}

// findLead returns where an account's other values seem to have a field, or "". A name must add to the one it has.
func findLead(field int, name string, values []members.Member) string {
	var given, family, whole string
	isNew := false

	for _, value := range values {
		path, text := value.Name, members.Text(value.Value)
		adds := !strings.Contains(name, strings.TrimSpace(text))
		switch {
		case field == fields.Email && address.MatchString(text):
			return path
		case field == fields.TracedPassword && systems.IsWellFormed(text):
			return path
		case field != fields.Name:
			continue
		case given == "" && givenName.MatchString(path):
			given, isNew = path, isNew || adds
		case family == "" && familyName.MatchString(path):
			family, isNew = path, isNew || adds
		case adds && wholeName.MatchString(path):
			whole = cmp.Or(whole, path)
		}
	}
	if isNew {
		return strings.Trim(given+"+"+family, "+")
	}

	return whole
}

// noteSurprises names the fields that most accounts lack, or that some have elsewhere, with the --map that would help.
func noteSurprises(r reading, s surprises, system systems.System) {
	whats := [len(fields.Traced)]string{fields.Name: "a full name", fields.Email: "an email address",
		fields.TracedPassword: "a password hash"}

	for field, counts := range countsOf(&s.tally) {
		name, isPassword := fields.Traced[field], field == fields.TracedPassword
		if s.lacking[field] == 0 || fields.IsDeclined(r.rules, name) || (isPassword && system.Hash == "") {
			continue
		}

		sources, total := ranked(counts)
		leads, _ := ranked(s.leads[field])
		start := fmt.Sprintf("%d of %d accounts lack %s", s.lacking[field], s.tally.Accounts, whats[field])
		hasWrongOnes := total+s.lacking[field] > s.tally.Accounts
		isCommon := 2*s.lacking[field] > s.tally.Accounts

		switch {
		case len(leads) > 0:
			position := len(sources)
			if hasWrongOnes { // the first source that is not empty counts
				position = 0
			}
			mapping := strings.Join(slices.Insert(sources, position, leads[0]), "|")
			r.Note(fmt.Sprintf("%s, but %.80q seems to have one; to read it, add --map %.300s", start, leads[0],
				shell.Word(name+"="+mapping)))
		case isPassword && (system.HashesApart || total > 0):
			continue // many accounts log in through another provider
		case isCommon, hasWrongOnes && field == fields.Email:
			r.Note(fmt.Sprintf("%s; if the file has one, name it with --map %s=PATH", start, name))
		}
	}
}
