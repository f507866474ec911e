package api

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/participle/v2/lexer"
)

// placeholderInWord matches what BindFilter must tell apart in a word with a path: a quoted key, the ? of a key, and
// that of a value which follows the comma of a call without a space.
var placeholderInWord = regexp.MustCompile(quotedPattern + `|[.,]\?`)

// startsWithPath matches the tokens that have a path: by itself, in a call or in a measure.
var startsWithPath = regexp.MustCompile(`^-?(\w+\s*\(\s*)?attributes\.`)

// BindFilter replaces each ? that stands for a value or a key in a filter with the next argument. For example,
// attributes.orgs.?=? with the arguments a.b and admin becomes attributes.orgs."a.b"="admin". Whatever an argument
// contains, it stays one value or one key.
func BindFilter(filter string, args []any) (string, error) {
	tokens, err := filterParser.Lex("", strings.NewReader(filter))
	if err != nil {
		return "", err
	}

	var placeholders []int // their offsets
	for _, token := range tokens {
		if token.Value == "?" {
			placeholders = append(placeholders, token.Pos.Offset)
		} else if startsWithPath.MatchString(token.Value) {
			for _, at := range placeholderInWord.FindAllStringIndex(token.Value, -1) {
				if token.Value[at[0]] != '"' {
					placeholders = append(placeholders, token.Pos.Offset+at[0]+1)
				}
			}
		}
	}

	switch {
	case placeholders != nil && slices.ContainsFunc(tokens, func(t lexer.Token) bool { return t.Value == `"` }):
		return "", errors.New("expected a closing quote") // an argument would supply it, and its text become syntax
	case len(placeholders) != len(args):
		return "", fmt.Errorf("expected %d arguments, one for each ?, found %d", len(placeholders), len(args))
	}

	for i, at := range slices.Backward(placeholders) { // so that the remaining offsets stay valid
		value, err := json.Marshal(args[i], SortableTimes())
		kind := jsontext.Value(value).Kind()
		isScalar := kind != 'n' && kind != '[' && kind != '{'
		if err != nil || !isScalar {
			return "", fmt.Errorf("argument %d: expected a text in UTF-8, a finite number, a boolean or a time", i+1)
		}

		text := escapeArgument(string(value))
		if isKey := strings.HasSuffix(filter[:at], "."); isKey && kind != '"' {
			text = `"` + text + `"`
		}
		filter = filter[:at] + text + filter[at+1:]
	}

	return filter, nil
}

// escapeArgument adds escapes to a JSON value, which do not change its meaning. An escaped apostrophe cannot close one
// that the filter has left open. The other escapes prevent the warnings about wildcards and times.
func escapeArgument(text string) string {
	text = strings.ReplaceAll(text, "'", `\u0027`)
	text = strings.ReplaceAll(text, "*", `\u002a`)
	text = strings.ReplaceAll(text, "%", `\u0025`)
	if onlyDate.MatchString(text) || otherTime.MatchString(text) {
		first, rest := text[1], text[2:] // after the opening quote
		text = fmt.Sprintf(`"\u%04x%s`, first, rest)
	}

	return text
}
