package search

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"tandem/shard/attributes"
)

// The index of a field other than email and group lists each user under at least one index value. No index value begins
// with another, and they sort in five sections:
//
//	a boolean, number or string    its ascending rank, for a time in RankForm; the user then has no other index value
//	an element of an array         elementMark, and the element's rank
//	a key of an object             keyMark, and the key's rank; the object may be an element
//	too many elements and keys     crowdedValue, instead of them all
//	none of those                  noValue, so that an ordered list reaches the user
//
// The exception is a sparse index, which does not list a user whose field is missing or null (rule R111).
const (
	elementMark  = "\x10"
	keyMark      = "\x11"
	crowdedValue = "\xfe"
	noValue      = "\xff"

	rankEnd = "\x00\x00" // see appendRank
)

// MaxIndexValues limits the records that one write adds to an index. A user with more elements is examined by every
// query for an element.
const MaxIndexValues = 100

// FieldValue is what a user has in the field of an index.
type FieldValue struct {
	Number int64  // the group, or the shard.EmailHash
	JSON   string // any other field, in normal form; null if the user lacks it
}

// IndexValue is what an index lists a user under.
type IndexValue struct {
	Number int64  // in the indexes on email and group, as in FieldValue
	Text   string // in any other index, as in the table above
}

// DottedPath is like Path, for keys that need no escapes and have dots between them, as in the name of an index.
func DottedPath(keys string) string {
	return `"` + strings.ReplaceAll(keys, ".", `"`+PathSeparator+`"`) + `"`
}

// IndexValues returns, distinct and in order, all that the index with a name lists a user under. It is the only source
// of index records, for writes, backfills and checks alike. The result reuses the memory of buffer.
func IndexValues(buffer []IndexValue, name string, v FieldValue, isSparse bool) []IndexValue {
	values := buffer[:0]
	switch {
	case name == "email" && v.Number == 0, isSparse && v.JSON == "null":
		return values
	case name == "email", name == "group":
		return append(values, IndexValue{Number: v.Number})
	}

	// A scalar has one index value. An array continues below with its elements, and an object as its own only member.
	key, text := make([]byte, 0, 64), make([]byte, 0, 64)
	members := append(make([]string, 0, 8), v.JSON)
	switch isTime := name == "created" || name == "updated"; {
	case v.JSON == "null":
		return append(values, IndexValue{Text: noValue})
	case isTime:
		ms, _ := strconv.ParseInt(v.JSON, 10, 64)
		return append(values, IndexValue{Text: string(appendRank(text, appendIntegerKey(key, ms), false))})
	case v.JSON[0] == '[':
		members = appendElements(members[:0], v.JSON)
	case v.JSON[0] != '{':
		key = appendKey(key, v.JSON)
		if name != "name" {
			key = ConvertTime(key, 0, RankForm)
		}
		return append(values, IndexValue{Text: string(appendRank(text, key, false))})
	}

	// List each member that is a scalar, and the keys of each that is an object.
	for _, member := range members {
		key = ConvertTime(appendKey(key[:0], member), 0, RankForm)
		if key[0] != otherKey {
			text = appendRank(append(text[:0], elementMark...), key, false)
			values = append(values, IndexValue{Text: string(text)})
		}
		for rest := member; member[0] == '{' && attributes.HasMember(rest); {
			quoted, afterName := attributes.Next(rest)
			key = appendKey(key[:0], quoted)
			text = appendRank(append(text[:0], keyMark...), key, false)
			values = append(values, IndexValue{Text: string(text)})
			_, rest = attributes.Next(afterName)
		}
	}
	slices.SortFunc(values, func(a, b IndexValue) int { return strings.Compare(a.Text, b.Text) })
	values = slices.Compact(values)

	switch {
	case len(values) == 0:
		return append(values, IndexValue{Text: noValue})
	case len(values) > MaxIndexValues:
		return append(values[:0], IndexValue{Text: crowdedValue})
	}

	return values
}

// appendElements appends the elements of a JSON array in normal form.
func appendElements(elements []string, array string) []string {
	for array != "]" && array != "[]" {
		var element string
		element, array = attributes.Next(array)
		elements = append(elements, element)
	}

	return elements
}

// ListedAlike reports whether two JSON values are sure to have the same IndexValues, at a fraction of their cost. That
// holds for equal values, and for objects with the same keys in the same order, which a merge patch preserves.
func ListedAlike(a, b string) bool {
	if a == b || a[0] != '{' || b[0] != '{' {
		return a == b
	}

	for attributes.HasMember(a) && attributes.HasMember(b) {
		name, afterName := attributes.Next(a)
		if !strings.HasPrefix(b[1:], name) { // the name includes its closing quote
			return false
		}
		_, a = attributes.Next(afterName)
		_, b = attributes.Next(b[1+len(name):])
	}

	return !attributes.HasMember(a) && !attributes.HasMember(b)
}

// IndexValueLen returns the length of the index value or the ascending rank with which b begins, or 0 if it is cut off.
func IndexValueLen(b []byte) int {
	if len(b) > 0 && b[0] >= crowdedValue[0] {
		return 1
	}
	if i := bytes.Index(b, []byte(rankEnd)); i >= 0 {
		return i + len(rankEnd)
	}

	return 0
}

// IndexRank returns the Rank of a user with an index value, in a query that is ordered by the index's field.
func IndexRank(value, id string, descending bool) []byte {
	if value >= elementMark {
		return append([]byte{otherKey}, id...)
	}

	rank := append(make([]byte, 0, len(value)+len(id)), value...)
	if descending {
		invert(rank)
	}

	return append(rank, id...)
}

// Proves reports whether a query selects every user with an index value of a field, so that a count need not read them.
// It follows the steps like Matches, and returns false as soon as one needs more than the index value.
func Proves(m *Matcher, field, value string) bool {
	rank, isElement := strings.CutPrefix(value, elementMark)
	mayBeCut, isScalar := len(rank) > maxRankedBytes, rank[0] <= stringKey
	if mayBeCut || !isScalar {
		return false
	}
	key := []byte(strings.ReplaceAll(strings.TrimSuffix(rank, rankEnd), "\x00\x01", "\x00")) // undoes appendRank
	instant := ConvertTime(slices.Clone(key), 0, InstantForm)
	isConverted := instant[0] == timeKey && key[len(key)-1] == convertedMark

	for i := 0; i < len(m.steps); {
		s := &m.steps[i]
		advance := s.Else
		comparesKeys := s.Op != Present && s.operator.test != nil && s.measure == 0
		key := key
		if s.timed {
			key = instant
		}

		oneElementSuffices := s.reach == AllArrays && s.Op != NotEqual
		switch {
		case s.Field != field || !comparesKeys || s.caseless:
			return false
		case isConverted && !s.timed: // the user has another spelling
			return false
		case testsSpelling(s.Op) && !bytes.Equal(key, s.key): // a key does not show the spelling
			return false
		case s.operator.test(s, key, "") && (!isElement || oneElementSuffices):
			advance = s.Then
		case isElement: // that depends on the other elements
			return false
		}

		if advance == 0 {
			return false
		}
		i += int(advance)
	}

	return true
}
