package api

import (
	"errors"
	"regexp"
	"strings"

	"github.com/alecthomas/participle/v2"
	"github.com/alecthomas/participle/v2/lexer"
)

// The grammar of a filter is that of AIP-160 without functions. So OR binds tighter than AND, which may be left out.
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
		Values  []*word      `parser:"   (@@ | '(' @@ ('OR' @@)* ')'))? )"`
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
		{Name: "Operator", Pattern: `[<>!]=|[<>=:]`},
		{Name: "Word", Pattern: timePattern + `|'[^'\\]*'|(?:` + quotedPattern + `|[^\s\p{Z}()<>=!:"])+`},
		{Name: "Other", Pattern: `.`},
	})

	// Without backtracking, an error is at the first token that cannot continue the filter.
	filterParser = participle.MustBuild[conjunction](participle.Lexer(filterLexer), participle.Elide("Space"),
		participle.UseLookahead(0))

	endsInConnective = regexp.MustCompile(`(^|\(|\b(AND|OR|NOT))$`)
)

// fault says at which byte of a filter something else was expected. It never quotes the filter, which may have personal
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
	case strings.TrimRight(before, "<>=:") != before:
		f.expected = "a value"
	case endsInConnective.MatchString(before):
		f.expected = "a condition or a value"
	case strings.Count(before, "(") > strings.Count(before, ")"):
		f.expected = "a closing parenthesis"
	}

	return f
}
