package index

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/shard/search"
)

// MaxFields is how many fields other than email and group can have an index. Their indexes are the field indexes.
const MaxFields = 8

// Slots is the number of indexes that a replica can have: those that package shard names, and then the field indexes.
const Slots = shard.NumIndexes + MaxFields

// Fields has the name of the field index in each slot, or "". That is the field as a filter spells it.
type Fields [Slots]string

// Set has one bit for each slot. A shard.IndexSet converts to it.
type Set uint16

// Bit returns the set that has only the slot i.
func Bit(i shard.Index) Set { return 1 << i }

// Has reports whether a set has the slot i.
func Has(set Set, i shard.Index) bool { return set>>i&1 == 1 }

// Enabled is the indexes that a cluster has.
type Enabled struct {
	Set    Set
	Fields Fields
}

// Enable combines the two kinds of index.
func Enable(builtIn shard.IndexSet, fields Fields) Enabled {
	enabled := Enabled{Set: Set(builtIn), Fields: fields}
	for i := range Slots {
		if fields[i] != "" {
			enabled.Set |= Bit(i)
		}
	}

	return enabled
}

// NameOf returns the name of the index in the slot i, or "" for an unused slot of a field index.
func NameOf(fields *Fields, i shard.Index) string {
	if i < shard.NumIndexes {
		return shard.IndexNames[i]
	}

	return fields[i]
}

// FieldNames returns the names of the field indexes, sorted.
func FieldNames(fields Fields) []string {
	slices.Sort(fields[:])

	return slices.DeleteFunc(fields[:], func(name string) bool { return name == "" })
}

// WithField returns the fields with one more, unless it is among them. ok is false if no slot is free.
func WithField(fields Fields, name string) (_ Fields, ok bool) {
	if slices.Contains(fields[:], name) {
		return fields, true
	}

	free := slices.Index(fields[shard.NumIndexes:], "")
	if free >= 0 {
		fields[int(shard.NumIndexes)+free] = name
	}

	return fields, free >= 0
}

// ErrTooManyFields is the error for one field index more than MaxFields.
var ErrTooManyFields = errors.New("a cluster can have at most 8 indexes besides email and group")

// IsField reports whether a valid name is that of a field index.
func IsField(name string) bool { return !slices.Contains(shard.IndexNames[:], name) }

// CheckName returns a shard.ErrIndexName unless an index can have a name.
func CheckName(name string) error { return CheckNames([]string{name}) }

// CheckNames is like CheckName, and returns ErrTooManyFields for more than MaxFields names.
func CheckNames(names []string) error {
	for _, name := range names {
		switch {
		case !IsField(name), name == "name", name == "created", name == "updated":
		case name == "id":
			return fmt.Errorf("%w %q: a user is found by its id without one", shard.ErrIndexName, name)
		case strings.HasSuffix(name, shard.UniqueSuffix):
			return fmt.Errorf("%w %q: only --indexes takes %s; elsewhere, ask for a unique constraint with --unique",
				shard.ErrIndexName, name, shard.UniqueSuffix)
		case !strings.HasPrefix(name, shard.AttributePrefix):
			return fmt.Errorf("%w %q: expected email, group, name, created, updated or attributes.KEY, such as %q",
				shard.ErrIndexName, name, shard.AttributePrefix+name)
		case shard.CheckField(name) != nil:
			return fmt.Errorf(`%w %q: expected the key of a top-level attribute, of 1 to 128 bytes, without white space `+
				`or any of . , + / " \; a nested value cannot have an index`, shard.ErrIndexName, name)
		}
	}
	if len(names) > MaxFields {
		return fmt.Errorf("%w, found %d", ErrTooManyFields, len(names))
	}

	return nil
}

// SplitList takes the field indexes out of a value of --indexes, and sorts them. shard.ParseIndexList reads the rest.
func SplitList(text string) (fields []string, rest string) {
	var others []string
	for name := range strings.SplitSeq(text, ",") {
		name = strings.TrimSpace(name)
		if text != "" && IsField(name) && !strings.HasSuffix(name, shard.UniqueSuffix) {
			fields = append(fields, name)
		} else {
			others = append(others, name)
		}
	}
	slices.Sort(fields)

	return slices.Compact(fields), strings.Join(others, ",")
}

// List is a value of --indexes.
type List struct {
	BuiltIn        shard.IndexSet
	Fields, Unique []string // sorted
}

// ParseList parses and checks a value of --indexes.
func ParseList(text string) (List, error) {
	fields, rest := SplitList(text)
	builtIn, unique, err := shard.ParseIndexList(rest)
	if err = cmp.Or(CheckNames(fields), err); err != nil {
		return List{}, err
	}

	return List{BuiltIn: builtIn, Fields: fields, Unique: unique}, nil
}

// TermField returns the field of an index as a search.Term spells it.
func TermField(name string) string {
	if path, isAttribute := strings.CutPrefix(name, shard.AttributePrefix); isAttribute {
		return search.Path("", strings.Split(path, ".")...)
	}

	return name
}

// Values has, by slot, the JSON that a user has in the field of each field index, which may be null.
type Values [Slots]string

// ValuesOf returns a user's values of some fields.
func ValuesOf(fields *Fields, user *shard.Record) (values Values) {
	hasAttribute := false
	for i, field := range fields {
		switch {
		case field == "":
		case field == "name":
			values[i] = search.Quote(user.Name)
		case field == "created" && user.Created != 0:
			values[i] = strconv.FormatInt(user.Created, 10)
		case field == "updated" && user.Updated != 0:
			values[i] = strconv.FormatInt(user.Updated, 10)
		default:
			values[i] = "null"
			hasAttribute = true
		}
	}

	for rest := user.Attributes; hasAttribute && attributes.HasMember(rest); {
		name, afterName := attributes.Next(rest)
		var value string
		value, rest = attributes.Next(afterName)

		for i, field := range fields {
			if key, isAttribute := strings.CutPrefix(field, shard.AttributePrefix); isAttribute && key == name[1:len(name)-1] {
				values[i] = value
			}
		}
	}

	return values
}

// Replaced returns the shard.Entry.Replaced of a write that turns the user before into after, or deletes it. It
// names the unchanged fields too, which shows a replica that the leader knew of their indexes (rule R108).
func Replaced(fields *Fields, before, after *shard.Record, result shard.Result) string {
	old, now := ValuesOf(fields, before), ValuesOf(fields, after)

	var text strings.Builder
	text.Grow(64)
	separator := "{"
	for i, field := range fields {
		if field == "" {
			continue
		}
		if old[i] == now[i] && result != shard.Deleted {
			old[i] = ""
		}
		for _, part := range [...]string{separator, `"`, field, `":[`, old[i], "]"} {
			text.WriteString(part)
		}
		separator = ","
	}
	text.WriteString("}")

	return text.String()
}
