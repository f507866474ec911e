package api

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/alecthomas/participle/v2"
	"github.com/alecthomas/participle/v2/lexer"

	"tandem/shard/search"
)

// The grammar of a filter is that of AIP-160, in which AND may be left out.
type (
	conjunction struct {
		All []*disjunction `parser:"@@ ('AND'? @@)*"`
	}
	disjunction struct {
		Any []*operand `parser:"@@ ('OR' @@)*"`
	}
	// An operand has a Group, or a Subject, or a Call. A Subject without an Op is a word to search for.
	operand struct {
		Pos     lexer.Position
		Not     bool         `parser:"@'NOT'?"`
		Minus   bool         `parser:"( ('(' | @'-(')"`
		Group   *conjunction `parser:"  @@ ')'"`
		Subject *word        `parser:"| @@"`
		Op      string       `parser:"  (@Operator"`
		Values  []*word      `parser:"   (@@ | '(' @@ ('OR' @@)* ')'))?"`
		Call    string       `parser:"| @Call"`    // a function and its field, up to the comma
		Affix   *word        `parser:"  @@ ')' )"` // the function's second argument

		measure search.Op // of the Subject, if it was written size(FIELD) or type(FIELD); normalize sets it
	}
	word struct {
		Pos  lexer.Position
		Text string `parser:"(?! 'AND' | 'OR' | 'NOT') @Word"`

		literal string // Text without its quotes and escapes; unquote sets it
	}
)

const (
	quotedPattern = `"(?:\\.|[^"\\])*"`
	timePattern   = `\d{4}-\d\d-\d\d[Tt]\d\d:[\w:.+-]*`
	fieldPattern  = `\w+(?:\.` + keyPattern + `)*`
)

var (
	filterLexer = lexer.MustSimple([]lexer.SimpleRule{
		{Name: "Space", Pattern: `[\s\p{Z}]+`},
		{Name: "Parenthesis", Pattern: `-?\(|\)`},
		{Name: "Operator", Pattern: anyOf(signs)},
		{Name: "Call", Pattern: `-?` + anyOf(functions) + `\s*\(\s*` + fieldPattern + `\s*,`},
		{Name: "Word", Pattern: `-?` + anyOf(measures) + `\(\s*` + fieldPattern + `\s*\)|` +
			timePattern + `|'[^'\\]*'|(?:` + quotedPattern + `|[^\s\p{Z}()<>=!:"])+`},
		{Name: "Other", Pattern: `.`},
	})

	// Without backtracking, an error is at the first token that cannot continue the filter.
	filterParser = participle.MustBuild[conjunction](participle.Lexer(filterLexer), participle.Elide("Space"),
		participle.UseLookahead(0))

	endsInConnective = regexp.MustCompile(`(^|\(|\b(AND|OR|NOT))$`)
	endsInCall       = regexp.MustCompile(`([a-z]\(|(_with|` + anyOf(functions) + `)\s*\([^()]*)$`) // or a misspelt one
	endsInMeasure    = regexp.MustCompile(`[A-Za-z] ?\([^()<>=:]*\)$`)                              // a misspelt one
	endsInList       = regexp.MustCompile(`[=:]\s*\([^()]+$`)
)

// filterError says at which byte of a filter something else was expected. It never quotes a value, which may be
// personal data.
type filterError struct {
	offset   int
	expected string
}

func (e filterError) Error() string { return "expected " + e.expected }

func expectedAt(offset int, expected string) error { return filterError{offset, expected} }

// rejectFilter sets the position of an error in a query's filter, and returns the entry for it.
func rejectFilter(q *ListQuery, text string, err error) FieldError {
	cause, _ := errors.AsType[filterError](err) // compiling a filter has no other errors
	q.Position = utf8.RuneCountInString(text[:cause.offset]) + 1

	return FieldError{"filter", fmt.Sprintf("at character %d: %v", q.Position, err)}
}

// explainSyntax turns an error of filterParser into a filterError. The parser knows only where it stopped, so the cause
// is guessed from the text on both sides, with the most specific guess first.
func explainSyntax(text string, err error) error {
	offset := 0
	if positioned, ok := errors.AsType[participle.Error](err); ok {
		offset = positioned.Position().Offset
	}
	before := strings.TrimSpace(text[:offset])
	rest := text[offset:]
	followsSign := strings.TrimRight(before, "<>=:") != before
	quotesLeft := strings.Count(rest, `"`) - strings.Count(rest, `\"`)

	switch {
	case strings.HasPrefix(rest, `"`) && quotesLeft == 1:
		return expectedAt(offset, "a closing quote for this one")
	case followsSign && strings.IndexAny(rest, "<>=") == 0:
		return expectedAt(offset, "a value; write = for equal, != for not equal, and <= or >= for a bound")
	case followsSign:
		return expectedAt(offset, "a value")
	case strings.HasPrefix(rest, ":") && strings.Contains(before, `{"`):
		return expectedAt(offset, "a condition for each key of an object, as in attributes.a.x=1 AND attributes.a.y=2")
	case strings.HasPrefix(rest, ":") && strings.ContainsAny(before, "<>=:"):
		return expectedAt(offset, "double quotes around a value with a colon")
	case endsInCall.MatchString(before), endsInMeasure.MatchString(before) && strings.IndexAny(rest, "<>=!") == 0:
		return expectedAt(offset, expectedFunction)
	case endsInConnective.MatchString(before):
		return expectedAt(offset, "a condition or a value")
	case endsInList.MatchString(before) && rest != "":
		return expectedAt(offset, expectedList)
	case strings.Count(before, "(") > strings.Count(before, ")"):
		return expectedAt(offset, "a closing parenthesis")
	}

	return expectedAt(offset, "AND, OR or another condition")
}
