// Package fields finds the fields of a user among the columns of a table or the members of a JSON object, and converts
// them to the strict form that the API accepts.
package fields

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/cli/userfile/systems"
)

// The fields of a user, and what else an import looks for in a record.
const (
	ID = iota
	Name
	Email
	Group
	Attributes
	Created

	Base      // in an editable export
	foreignID // another system's id, for a record that has none otherwise
	hash
	hashDetail
	count
)

// Names are the names of the fields in the API and in --map.
var Names = [Base]string{"id", "name", "email", "group", "attributes", "created"}

// Titles say where the fields are by default, which is where an export has them.
var Titles = [count]string{"id", "name", "email", "group", "attributes", CreatedTitle, BaseTitle,
	"localId|cognito:username|user_id"}

// Traced are the names in --map of the fields whose sources an import from a system reports. The id, name and email
// have their usual positions.
var Traced = [...]string{ID: "id", Name: "name", Email: "email", TracedPassword: systems.PasswordKey}

// TracedPassword is the position of the password in Traced.
const TracedPassword = Email + 1

// Origin says how an account was read.
type Origin struct {
	Sources   [len(Traced)]string // in the syntax of --map; empty if the account lacks the field
	IsBlocked bool

	HasSecondFactor bool
}

// Set is a set of fields.
type Set [count]bool

// HasHash reports whether a set has the field of a system's password hash.
func HasHash(set Set) bool { return set[hash] }

// Mapping has the values of --map by field. An empty one means that the field is not to be read.
type Mapping map[int]string

// Rules say how columns or members become a user.
type Rules struct {
	Mapping     Mapping
	From        string   // the system that wrote the file, if given
	Match       string   // the field that identifies users in place of the id
	Omit        []string // the columns, members and attributes to leave out
	Types       []ColumnType
	Nulls       []string       // the texts that stand for no value
	Decimal     string         // Point, Comma, or empty if unknown
	DateOrder   string         // as in package moment
	Zone        *time.Location // if not nil, the zone of the times that have none
	Group       *int64         // if not nil, the group of the users that have none
	KeepOthers  bool           // columns and members that are not fields become attributes
	KeepCreated bool           // read the creation times
	Merges      bool           // a user needs no more than an id
	Replaces    bool           // the users replace stored ones, even those of an editable export
}

// Advice for a file or a user that lacks a field.
const (
	IDAdvice       = "--map id=id turns such ids into UUIDs, and --map id= ignores them"
	NestedIDAdvice = "--map id=PATH names another field, such as one inside it, and --map id= ignores it"
	GroupAdvice    = "--group N fills in a missing group"
	CreatedAdvice  = "--keep-created needs a file from export --meta, or --map created=COLUMN"
)

// ParseMapping parses the values of --map.
func ParseMapping(pairs []string, system systems.System) (Mapping, error) {
	mapping := Mapping{}

	for _, pair := range rejoin(pairs) {
		name, title, isPair := strings.Cut(pair, "=")
		if !slices.Contains(Names[:], name) && slices.Contains(Names[:], title) {
			name, title = title, name
		}

		field := fieldNamed(name)
		if field == hash && system.Hash == "" { // it would not become private
			return mapping, fmt.Errorf("--map %q: needs --from with a system that exports password hashes", pair)
		}
		if field < 0 || !isPair {
			return mapping, fmt.Errorf("--map %q: expected FIELD=COLUMN with the field id, name, email, group, "+
				"attributes or created, or with --from, password", pair)
		}
		mapping[field] = title
	}

	return mapping, nil
}

// fieldNamed returns the field that has a name in --map, or -1.
func fieldNamed(name string) int {
	if normalize(name) == systems.PasswordKey {
		return hash
	}
	return slices.Index(Names[:], normalize(name))
}

// IsDeclined reports whether the rules say that a field is not to be read.
func IsDeclined(rules Rules, name string) bool {
	wanted, isMapped := rules.Mapping[fieldNamed(name)]
	return (isMapped && wanted == "") || IsAmong(rules.Omit, name)
}

// rejoin repairs --map values whose column title contains a comma, such as "name=Last, First". Kong splits such a value
// at the comma, as if it were a list of pairs.
func rejoin(pieces []string) (pairs []string) {
	for i, piece := range pieces {
		if i > 0 && !strings.Contains(piece, "=") {
			pairs[len(pairs)-1] += "," + piece
		} else {
			pairs = append(pairs, piece)
		}
	}
	return pairs
}
