package search

import (
	"bytes"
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
	key, folded []byte
	values      []string
}

// step is a prepared term.
type step struct {
	Term
	operator Operator
	caseless bool     // replaces the flag in Op
	path     []string // of an attribute, as for fromKey
	key      []byte   // of the value
}

// isInBounds is the operator of the step that ranks a user.
const isInBounds Op = 0

// NewMatcher prepares a valid query.
func NewMatcher(q *Query) *Matcher {
	m := &Matcher{query: q, NeedsID: q.Order != ""}
	terms := q.Terms
	if q.Order != "" { // first, because few users are in bounds once a page is full
		terms = append([]Term{{Field: q.Order, Op: isInBounds, Then: 1}}, terms...)
	}

	for _, t := range terms {
		caseless := t.Op&Caseless != 0
		t.Op &^= Caseless
		if t.Op == HasLooseText {
			t.Field, t.Value = strings.ReplaceAll(t.Field, "+", " "), strings.ReplaceAll(t.Value, "+", " ")
		}

		s := step{Term: t, operator: OperatorOf(t.Op)}
		if t.Value != "" {
			s.key = appendKey(nil, t.Value)
		}
		if caseless && strings.HasPrefix(t.Value, `"`) {
			s.caseless, s.key = true, append(s.key[:1], unique.Canonical(shard.IgnoreCase, string(s.key[1:]), 0)...)
		}

		switch {
		case t.Op == Contains:
			s.key = AppendFolded(nil, string(s.key[1:]))
		case t.Field[0] == '"':
			for name := range strings.SplitSeq(t.Field, pathSeparator) {
				s.path = append(s.path, name+":")
			}
		case t.Field == "id":
			m.NeedsID = true
		case t.Field == "email":
			lowerASCII(s.key)
		case t.Field != "name":
			whole, fraction, _ := strings.Cut(t.Value, ".")
			n, _ := strconv.ParseInt(whole, 10, 64)
			s.key = append(appendIntegerKey(nil, n), strings.TrimRight(fraction, "0")...) // between n and n+1
		}
		m.steps = append(m.steps, s)
	}

	return m
}

// Matches reports whether a query selects a user.
func Matches(m *Matcher, user *shard.Record) bool {
	m.folded = m.folded[:0]

	for i := 0; i < len(m.steps); {
		s, holds := &m.steps[i], false
		m.key = m.key[:0]

		switch {
		case s.Op == Contains:
			if len(m.folded) == 0 {
				m.folded = append(AppendFolded(m.folded, user.Name), 0xff) // no text contains this byte
				m.folded = AppendFolded(m.folded, user.Email)
			}
			holds = len(s.key) > 0 && bytes.Contains(m.folded, s.key)

		case s.path == nil:
			if s.Field == "id" && user.ID == "" {
				user.ID, _ = shard.KeyID(m.StoredKey)
			}
			m.key = appendFieldKey(m.key, s.Field, user)
			if s.caseless && s.Field == "email" {
				m.key = append(m.key[:1], unique.Canonical(shard.IgnoreCase, user.Email, 0)...)
			}
			holds = s.Op != isInBounds && len(m.key) > 0 && s.operator.test(s, m.key, "")

		default:
			attributes := user.Attributes
			if s.Op == HasLooseText {
				attributes = strings.ReplaceAll(attributes, "+", " ")
			}
			m.values = appendValues(m.values[:0], fromKey(attributes, s.path[0]), s.path[1:], s.operator.members)
			for _, value := range m.values {
				if s.Op == Present {
					holds = holds || (value != "null" && value != `""` && value != "[]" && value != "{}")
					continue
				}
				m.key = appendKey(m.key[:0], value)
				if s.caseless && m.key[0] == stringKey {
					m.key = append(m.key[:1], unique.Canonical(shard.IgnoreCase, string(m.key[1:]), 0)...)
				}
				holds = holds || (s.Op != isInBounds && value != "null" && s.operator.test(s, m.key, value))
			}
			clear(m.values) // the user may be in RocksDB's memory
		}

		if q := m.query; s.Op == isInBounds {
			m.Rank = appendRank(m.Rank[:0], m.key, q.Descending)
			if user.ID == "" && isBelow(m.Rank, q.Below) {
				user.ID, _ = shard.KeyID(m.StoredKey)
			}
			m.Rank = append(m.Rank, user.ID...)
			holds = isBelow(m.Rank, q.Below) && bytes.Compare(m.Rank, q.Above) > 0
		}

		advance := s.Else
		if holds {
			advance = s.Then
		}
		if advance == 0 {
			return false
		}
		i += int(advance)
	}

	return true
}

func isBelow(rank, bound []byte) bool { return len(bound) == 0 || bytes.Compare(rank, bound) < 0 }
