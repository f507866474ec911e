// Package merge decides what a line of a file makes of a stored user, if it is not to replace the whole user. It does
// no I/O.
package merge

import (
	"cmp"
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"strings"

	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/members"
	"tandem/internal/shell"
	"tandem/shard/attributes"
	"tandem/wire/api"
)

// Change says which parts of a line's user apply to a stored user.
type Change struct {
	Fields fields.Set // the fields to set; for Attributes, the line has all of them
	Base   string     // for a row of an editable export, the result of BaseOf
	Sums   []Sums     // with Base, by field
	Moved  string     // why the row seems to have cells of other rows, if it does

	Untyped [][]string // the attributes that are texts only because a table's cells are; see fields.Object
	Nested  [][]string // those for which a column's title implies an object

	// Mirrors is set for an export of another system, which is right about each top-level attribute that it has. So
	// these are set whole, and a role that was removed from one does not survive.
	Mirrors bool
	Cleared []string // with Mirrors or KeepsOthers, the attributes that are empty there

	// Replaces is set with Mirrors if the export is also right about the public attributes that it lacks.
	Replaces bool
	Unknown  []string // with Replaces, the credentials that were either removed or not exported

	// KeepsOthers is set if the line replaces its user, but cannot speak for all attributes, as in a table without the
	// column attributes. Those that have no column stay.
	KeepsOthers bool
}

// Apply returns the user that results from a change. It fails if that could undo a change in the cluster, keep a
// credential that was removed, or turn a value into a text or an object.
func Apply(change Change, stored, line api.User) (api.User, error) {
	if change.KeepsOthers && !change.Mirrors {
		line.Attributes = overlay(change, stored.Attributes, line.Attributes)
		line.Meta.Created = cmp.Or(line.Meta.Created, stored.Meta.Created)
		return line, nil
	}

	for _, key := range change.Unknown {
		if members.At(stored.Attributes, key) != nil {
			return stored, fmt.Errorf("has a %s, but the file seems to have none at all; export it with the hashes, "+
				"or keep the stored ones with --omit %s", key, shell.Word(key))
		}
	}
	if path := blockedPath(change, stored, line); path != "" {
		return stored, fmt.Errorf("has a value that is no object, which the column %s would replace with one; give the "+
			"whole attribute in one column, with --type KEY=json", path)
	}
	if flags := missingTypes(change, stored, line); flags != "" {
		return stored, fmt.Errorf("has values of other types, which its cells would turn into texts; add%s", flags)
	}

	user := stored
	if change.Fields[fields.Name] {
		user.Name = line.Name
	}
	if change.Fields[fields.Email] {
		user.Email = line.Email
	}
	if change.Fields[fields.Group] {
		user.Group = line.Group
	}
	if line.Meta.Created != "" && change.Base == "" {
		user.Meta.Created = line.Meta.Created
	}

	switch {
	case change.Base != "" && change.Fields[fields.Attributes]:
		user.Attributes = line.Attributes
	case change.KeepsOthers:
		user.Attributes = overlay(change, stored.Attributes, line.Attributes)
	case change.Mirrors:
		user.Attributes = mirror(stored.Attributes, line.Attributes, change.Cleared)
	case change.Base == "":
		// The line may have created the user. Its nulls were stored then, and a repeat must not remove them.
		old := &members.Tree{Value: stored.Attributes}
		patch := slices.DeleteFunc(members.Of(line.Attributes), func(member members.Member) bool {
			return slices.Equal(members.Child(old, member.Name).Value, member.Value)
		})
		text := string(members.Object(patch))
		user.Attributes = []byte(attributes.Merge(string(stored.Attributes), text))
	}
	if change.Base == "" || api.SameUser(&user, &stored) {
		return user, nil
	}

	if changed := ChangedSince(change, stored, user); changed != "" {
		return stored, fmt.Errorf("was edited in the file, but its %s changed in the cluster since the export; "+
			"export it again", changed)
	}

	return user, nil
}

// blockedPath returns a column such as tags.0, whose cell would turn a stored array or other value into an object.
func blockedPath(change Change, stored, line api.User) string {
	if change.Nested == nil || change.Base != "" { // the row of an editable export has all attributes
		return ""
	}
	old, given := &members.Tree{Value: stored.Attributes}, &members.Tree{Value: line.Attributes}

	for _, path := range change.Nested {
		parent := kindAt(old, path[:len(path)-1])
		isInTheWay := parent != 0 && parent != 'n' && parent != '{'
		if isInTheWay && kindAt(given, path) != 0 {
			return strings.Join(path, ".")
		}
	}

	return ""
}

// missingTypes returns the flags without which cells would replace stored values of other types.
func missingTypes(change Change, stored, line api.User) string {
	old, given := &members.Tree{Value: stored.Attributes}, &members.Tree{Value: line.Attributes}

	var flags strings.Builder
	for _, path := range change.Untyped {
		kind := ""
		switch kindAt(old, path) {
		case 't', 'f':
			kind = fields.Boolean
		case '0':
			kind = fields.Number
		case '[':
			kind = fields.Array
		case '{':
			kind = fields.JSON
		}
		if kind != "" && kindAt(given, path) == '"' {
			flags.WriteString(" --type " + shell.Word(strings.Join(path, ".")+"="+kind))
		}
	}

	return flags.String()
}

// kindAt returns the kind of the value at a path, or of one that is in its way, or 0.
func kindAt(t *members.Tree, path []string) jsontext.Kind {
	for ; len(path) > 0 && t.Value.Kind() == '{'; path = path[1:] {
		t = members.Child(t, path[0])
	}

	return t.Value.Kind()
}

// overlay returns the stored attributes with the cells of a row in place of those that its table has columns for.
func overlay(change Change, stored, given []byte) []byte {
	if change.Nested == nil {
		return mirror(stored, given, change.Cleared)
	}

	// A column such as attributes.address.city says nothing about the rest of the address.
	old, patched := &members.Tree{Value: stored}, string(stored)
	isNested := map[string]bool{}
	for _, path := range change.Nested {
		isNested[path[0]] = true
		if kindAt(old, path[:len(path)-1]) == '{' {
			removal := members.Nest([]members.Member{{Value: jsontext.Value("null")}}, map[int][]string{0: path})
			patched = attributes.Merge(patched, string(members.Object(removal)))
		}
	}
	patched = attributes.Merge(patched, string(given))

	whole := slices.DeleteFunc(members.Of(given), func(member members.Member) bool { return isNested[member.Name] })
	cleared := slices.DeleteFunc(slices.Clone(change.Cleared), func(key string) bool { return isNested[key] })

	return mirror([]byte(patched), members.Object(whole), cleared)
}

func mirror(stored, given []byte, cleared []string) []byte {
	old, fresh := &members.Tree{Value: stored}, &members.Tree{Value: given}
	isCleared := map[string]bool{}
	for _, name := range cleared {
		isCleared[name] = true
	}

	var all []members.Member
	for _, member := range members.Of(stored) {
		if value := members.Child(fresh, member.Name).Value; value != nil {
			all = append(all, members.Member{Name: member.Name, Value: value})
		} else if !isCleared[member.Name] {
			all = append(all, member)
		}
	}
	for _, member := range members.Of(given) {
		if members.Child(old, member.Name).Value == nil {
			all = append(all, member)
		}
	}
	if len(all) == 0 {
		return nil
	}

	return members.Object(all)
}

// IsNamesake reports whether two users with one id were created at different times, and so are different people. It
// compares whole seconds, because some exports have no more.
func IsNamesake(a, b api.User) bool {
	first, _, _ := strings.Cut(a.Meta.Created, ".")
	second, _, _ := strings.Cut(b.Meta.Created, ".")

	return first != "" && second != "" && first != second
}

// minRandomID is the least length of the systems' random ids. Shorter ones are counters or usernames, which recur.
const minRandomID = 15

// IsStranger reports whether an account seems to share only its id with a stored user, where no creation times tell.
func IsStranger(stored, account api.User) bool {
	hasTimes := stored.Meta.Created != "" && account.Meta.Created != ""
	sharesName := stored.Name != "" && stored.Name == account.Name
	if hasTimes || sharesName || len(stored.ID) >= minRandomID {
		return false
	}

	if strings.Contains(stored.Email, "@") && account.Email != "" {
		return !strings.EqualFold(stored.Email, account.Email)
	}
	old, given := members.At(stored.Attributes, "username"), members.At(account.Attributes, "username")

	return !members.IsEmpty(old) && !members.IsEmpty(given) && !slices.Equal(old, given)
}

// IsFormerSelf reports whether the user that is stored under a line's former id came from that line. Such an id covers
// only the line's number, name, email and group, so rows without a name and an email got the same ones in every file.
func IsFormerSelf(stored, line api.User) bool {
	all := &members.Tree{Value: stored.Attributes}
	differs := func(member members.Member) bool {
		old := members.Child(all, member.Name).Value
		return old != nil && strings.TrimLeft(members.Text(old), "'") != strings.TrimLeft(members.Text(member.Value), "'")
	}

	return line.Name+line.Email != "" || !slices.ContainsFunc(members.Of(line.Attributes), differs)
}
