package search

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"tandem/shard/attributes"
)

// The index of a field lists each user under at least one index value. No index value begins with another, and they
// sort in five sections:
//
//	a boolean, number or string    its ascending rank; the user then has no other index value
//	an element of an array         elementMark, and the element's rank
//	a key of an object             keyMark, and the key's rank; the object may be an element
//	too many elements and keys     crowdedValue, instead of them all
//	none of those                  noValue, so that an ordered list reaches the user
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

// IndexValues returns the distinct index values of a user whose field has the given JSON, in normal form.
func IndexValues(field, value string) []string {
	if isTime := field == "created" || field == "updated"; isTime && value != "null" {
		ms, _ := strconv.ParseInt(value, 10, 64)
		return []string{string(appendRank(nil, appendIntegerKey(nil, ms), false))}
	}

	var members []string
	switch value[0] {
	case '{':
		members = []string{value}
	case '[':
		for rest := value; rest != "]" && rest != "[]"; {
			var element string
			element, rest = attributes.Next(rest)
			members = append(members, element)
		}
	default:
		return []string{string(appendRank(nil, appendKey(nil, value), false))}
	}

	var values []string
	for _, member := range members {
		if key := appendKey(nil, member); key[0] != otherKey {
			values = append(values, string(appendRank([]byte(elementMark), key, false)))
		}
		for rest := member; member[0] == '{' && attributes.HasMember(rest); {
			name, afterName := attributes.Next(rest)
			values = append(values, string(appendRank([]byte(keyMark), appendKey(nil, name), false)))
			_, rest = attributes.Next(afterName)
		}
	}
	slices.Sort(values)
	values = slices.Compact(values)

	switch {
	case len(values) == 0:
		return []string{noValue}
	case len(values) > MaxIndexValues:
		return []string{crowdedValue}
	}

	return values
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
// False proves nothing.
func Proves(m *Matcher, field, value string) bool {
	rank, isElement := strings.CutPrefix(value, elementMark)
	if mayBeCut := len(rank) > maxRankedBytes; mayBeCut || rank[0] > stringKey {
		return false
	}
	key := []byte(strings.ReplaceAll(strings.TrimSuffix(rank, rankEnd), "\x00\x01", "\x00"))

	for i := 0; i < len(m.steps); {
		s := &m.steps[i]
		advance := s.Else

		switch {
		case s.Field != field, s.caseless, s.Op == Present, s.operator.test == nil:
			return false
		case s.operator.members && bytes.Equal(key, s.key):
			advance = s.Then
		case s.operator.members, isElement: // that depends on the other elements, or on the spelling
			return false
		case s.operator.test(s, key, ""):
			advance = s.Then
		}

		if advance == 0 {
			return false
		}
		i += int(advance)
	}

	return true
}
