package search

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"tandem/shard"
)

// Limits on a SimpleQuery. They bound the work for each user, and the Link header that repeats them.
const (
	MaxText       = 256 // bytes of Text, and of each attribute's key and text
	MaxAttributes = 8
)

// Attribute is the key and the text of a HasText term.
type Attribute = struct{ Key, Text string }

// SimpleQuery holds the search parameters of a list.
type SimpleQuery struct {
	Text       string // words of the name or the email
	Attributes []Attribute

	// Exclusive bounds in ms since 1970, or 0 for none.
	CreatedAfter, CreatedBefore, UpdatedAfter int64
}

// SetBound adds a bound on a time to q, and reports whether q has a place for it. If not, the caller needs Bound.
func SetBound(q *SimpleQuery, field string, op Op, ms int64) (ok bool) {
	switch {
	case field == "created" && op == Greater:
		q.CreatedAfter = ms
	case field == "created" && op == Less:
		q.CreatedBefore = ms
	case field == "updated" && op == Greater:
		q.UpdatedAfter = ms
	default:
		return false
	}

	return true
}

// Bound returns the condition that a time compares by op with ms since 1970.
func Bound(field string, op Op, ms int64) *Clause {
	return condition(field, op, strconv.FormatInt(ms, 10))
}

func condition(field string, op Op, value string) *Clause {
	return &Clause{Terms: []Term{{Field: field, Op: op, Value: value}}}
}

// CheckText returns why a text cannot be part of a query, or "". The reason does not quote the text.
func CheckText(text string) string {
	switch {
	case len(text) > MaxText:
		return fmt.Sprintf("expected at most %d bytes, found %d", MaxText, len(text))
	case !utf8.ValidString(text):
		return "expected UTF-8"
	}

	return ""
}

// Conditions returns those of both f and q. In a parameter that exact does not name, a plus may be a space: most HTTP
// libraries encode a space so, while people type the plus of an email as it is.
func Conditions(f shard.Filter, q *SimpleQuery, exact []string) (all []*Clause) {
	if f.Fields&shard.HasGroup != 0 {
		all = append(all, condition("group", Equal, strconv.FormatInt(f.Group, 10)))
	}
	if f.Fields&shard.HasEmail != 0 {
		all = append(all, condition("email", Equal, Quote(f.Email)))
	}

	if q.CreatedAfter != 0 {
		all = append(all, Bound("created", Greater, q.CreatedAfter))
	}
	if q.CreatedBefore != 0 {
		all = append(all, Bound("created", Less, q.CreatedBefore))
	}
	if q.UpdatedAfter != 0 {
		all = append(all, Bound("updated", Greater, q.UpdatedAfter))
	}

	for _, a := range q.Attributes {
		op := HasText
		if strings.Contains(a.Key+a.Text, "+") && !slices.Contains(exact, shard.AttributePrefix+a.Key) {
			op = HasLooseText
		}
		c := condition(Path("", strings.Split(a.Key, ".")...), op, Quote(a.Text))
		if strings.Contains(a.Key, ".") { // either a path, or a key with a dot
			c.Terms = append(c.Terms, Term{Field: Path("", a.Key), Op: op, Value: Quote(a.Text)})
		}
		all = append(all, c)
	}

	plusSeparates := !slices.Contains(exact, "q")
	words := strings.FieldsFunc(string(AppendFolded(nil, q.Text)), func(r rune) bool {
		return unicode.IsSpace(r) || r == ',' || (r == '+' && plusSeparates)
	})
	if len(words) == 0 && q.Text != "" { // without a term, everyone would match
		words = []string{q.Text}
	}
	for _, word := range words {
		all = append(all, condition("", Contains, Quote(word)))
	}

	return all
}
