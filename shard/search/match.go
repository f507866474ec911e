package search

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"tandem/shard"
	"tandem/shard/attributes"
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
	open       []*choice // those whose terms are being tested, from the outermost
}

// choice is the state of a step with the operator Element.
type choice struct {
	at, end int // its step, and the first after its terms
	fails   int // the step at which its terms continue if they fail, or rejects

	// text is the object in which its terms begin, after so many names of their paths. That is an element, or else the
	// same as for the choice itself, if the user has no elements there.
	text   string
	depth  int
	member string // without elements, the result of FromKey that its terms would all get

	elements   []string     // those that remain to be tried
	attributes []*attribute // what its terms have found out about text
}

// rejects is the step that follows a jump of 0.
const rejects = -1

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
	measure  Op       // likewise
	reach    Reach    // which arrays stand for their elements
	timed    bool     // a string that is a time has the key of its instant
	isPeriod bool     // the term's value is a year or a month
	path     []string // the keys of an attribute, each as JSON and with its colon; nil for any other field
	key      []byte   // of the term's value, in the form in which Matches makes the keys of the field

	attribute *attribute // nil for any other field
	within    *choice    // the innermost around it whose element its path enters, or nil
	choice    *choice    // its own, if its operator is Element

	holds bool // the last outcome, for Explain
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

	for at, t := range terms {
		caseless, measure := t.Op&Caseless != 0, t.Op&(SizeOf|TypeOf)
		verbatim := t.Op&Verbatim != 0
		t.Op = comparisonOf(t.Op)
		if t.Op == HasLooseText {
			t.Field = strings.ReplaceAll(t.Field, "+", " ")
			t.Value = strings.ReplaceAll(t.Value, "+", " ")
		}

		s := step{Term: t, operator: OperatorOf(t.Op), measure: measure}
		if t.Value != "" {
			s.key = appendKey(nil, t.Value)
		}

		// A stored time equals only a time, and is in order with no other text.
		comparesText := strings.HasPrefix(t.Field, `"`) && strings.HasPrefix(t.Value, `"`) && measure == 0
		if comparesText && t.Op <= Has && !verbatim {
			s.key = ConvertTime(s.key, 0, InstantForm)
			s.timed = s.key[0] == timeKey || s.operator.Family == Ordering
			s.isPeriod = isPeriod(s.key[1:])
		}
		if caseless && strings.HasPrefix(t.Value, `"`) {
			s.caseless = true
			s.key = append(s.key[:1], unique.Canonical(shard.IgnoreCase, string(s.key[1:]), 0)...)
		}

		switch {
		case t.Op == Contains:
			s.key = AppendFolded(nil, string(s.key[1:]))
		case t.Field[0] == '"': // an attribute
			if measure != 0 {
				s.reach = ArraysOnPath
			} else if t.Op != rankUser {
				s.reach = AllArrays
			}
			for name := range strings.SplitSeq(t.Field, PathSeparator) {
				s.path = append(s.path, name+":")
			}
			for i := range m.steps {
				if c := m.steps[i].choice; c != nil && at < c.end && isWithin(t.Field, m.steps[i].Field) {
					s.within = c
				}
			}
			if t.Op == Element {
				size, _ := strconv.Atoi(t.Value)
				s.choice = &choice{at: at, end: at + 1 + size, fails: jump(at, t.Else)}
			}

			if i := slices.IndexFunc(m.steps, func(earlier step) bool { return readsAlike(&earlier, &s) }); i >= 0 {
				s.attribute = m.steps[i].attribute
			} else {
				s.attribute = &attribute{}
				m.attributes = append(m.attributes, s.attribute)
				if s.within != nil {
					s.within.attributes = append(s.within.attributes, s.attribute)
				}
			}
		case t.Field == "id":
			m.NeedsID = true
		case measure != 0:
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
	if a.Field != b.Field || a.within != b.within || a.Op == Element || b.Op == Element {
		return false
	}
	sameText := (a.Op == HasLooseText) == (b.Op == HasLooseText) && a.caseless == b.caseless && a.timed == b.timed
	sameMeasure := a.measure == b.measure && (a.measure != TypeOf || a.Value == b.Value)

	return sameText && sameMeasure && a.reach == b.reach
}

// jump returns the step that follows a jump from step i.
func jump(i int, advance uint64) int {
	if advance == 0 {
		return rejects
	}

	return i + int(advance)
}

// Matches reports whether a query selects a user. It runs for each user of a scan, so it decodes only what a step
// examines, and reuses the memory of m. For each step it finds out whether the step holds, and then takes its jump.
func Matches(m *Matcher, user *shard.Record) bool {
	m.folded = m.folded[:0]

	i := 0
	for i != rejects && i < len(m.steps) {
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
			if s.measure == SizeOf && len(m.key) > 0 {
				size := strconv.Itoa(utf8.RuneCount(m.key[1:]))
				m.key = appendKey(m.key[:0], size)
			}
			key = m.key
			holds = !onlyRanks && len(key) > 0 && s.operator.test(s, key, "")

		default: // an attribute, of whose values one must pass the test
			text, depth := user.Attributes, 0
			if s.within != nil {
				text, depth = s.within.text, s.within.depth
			}

			a := s.attribute
			var member string
			if !a.isRead {
				if s.within != nil && s.within.member != "" && s.Op != HasLooseText {
					member = s.within.member
				} else {
					member = FromKey(textFor(s, text), s.path[depth])
				}
				a.values, a.inArray = AppendValues(a.values[:0], member, s.path[depth+1:], s.reach)
				for n := 0; s.measure != 0 && n < len(a.values); n++ {
					a.values[n] = measureOf(s.measure, a.values[n], s.Value)
				}
				a.keys, a.ends = a.keys[:0], a.ends[:0]
				a.isRead = true
			}
			if s.Op == Element {
				beginChoice(s, text, depth, member)
				m.open = append(m.open, s.choice)
				holds = true
				break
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
						if from := start + 1; s.caseless && a.keys[start] == stringKey {
							a.keys = append(a.keys[:from], unique.Canonical(shard.IgnoreCase, string(a.keys[from:]), 0)...)
						}
						if s.timed {
							a.keys = ConvertTime(a.keys, start, InstantForm)
						} else if onlyRanks {
							a.keys = ConvertTime(a.keys, start, RankForm)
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
		s.holds = holds
		if holds {
			i = jump(i, s.Then)
		} else {
			i = jump(i, s.Else)
		}
		if len(m.open) > 0 {
			i = advanceChoices(m, i)
		}
	}

	for _, a := range m.attributes {
		if a.isRead {
			clear(a.values) // the user may be in RocksDB's memory
			a.isRead = false
		}
	}

	return i != rejects
}

// beginChoice chooses the first of the elements that an Element step has read. Without any, its terms begin in text
// like the step itself, so that they treat an object or a missing value as they would alone.
func beginChoice(s *step, text string, depth int, member string) {
	c, a := s.choice, s.attribute
	c.elements, c.member = c.elements[:0], member
	if a.inArray && len(a.values) > 0 {
		// The elements without keys are all alike to the terms, so one of them is enough.
		for _, element := range a.values {
			if element[0] == '{' && attributes.HasMember(element) {
				c.elements = append(c.elements, element)
			}
		}
		if len(c.elements) < len(a.values) {
			c.elements = append(c.elements, "")
		}
		text, depth = popElement(c), len(s.path)
		c.member = ""
	}
	setText(c, text, depth)
}

// advanceChoices returns the step that really follows when a jump leads to step i. If the terms of an open choice have
// failed, that is the first of them again, with the next element.
func advanceChoices(m *Matcher, i int) int {
	for len(m.open) > 0 {
		c := m.open[len(m.open)-1]
		switch own := &m.steps[c.at]; {
		case i == c.fails && len(c.elements) > 0:
			setText(c, popElement(c), c.depth)
			return c.at + 1
		case i == c.fails:
			own.holds = c.depth < len(own.path) // without an element, its terms tell more about the failure
		case i != rejects && i < c.end:
			return i
		}

		clear(c.elements) // the user may be in RocksDB's memory
		c.text, c.member = "", ""
		m.open = m.open[:len(m.open)-1]
	}

	return i
}

func popElement(c *choice) (element string) {
	last := len(c.elements) - 1
	element, c.elements[last] = c.elements[last], ""
	c.elements = c.elements[:last]

	return element
}

// setText gives the terms of a choice another object to begin in.
func setText(c *choice, text string, depth int) {
	c.text, c.depth = text, depth
	for _, a := range c.attributes {
		clear(a.values)
		a.isRead = false
	}
}

// textFor returns attributes as a step compares them.
func textFor(s *step, text string) string {
	if s.Op == HasLooseText {
		return strings.ReplaceAll(text, "+", " ")
	}

	return text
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
