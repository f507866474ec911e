package search

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"tandem/shard"
	"tandem/shard/unique"
)

// Matcher is a query that is prepared for Matches. It is not safe for concurrent use.
type Matcher struct {
	NeedsID   bool   // otherwise, Matches does not look at a user's id
	StoredKey []byte // of a user that comes without its id, which Matches then decodes only if it must
	Rank      []byte // in an ordered query, where the last user that matched belongs; ranks compare as bytes

	query *Query
	steps []step

	// Memory that is reused for each user.
	key        []byte // of the value that the current step examines, unless that is an attribute's
	folded     []byte // the name and the email; empty until a step needs them
	attributes []*attribute
}

// attribute is what the steps have found out about one of the user's attributes. Those that examine it in the same way
// share it, because a filter with a hundred alternatives would otherwise parse a long array a hundred times.
type attribute struct {
	isRead  bool
	inArray bool
	values  []string
	keys    []byte // of the first values, concatenated; each is made when a step first needs it
	ends    []int  // where each of those keys ends
}

// step is a prepared term.
type step struct {
	Term
	operator Operator
	caseless bool     // replaces the flag in Op
	members  bool     // an array stands for its elements
	path     []string // the keys of an attribute, each as JSON and with its colon; nil for any other field
	key      []byte   // of the term's value, in the form in which Matches makes the keys of the field

	attribute *attribute // nil for any other field
}

// rankUser is the operator of the step that sets Matcher.Rank. It holds if that is within the query's bounds.
const rankUser Op = 0

// nameEnd separates the name from the email in Matcher.folded. No text contains it, so no word is found across both.
const nameEnd = 0xff

// NewMatcher prepares a valid query.
func NewMatcher(q *Query) *Matcher {
	m := &Matcher{query: q, NeedsID: q.Order != ""}
	terms := q.Terms
	if q.Order != "" { // first, because few users are in bounds once a page is full
		terms = append([]Term{{Field: q.Order, Op: rankUser, Then: 1}}, terms...)
	}

	for _, t := range terms {
		caseless := t.Op&Caseless != 0
		t.Op &^= Caseless
		if t.Op == HasLooseText {
			t.Field = strings.ReplaceAll(t.Field, "+", " ")
			t.Value = strings.ReplaceAll(t.Value, "+", " ")
		}

		s := step{Term: t, operator: OperatorOf(t.Op)}
		if t.Value != "" {
			s.key = appendKey(nil, t.Value)
		}
		if caseless && strings.HasPrefix(t.Value, `"`) {
			s.caseless = true
			s.key = append(s.key[:1], unique.Canonical(shard.IgnoreCase, string(s.key[1:]), 0)...)
		}

		switch {
		case t.Op == Contains:
			s.key = AppendFolded(nil, string(s.key[1:]))
		case t.Field[0] == '"': // an attribute
			s.members = t.Op != rankUser
			for name := range strings.SplitSeq(t.Field, PathSeparator) {
				s.path = append(s.path, name+":")
			}
			if i := slices.IndexFunc(m.steps, func(earlier step) bool { return readsAlike(&earlier, &s) }); i >= 0 {
				s.attribute = m.steps[i].attribute
			} else {
				s.attribute = &attribute{}
				m.attributes = append(m.attributes, s.attribute)
			}
		case t.Field == "id":
			m.NeedsID = true
		case t.Field == "email":
			lowerASCII(s.key)
		case t.Field != "name":
			// The group and the times are integers. The digits of a fraction make the key sort between n and n+1.
			whole, fraction, _ := strings.Cut(t.Value, ".")
			n, _ := strconv.ParseInt(whole, 10, 64)
			s.key = append(appendIntegerKey(nil, n), strings.TrimRight(fraction, "0")...)
		}
		m.steps = append(m.steps, s)
	}

	return m
}

// readsAlike reports whether two steps find the same values in a user, and make the same keys of them.
func readsAlike(a, b *step) bool {
	sameText := (a.Op == HasLooseText) == (b.Op == HasLooseText)

	return a.Field == b.Field && a.caseless == b.caseless && a.members == b.members && sameText
}

// Matches reports whether a query selects a user. It runs for each user of a scan, so it decodes only what a step
// examines, and reuses the memory of m. For each step it finds out whether the step holds, and then takes its jump.
func Matches(m *Matcher, user *shard.Record) bool {
	m.folded = m.folded[:0]

	matches := true
	for i := 0; matches && i < len(m.steps); {
		s := &m.steps[i]
		onlyRanks := s.Op == rankUser // such a step needs the user's key, but has no test for it
		holds := false
		var key []byte // of the value that the step has examined last

		switch {
		case s.Op == Contains: // a word of the name or the email
			if len(m.folded) == 0 {
				m.folded = append(AppendFolded(m.folded, user.Name), nameEnd)
				m.folded = AppendFolded(m.folded, user.Email)
			}
			holds = len(s.key) > 0 && bytes.Contains(m.folded, s.key)

		case s.path == nil: // one of Fields
			if s.Field == "id" && user.ID == "" {
				user.ID, _ = shard.KeyID(m.StoredKey)
			}
			m.key = appendFieldKey(m.key[:0], s.Field, user)
			if s.caseless && s.Field == "email" {
				m.key = append(m.key[:1], unique.Canonical(shard.IgnoreCase, user.Email, 0)...)
			}
			key = m.key
			holds = !onlyRanks && len(key) > 0 && s.operator.test(s, key, "")

		default: // an attribute, of whose values one must pass the test
			a := s.attribute
			if !a.isRead {
				member := FromKey(attributesFor(s, user), s.path[0])
				a.values, a.inArray = AppendValues(a.values[:0], member, s.path[1:], s.members)
				a.keys, a.ends = a.keys[:0], a.ends[:0]
				a.isRead = true
			}

			test := s.operator.test
			lacksElement := a.inArray && s.Op == NotEqual // then none may pass instead
			if lacksElement {
				test = equals
			}
			start := 0
			for n, value := range a.values {
				if s.Op == Present {
					holds = !isEmpty(value)
				} else {
					if n == len(a.ends) {
						a.keys = appendKey(a.keys, value)
						if text := start + 1; s.caseless && a.keys[start] == stringKey {
							a.keys = append(a.keys[:text], unique.Canonical(shard.IgnoreCase, string(a.keys[text:]), 0)...)
						}
						a.ends = append(a.ends, len(a.keys))
					}
					key = a.keys[start:a.ends[n]]
					start = a.ends[n]
					holds = !onlyRanks && value != "null" && test(s, key, value)
				}
				if holds {
					break
				}
			}
			holds = holds != lacksElement
		}

		if onlyRanks {
			// The id ends a rank. It cannot lower one, so it is not decoded for a user who already comes too late.
			m.Rank = appendRank(m.Rank[:0], key, m.query.Descending)
			if user.ID == "" && isBelow(m.Rank, m.query.Below) {
				user.ID, _ = shard.KeyID(m.StoredKey)
			}
			m.Rank = append(m.Rank, user.ID...)
			holds = isBelow(m.Rank, m.query.Below) && bytes.Compare(m.Rank, m.query.Above) > 0
		}

		// Jump forward, or reject the user (see Term).
		advance := s.Else
		if holds {
			advance = s.Then
		}
		matches = advance > 0
		i += int(advance)
	}

	for _, a := range m.attributes {
		if a.isRead {
			clear(a.values) // the user may be in RocksDB's memory
			a.isRead = false
		}
	}

	return matches
}

// attributesFor returns a user's attributes as a step compares them.
func attributesFor(s *step, user *shard.Record) string {
	if s.Op == HasLooseText {
		return strings.ReplaceAll(user.Attributes, "+", " ")
	}

	return user.Attributes
}

// isEmpty reports whether a JSON value in normal form fails the operator Present.
func isEmpty(value string) bool {
	switch value {
	case "null", `""`, "[]", "{}":
		return true
	}

	return false
}

// isBelow reports whether a rank precedes an upper bound, which may be empty for none.
func isBelow(rank, bound []byte) bool { return len(bound) == 0 || bytes.Compare(rank, bound) < 0 }
