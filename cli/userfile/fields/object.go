package fields

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"tandem/cli/userfile/members"
	"tandem/cli/userfile/systems"
)

// Object is a user from a row or a JSON object. Its Values may share memory with the input.
type Object struct {
	Values  [count]jsontext.Value // by field; nil if missing. For Created, an api.Meta.
	Text    [Group]string         // the id, name and email, if they are strings
	Found   Set                   // the fields that the record has, if only empty or null
	Filled  Set                   // those that are neither
	Guessed [Group]string         // as in Layout, and for a name that was joined from an object
	Created string                // as in api.Meta
	Base    string
	Invalid error

	IsNamed    bool // the record has a name or an email that is not null
	LacksGroup bool // the group is missing, null or empty, and the rules have none to fill in

	ShortName   string // the name as it is written, if other columns have completed it
	NameSign    NameSign
	Foreign     string   // the record's id, if the user has a UUID in its place
	BorrowsID   bool     // the record has no id, but that of another system
	AssumesUTC  bool     // the time has no zone, and the rules give none
	HasPassword bool     // of a system
	Ignored     []string // the members that are left out unasked, except the meta
	NameParts   []string // those that are left out, except for completing names
	Omitted     []string // those that the rules leave out
	Cleared     []string // the attributes that are left out because they are empty
	Null        string   // a text that is kept, but looks like a database's NULL

	UntypedColumns [][]string // in a row, the paths of the attributes whose columns have no --type
	NestedColumns  [][]string // and those of the columns that are members of objects

	// Of an account from a system.
	Origin        Origin
	HasNaturalKey bool   // its id is a username or an email
	HasHalfName   bool   // a part of its name is missing
	HasBadHash    bool   // its hash is not well-formed
	IsUnhashed    bool   // and nothing but the prefix that the import has added makes it look like one
	IsWithheld    bool   // a placeholder stands for its hash
	Placeholder   string // a text that was read as no value

	record   []members.Member
	uses     []use            // by column
	unjoined []members.Member // those that could not become attributes
}

// use says how much of a member the fields have taken.
type use uint8

const (
	unused use = iota
	copied     // a field has its text, but the member cannot be recovered from that
	taken
	verbatim // it is an attribute, with the value that it has in the file
)

// Convert finds a user in a record, whose names are those that the layout was made for. In a row, all values are
// strings.
func Convert(record []members.Member, l *Layout, rules Rules, isRow bool) Object {
	user := Object{Guessed: l.Guessed, uses: make([]use, len(record))}
	if isRow && l.System.Null != "" {
		record = withoutNulls(&user, record, l)
	}
	if len(rules.Nulls) > 0 {
		record = withoutTexts(record, rules.Nulls, isRow)
	}
	user.record = record

	var chosen [count]int
	for field, column := range l.Columns {
		if column >= 0 && field != foreignID {
			chosen[field] = readField(&user, field, record, l.sources[field], l.usual[field])
		}
	}
	if chosen[Email] >= l.usual[Email] {
		user.Values[Email] = systems.PrimaryEmail(user.Values[Email], record)
		user.Filled[Email] = !members.IsEmpty(user.Values[Email])
	}
	if rules.From != "" {
		dropPlaceholders(&user)
		user.HasNaturalKey = chosen[ID] >= l.usual[ID]
	}
	if column := l.Columns[hash]; column >= 0 && record[column].Value.Kind() == '[' {
		user.Found[hash] = true // a list of credentials without a password says that there is none
	}
	user.Base = strings.TrimSpace(members.Text(user.Values[Base]))

	var named place // where the name was found, or its first part
	if user.Filled[Name] {
		named = l.sources[Name][chosen[Name]][0]
	}
	switch last := len(named.path) - 1; {
	case user.Values[Name].Kind() == '{':
		object, parts := joinName(&user, l, rules)
		completeName(&user, object, parts)
	case last >= 0 && named.column >= 0 && named.path[last] == Titles[Name] && !IsMapped(rules, Name):
		parent := members.At(record[named.column].Value, named.path[:last]...)
		object := members.Of([]byte(members.Text(parent)))
		completeName(&user, object, findNestedParts(object, Titles[Name]))
	default:
		for _, column := range completeName(&user, record, l.parts) {
			user.uses[column] = max(user.uses[column], copied)
		}
	}
	mergesByID := rules.Merges && rules.Match == "" // scripts do that with columns such as first_name, to set attributes
	for field := Name; field < Group; field++ {
		if l.Guessed[field] != "" && (!isRow || mergesByID) {
			keepGuessed(&user, l, field)
		}
		value := user.Values[field]
		user.IsNamed = user.IsNamed || value != nil && value.Kind() != 'n'
		if !user.Filled[field] {
			user.Values[field] = jsontext.Value(`""`)
		} else if value.Kind() == '"' {
			user.Text[field] = members.Text(value)
		}
		if isRow && isNull(value) {
			user.Null = user.Text[field]
		}
	}

	user.Invalid = cmp.Or(setID(&user, record, l, rules), setGroup(&user, rules))
	if isRow && isNull(user.Values[ID]) {
		user.Null = user.Text[ID]
	}
	others := otherMembers(&user, record, l, rules, isRow)
	others, hashErr := addPassword(&user, others, l, rules)
	if rules.From != "" {
		others = addBlock(&user, others, record, l, rules)
		dropScrambledEmail(&user, l)
		user.Origin.Sources = sourcesOf(&user, l, chosen)
		user.Origin.HasSecondFactor = hasSecondFactor(record, l)
	}
	user.Invalid = cmp.Or(user.Invalid, hashErr, setAttributes(&user, others, rules, isRow), setCreated(&user, l, rules))

	return user
}

// sourcesOf returns the labels of the chosen sources, for the traced fields that an account sets.
func sourcesOf(user *Object, l *Layout, chosen [count]int) (sources [len(Traced)]string) {
	for field := range Group {
		if user.Filled[field] && (field == ID || !l.System.OnlyHash) {
			sources[field] = l.labels[field][chosen[field]]
		}
	}
	if user.HasPassword {
		sources[TracedPassword] = l.labels[hash][chosen[hash]]
	}

	return sources
}

// AsWritten returns the text that a record has in a field's usual places, even if it is a placeholder. Unlike the
// result of Convert, it does not change when a preset improves.
func AsWritten(record []members.Member, l *Layout, field int) string {
	user := Object{uses: make([]use, len(record))}
	readField(&user, field, record, l.sources[field][:l.usual[field]], l.usual[field])
	if user.Values[field].Kind() != '"' {
		return ""
	}

	return members.Text(user.Values[field])
}

// readField gives a field the value of the first source that is not empty, and returns its position, or -1.
func readField(user *Object, field int, record []members.Member, sources []source, usual int) int {
	for i, places := range sources {
		var parts []string
		for _, p := range places {
			if p.column < 0 {
				continue
			}
			value := members.At(record[p.column].Value, p.path...)
			if field != Attributes && field != hash {
				value = unwrap(value)
			}
			if value == nil || len(sources) > 1 && value.Kind() == '{' { // other alternatives may lie inside it
				continue
			}

			user.Values[field], user.Found[field] = value, true
			if len(p.path) == 0 && i < usual {
				user.uses[p.column] = taken
			}
			if len(places) > 1 && !members.IsEmpty(value) {
				parts = append(parts, strings.TrimSpace(members.Text(value)))
			}
			if len(places) > 1 {
				user.uses[p.column] = min(user.uses[p.column], copied)
			}
		}

		if parts != nil {
			user.Values[field] = members.Quote(strings.TrimSpace(strings.Join(parts, " ")))
		}
		user.Filled[field] = !members.IsEmpty(user.Values[field])
		if field == Name {
			user.HasHalfName = len(parts) == 1
		}
		if user.Filled[field] {
			return i
		}
	}

	return -1
}

var mongoWrappers = []string{"$oid", "$date", "$numberInt", "$numberLong", "$numberDouble", "$numberDecimal"}

// unwrap returns the value inside a mongoexport wrapper such as {"$oid": …}. It returns any other value unchanged.
func unwrap(value jsontext.Value) jsontext.Value {
	for value.Kind() == '{' {
		inner := members.Of(value)
		if len(inner) != 1 || !slices.Contains(mongoWrappers, inner[0].Name) {
			break
		}
		value = inner[0].Value
	}

	return value
}

// setGroup turns a whole number in any notation, or a string that contains one, into an integer.
func setGroup(user *Object, rules Rules) error {
	value := user.Values[Group]
	text := members.Text(value)

	switch kind := value.Kind(); {
	case strings.TrimSpace(text) == "":
		user.Values[Group], user.Filled[Group] = nil, false
		user.LacksGroup = rules.Group == nil
		if !user.LacksGroup {
			user.Values[Group] = strconv.AppendInt(nil, *rules.Group, 10)
		}
		return nil
	case kind == '0' && bytes.ContainsAny(value, ".eE"):
		rules.Decimal = Point
	case kind != '"':
		return nil
	}

	n, err := ParseInteger(text, rules.Decimal)
	if err != nil {
		return fmt.Errorf("group: %w", err)
	}
	user.Values[Group] = strconv.AppendInt(nil, n, 10)

	return nil
}

// Encode returns a user as JSON, with its id first.
func Encode(user *Object) []byte {
	names := Names
	names[Created] = MetaName // which a gateway ignores

	all := make([]members.Member, 0, len(names))
	for field, name := range names {
		if value := user.Values[field]; value != nil {
			all = append(all, members.Member{Name: name, Value: value})
		}
	}

	return members.Object(append(all, user.unjoined...))
}
