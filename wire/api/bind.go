package api

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/participle/v2/lexer"
)

// BindFilter replaces each ? that stands for a value in a filter with the next argument. For example, name=? with
// the argument Ada becomes name="Ada". Whatever an argument contains, it stays one value.
func BindFilter(filter string, args []any) (string, error) {
	tokens, err := filterParser.Lex("", strings.NewReader(filter))
	if err != nil {
		return "", err
	}

	var bound []byte
	placeholders := 0
	times := map[int]time.Time{} // the arguments that are times, by their offsets in bound
	noteTime := json.WithMarshalers(json.MarshalFunc(func(t time.Time) ([]byte, error) {
		times[len(bound)] = t
		return t.UTC().MarshalJSON()
	}))
	for _, token := range tokens {
		if token.Value != "?" {
			bound = append(bound, token.Value...)
			continue
		}
		placeholders++
		if placeholders > len(args) {
			continue // only count the rest, for the error below
		}

		value, err := json.Marshal(args[placeholders-1], noteTime)
		kind := jsontext.Value(value).Kind()
		isScalar := kind != 'n' && kind != '[' && kind != '{'
		if err != nil || !isScalar {
			return "", fmt.Errorf("argument %d: expected a text in UTF-8, a finite number, a boolean or a time", placeholders)
		}
		bound = append(bound, escapeArgument(string(value))...)
	}

	switch {
	case placeholders > 0 && slices.ContainsFunc(tokens, func(t lexer.Token) bool { return t.Value == `"` }):
		return "", errors.New("expected a closing quote") // an argument would supply it, and its text become syntax
	case placeholders != len(args):
		return "", fmt.Errorf("expected %d arguments, one for each ?, found %d", placeholders, len(args))
	case len(times) == 0:
		return string(bound), nil
	}

	branches, _ := parseBranches(string(bound)) // an invalid filter has none, and its query reports the error

	return respellTimes(string(bound), branches, times), nil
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
