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

// Limits on Parameters. They bound the work for each user, and the Link header that repeats them.
const (
	MaxText       = 256 // bytes of Text, and of each attribute's key and text
	MaxAttributes = 8
)

// Attribute is the key and the text of a HasText term.
type Attribute = struct{ Key, Text string }

// Parameters are the conditions that have a REST parameter of their own. They convert to wire.Query, which is all that
// protocol version 5 has.
type Parameters struct {
	Text       string // words of the name or the email
	Attributes []Attribute

	// Exclusive bounds in ms since 1970, or 0 for none.
	CreatedAfter, CreatedBefore, UpdatedAfter int64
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

// Compile returns the terms that require a filter and all parameters. In a parameter that exact does not name, a plus
// may be a space: most HTTP libraries encode a space so, while people type the plus of an email as it is.
func Compile(f shard.Filter, p *Parameters, exact []string) (terms []Term) {
	require := func(field string, op Op, value string) {
		terms = append(terms, Term{Field: field, Op: op, Value: value, Then: 1})
	}
	bound := func(field string, op Op, ms int64) {
		if ms != 0 {
			require(field, op, strconv.FormatInt(ms, 10))
		}
	}

	if f.Fields&shard.HasGroup != 0 {
		require("group", Equal, strconv.FormatInt(f.Group, 10))
	}
	if f.Fields&shard.HasEmail != 0 {
		require("email", Equal, Quote(f.Email))
	}
	bound("created", Greater, p.CreatedAfter)
	bound("created", Less, p.CreatedBefore)
	bound("updated", Greater, p.UpdatedAfter)

	for _, a := range p.Attributes {
		op := HasText
		if strings.Contains(a.Key+a.Text, "+") && !slices.Contains(exact, shard.AttributePrefix+a.Key) {
			op = HasLooseText
		}
		if strings.Contains(a.Key, ".") { // either a path, or a key with a dot
			nested := Path("", strings.Split(a.Key, ".")...)
			terms = append(terms, Term{Field: nested, Op: op, Value: Quote(a.Text), Then: 2, Else: 1})
		}
		require(Path("", a.Key), op, Quote(a.Text))
	}

	words := strings.FieldsFunc(string(AppendFolded(nil, p.Text)), func(r rune) bool {
		return unicode.IsSpace(r) || r == ',' || (r == '+' && !slices.Contains(exact, "q"))
	})
	if len(words) == 0 && p.Text != "" { // without a term, everyone would match
		words = []string{p.Text}
	}
	for _, word := range words {
		require("", Contains, Quote(word))
	}

	return terms
}
