package api

import (
	"errors"
	"regexp"
	"strings"

	"github.com/alecthomas/participle/v2"
	"github.com/alecthomas/participle/v2/lexer"
)

// The grammar of a filter is that of AIP-160. So OR binds tighter than AND, which may be left out.
type (
	conjunction struct {
		All []*disjunction `parser:"@@ ('AND'? @@)*"`
	}
	disjunction struct {
		Any []*operand `parser:"@@ ('OR' @@)*"`
	}
	operand struct {
		Pos     lexer.Position
		Not     bool         `parser:"@'NOT'?"`
		Minus   bool         `parser:"( ('(' | @'-(')"`
		Group   *conjunction `parser:"  @@ ')'"`
		Subject *word        `parser:"| @@"`
		Op      string       `parser:"  (@Operator"`
		Values  []*word      `parser:"   (@@ | '(' @@ ('OR' @@)* ')'))?"`
		Call    string       `parser:"| @Call"` // a function and its field, up to the comma
		Affix   *word        `parser:"  @@ ')' )"`
	}
	word struct {
		Pos  lexer.Position
		Text string `parser:"(?! 'AND' | 'OR' | 'NOT') @Word"`

		literal string // see unquote
	}
)

const (
	quotedPattern = `"(?:\\.|[^"\\])*"`
	timePattern   = `\d{4}-\d\d-\d\d[Tt]\d\d:[\w:.+-]*`
)

var (
	filterLexer = lexer.MustSimple([]lexer.SimpleRule{
		{Name: "Space", Pattern: `[\s\p{Z}]+`},
		{Name: "Parenthesis", Pattern: `-?\(|\)`},
		{Name: "Operator", Pattern: anyOf(signs)},
		{Name: "Call", Pattern: `-?` + anyOf(functions) + `\s*\(\s*\w+(?:\.` + keyPattern + `)*\s*,`},
		{Name: "Word", Pattern: timePattern + `|'[^'\\]*'|(?:` + quotedPattern + `|[^\s\p{Z}()<>=!:"])+`},
		{Name: "Other", Pattern: `.`},
	})

	// Without backtracking, an error is at the first token that cannot continue the filter.
	filterParser = participle.MustBuild[conjunction](participle.Lexer(filterLexer), participle.Elide("Space"),
		participle.UseLookahead(0))

	endsInConnective = regexp.MustCompile(`(^|\(|\b(AND|OR|NOT))$`)
	endsInCall       = regexp.MustCompile(`([a-z]\(|(_with|` + anyOf(functions) + `)\s*\([^()]*)$`) // or a misspelt one
	endsInList       = regexp.MustCompile(`[=:]\s*\([^()]+$`)
)

// fault says at which byte of a filter something else was expected. It never quotes a value, which may be personal
// data.
type fault struct {
	offset   int
	expected string
}

// syntaxFault explains an error of filterParser.
func syntaxFault(text string, err error) *fault {
	f := &fault{expected: "AND, OR or another condition"}
	if positioned, ok := errors.AsType[participle.Error](err); ok {
		f.offset = positioned.Position().Offset
	}

	switch before, rest := strings.TrimSpace(text[:f.offset]), text[f.offset:]; {
	case strings.HasPrefix(rest, `"`) && strings.Count(rest, `"`)-strings.Count(rest, `\"`) == 1:
		f.expected = "a closing quote for this one"
	case strings.TrimRight(before, "<>=:") != before && strings.IndexAny(rest, "<>=") == 0:
		f.expected = "a value; write = for equal, != for not equal, and <= or >= for a bound"
	case strings.TrimRight(before, "<>=:") != before:
		f.expected = "a value"
	case strings.HasPrefix(rest, ":") && strings.ContainsAny(before, "<>=:"):
		f.expected = "double quotes around a value with a colon"
	case endsInCall.MatchString(before):
		f.expected = expectedFunction
	case endsInConnective.MatchString(before):
		f.expected = "a condition or a value"
	case endsInList.MatchString(before) && rest != "":
		f.expected = expectedList
	case strings.Count(before, "(") > strings.Count(before, ")"):
		f.expected = "a closing parenthesis"
	}

	return f
}
