package search

import (
	"encoding/json/jsontext"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"tandem/shard"
)

// Query selects users. It converts to search.Query.
type Query struct {
	Terms []Term

	Order      string // a field as in Term; "" for the stored order
	Descending bool
	Count      bool // only the number of users is wanted

	Above, Below []byte // exclusive bounds on a user's Rank; empty for none

	// Index is a field, as in Term, whose index can serve the query, or "" for a scan. A replica chooses
	// among all the indexes that it has.
	Index string
}

// IsRanked reports whether a search of a single shard returns its users in the query's order, rather than in the stored
// order.
func IsRanked(q *Query) bool { return q.Index != "" && q.Index == q.Order }

// Term is one test of a user.
type Term = shard.Term

// Fields are the fields other than attributes.
var Fields = []string{"id", "name", "email", "group", "created", "updated"}

// PathSeparator stands between the keys of a Path. It cannot occur in a JSON string.
const PathSeparator = "\n"

// Path returns the field for the attribute under some keys, below the attribute parent unless that is "".
func Path(parent string, keys ...string) string {
	path := []byte(parent)
	for _, key := range keys {
		path, _ = jsontext.AppendQuote(append(path, PathSeparator...), key) // callers reject invalid UTF-8
	}

	return strings.TrimPrefix(string(path), PathSeparator)
}

// TopKey returns the top-level key of a field, if it is an attribute.
func TopKey(field string) (key string, isAttribute bool) {
	if !strings.HasPrefix(field, `"`) {
		return "", false
	}
	first, _, _ := strings.Cut(field, PathSeparator)
	text, err := jsontext.AppendUnquote(nil, first)

	return string(text), err == nil
}

// Quote returns the value of a term for a text.
func Quote(text string) string {
	quoted, _ := jsontext.AppendQuote(make([]byte, 0, 64), text) // callers reject invalid UTF-8

	return string(quoted)
}

// Required finds a term by which every selected user has a certain value in a field. It returns the term's index, and
// the value without quotes. For an attribute, only a string counts.
func Required(terms []Term, field string) (index int, value string, found bool) {
	reach := 0 // the furthest term to which an earlier one can advance
	for i, t := range terms {
		canBeSkipped := reach > i
		reach = max(reach, i+int(max(t.Then, t.Else)))

		if t.Op == Element { // its terms are tested as a whole, so none may be taken out
			size, _ := strconv.Atoi(t.Value)
			reach = max(reach, i+1+size)
		}

		op := t.Op &^ UniqueFlags
		isEquality := op == Equal || op == HasText || op == HasLooseText
		mustHold := !canBeSkipped && t.Then == 1 && t.Else == 0
		if t.Field != field || !isEquality || !mustHold {
			continue
		}

		if field == "group" {
			return i, t.Value, true
		}
		if text, err := jsontext.AppendUnquote(make([]byte, 0, 64), t.Value); err == nil {
			return i, string(text), true
		}
	}

	return 0, "", false
}

// UniqueField is a field, as in a term, with the constraint that applies to it.
type UniqueField struct {
	Path string
	shard.Constraint
}

// AppendUniqueFields appends the fields of some constraints, which are sorted by field and then by age.
func AppendUniqueFields(fields []UniqueField, constraints []shard.Constraint) []UniqueField {
	previous := ""
	for _, c := range constraints {
		field := shard.FieldOf(c.Field)
		if c.State == shard.Dropping || field == previous { // a field's earlier options still apply (rule R89)
			continue
		}
		previous = field
		if key, isAttribute := strings.CutPrefix(field, shard.AttributePrefix); isAttribute {
			field = Path("", key)
		}
		fields = append(fields, UniqueField{Path: field, Constraint: c})
	}

	return fields
}

// IgnoreCase returns terms in which a test is Caseless if its field's constraint is, and its operator can be. Such a
// test of a unique attribute is also Verbatim if its value may be a time.
func IgnoreCase(terms []Term, uniques []UniqueField) []Term {
	given := terms
	for _, u := range uniques {
		for i, t := range given {
			if t.Field != u.Path || !OperatorOf(t.Op).folds {
				continue
			}

			if shard.HasOption(u.Field, shard.IgnoreCase) {
				t.Op |= Caseless
			}
			if t.Field[0] == '"' && hasShape([]byte(t.Value), `"`+anyDate) {
				t.Op |= Verbatim
			}
			if t.Op != given[i].Op {
				terms = slices.Clone(terms)
				terms[i] = t
			}
		}
	}

	return terms
}

// validPath matches the results of Path. A name without its closing quote would lead a scan into a string.
var validPath = regexp.MustCompile(`^(?:"(?:\\.|[^"\\\n])*"\n)*"(?:\\.|[^"\\\n])*"$`)

// IsPath reports whether a text from the network is a result of Path.
func IsPath(text string) bool { return validPath.MatchString(text) }

// MaxPairedTerms limits the terms that are tested for each pair of the elements of two arrays.
const MaxPairedTerms = 12

// IsValid reports whether a query is well-formed, and whether the elements that it tries are few enough for any user.
// Only an OR or a NOT that ties two arrays together needs their pairs, and none may tie three.
func IsValid(q *Query) bool {
	isField := func(f string) bool { return slices.Contains(Fields, f) || IsPath(f) }

	type choice struct {
		path        string
		end, arrays int // arrays counts the unrelated ones whose elements are combined
	}
	open := append(make([]choice, 0, 4), choice{end: len(q.Terms), arrays: 1})

	for i, t := range q.Terms {
		op := t.Op &^ UniqueFlags
		isKnown := OperatorOf(op).Op != 0
		hasField := op == Contains || isField(t.Field)
		hasValue := op == Present || jsontext.Value(t.Value).IsValid()
		isWellFormed := isKnown && hasField && hasValue
		jumpsPastEnd := max(t.Then, t.Else) > uint64(len(q.Terms)-i)
		if !isWellFormed || jumpsPastEnd {
			return false
		}

		for open[len(open)-1].end <= i {
			open = open[:len(open)-1]
		}
		if op != Element {
			continue
		}
		outer := open[len(open)-1]
		size, _ := strconv.Atoi(t.Value)
		inner := choice{path: t.Field, end: i + 1 + size, arrays: outer.arrays}
		if !isWithin(inner.path, outer.path) {
			inner.arrays++
		}
		isNested := 0 < size && size < outer.end-i && t.Then == 1
		tooMany := inner.arrays > 2 || (inner.arrays == 2 && size > MaxPairedTerms)
		if !isNested || t.Field[0] != '"' || tooMany {
			return false
		}
		open = append(open, inner)
	}

	return q.Order == "" || isField(q.Order)
}
