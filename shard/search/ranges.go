package search

import (
	"bytes"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

// An index only proposes candidates, and Matches decides. So the functions here may include too many users, but must
// never leave out one whom the query selects (rule R109).

// access says how far an index narrows down the users. Higher is better.
type access uint8

const (
	byScan access = iota
	byOrder
	byRange
	byOrderedRange
	byValue
)

// maxLooseSeparators limits the spaces and pluses of a HasLooseText that uses an index. Each doubles the spellings.
const maxLooseSeparators = 3

// ChooseIndex returns the one among some indexed fields that promises to serve a query best, or "" if none helps.
func ChooseIndex(q *Query, fields []string) (chosen string) {
	best := byScan

	for _, field := range fields {
		// from[i] is the worst access to a user who is selected from term i on. Jumps lead forward, so start at the end.
		from := make([]access, len(q.Terms)+1)
		for i, t := range slices.Backward(q.Terms) {
			from[i] = byValue
			if t.Then > 0 {
				from[i] = max(accessOf(&t, field), from[i+int(t.Then)])
			}
			if t.Else > 0 {
				from[i] = min(from[i], from[i+int(t.Else)])
			}
		}

		found := from[0]
		switch {
		case field == q.Order && found == byScan:
			found = byOrder
		case field == q.Order && found == byRange:
			found = byOrderedRange
		}
		if found > best {
			best, chosen = found, field
		}
	}

	return chosen
}

// accessOf returns how the index of a field finds the users who satisfy a term.
func accessOf(t *Term, field string) access {
	parent, key, isNested := strings.Cut(t.Field, pathSeparator)
	isKeyTest := isNested && t.Op == Present && !strings.Contains(key, pathSeparator)
	separators := strings.Count(t.Value, "+") + strings.Count(t.Value, " ")

	switch {
	case parent != field, isNested && !isKeyTest:
		return byScan
	case isKeyTest, t.Op == Equal, t.Op == Has, t.Op == HasText:
		return byValue
	case t.Op == HasLooseText && separators <= maxLooseSeparators:
		return byValue
	case t.Op == Less, t.Op == Less|Equal, t.Op == Greater, t.Op == Greater|Equal:
		return byRange
	case t.Op == StartsWith && strings.HasPrefix(t.Value, `"`):
		return byRange
	}

	return byScan
}

// Range is the records of an index from From up to, but excluding, To. A record is an index value and a user's
// position. In a list, ranges ascend and do not overlap.
type Range struct{ From, To string }

// lastPosition follows every user's position.
const lastPosition = "\xff\xff"

var (
	allRecords = Range{"", noValue + lastPosition}
	ranked     = Range{"", elementMark}
	unranked   = Range{elementMark, allRecords.To}
)

// Only returns the records of one index value.
func Only(value string) Range { return Range{value, value + lastPosition} }

// Ranges returns where the index of a field has a record of every user whom a query selects.
func Ranges(m *Matcher, field string) []Range {
	from := make([][]Range, len(m.steps)+1) // as in ChooseIndex
	from[len(m.steps)] = []Range{allRecords}

	for i, s := range slices.Backward(m.steps) {
		var holds, fails []Range
		if s.Then > 0 {
			holds = from[i+int(s.Then)]
		}
		if s.Else > 0 {
			fails = from[i+int(s.Else)]
		}

		switch {
		case len(holds) == 0, s.caseless, accessOf(&s.Term, field) == byScan:
		case s.operator.members: // the later terms may be satisfied by another record of the user
			holds = memberRanges(&s)
		default: // the user has only one record
			holds = intersect(holds, comparedRange(&s))
		}
		from[i] = merge(slices.Concat(holds, fails))
	}

	return from[0]
}

// comparedRange returns the records of the users who satisfy a comparison or a prefix.
func comparedRange(s *step) Range {
	value := string(appendRank(nil, s.key, false))
	if s.Op == StartsWith {
		prefix := strings.TrimSuffix(value, rankEnd)
		return Range{prefix, prefix + "\xff"} // UTF-8 has no such byte
	}

	r := Only(value)
	if isWhole := len(s.key) <= maxRankedBytes; isWhole && s.Op&Equal == 0 {
		r.From, r.To = r.To, r.From // the value itself is outside
	}
	if s.Op&Less != 0 {
		r.From = string(s.key[:1])
	}
	if s.Op&Greater != 0 {
		r.To = string([]byte{s.key[0] + 1})
	}

	return r
}

// memberRanges returns the records of the users who satisfy a term that looks into arrays, in any order.
func memberRanges(s *step) []Range {
	ranges := []Range{Only(crowdedValue)}
	if s.Op == Present {
		key := appendKey(nil, strings.TrimSuffix(s.path[1], ":"))
		return append(ranges, Only(string(appendRank([]byte(keyMark), key, false))))
	}

	keys := [][]byte{s.key}
	for i, c := range s.key {
		if s.Op == HasLooseText && s.key[0] == stringKey && c == ' ' {
			for _, key := range keys {
				keys = append(keys, slices.Concat(key[:i], []byte("+"), key[i+1:]))
			}
		}
	}
	for _, key := range keys {
		if text := key[1:]; s.Op != Has && jsontext.Value(text).IsValid() { // a number or boolean may be spelt so
			keys = append(keys, appendKey(nil, string(text)))
		}
	}

	for _, key := range keys {
		if value := string(appendRank(nil, key, false)); value != noValue {
			ranges = append(ranges, Only(value), Only(elementMark+value))
		}
	}

	return ranges
}

// FirstUnranked precedes the ranks of the users without a value to order by, and follows all others.
const FirstUnranked = "\xff"

// InBounds narrows the ranges of the field by which a query is ordered to its bounds.
//
// The users without a value to order by come last, and all their records must be read to find the first. So the result
// has them only once q.Above has reached FirstUnranked. Until then, more says whether any can follow.
func InBounds(ranges []Range, q *Query) (narrowed []Range, more bool) {
	if string(q.Above) >= FirstUnranked {
		return intersect(ranges, unranked), false
	}

	lower, upper := bytes.Clone(q.Above), bytes.Clone(q.Below)
	if string(q.Below) >= FirstUnranked {
		upper = nil
	}
	more = len(upper) == 0 && len(intersect(ranges, unranked)) > 0
	if q.Descending {
		invert(lower)
		invert(upper)
		lower, upper = upper, lower
	}

	bounds := ranked
	bounds.From = string(lower[:IndexValueLen(lower)])
	if n := IndexValueLen(upper); n > 0 {
		bounds.To = min(bounds.To, Only(string(upper[:n])).To)
	}

	return intersect(ranges, bounds), more
}

// intersect returns the parts of ranges that are within bounds.
func intersect(ranges []Range, bounds Range) (common []Range) {
	for _, r := range ranges {
		r.From, r.To = max(r.From, bounds.From), min(r.To, bounds.To)
		if r.From < r.To {
			common = append(common, r)
		}
	}

	return common
}

// merge sorts ranges, and joins those that overlap.
func merge(ranges []Range) (merged []Range) {
	slices.SortFunc(ranges, func(a, b Range) int { return strings.Compare(a.From, b.From) })
	for _, r := range ranges {
		if last := len(merged) - 1; last >= 0 && r.From < merged[last].To {
			merged[last].To = max(merged[last].To, r.To)
		} else {
			merged = append(merged, r)
		}
	}

	return merged
}
