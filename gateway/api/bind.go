package api

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/participle/v2/lexer"
	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// BindFilter replaces each ? that stands for a value in a filter with the next argument.
func BindFilter(filter string, args []any) (string, error) {
	tokens, err := filterParser.Lex("", strings.NewReader(filter))
	if err != nil {
		return "", err
	}

	var bound []byte
	used := 0
	times := map[int]time.Time{} // by their offsets in bound
	noteTime := json.WithMarshalers(json.MarshalFunc(func(t time.Time) ([]byte, error) {
		times[len(bound)] = t
		return t.UTC().MarshalJSON()
	}))
	for _, token := range tokens {
		if token.Value != "?" {
			bound = append(bound, token.Value...)
			continue
		}
		used++
		if used > len(args) {
			continue
		}

		value, err := json.Marshal(args[used-1], noteTime)
		if kind := jsontext.Value(value).Kind(); err != nil || kind == 'n' || kind == '[' || kind == '{' {
			return "", fmt.Errorf("argument %d: expected a text in UTF-8, a finite number, a boolean or a time", used)
		}

		// An escaped apostrophe cannot close one that the filter has left open. The other escapes prevent warnings.
		text := strings.ReplaceAll(string(value), "'", `\u0027`)
		if strings.ContainsAny(text, "*%") {
			text = strings.ReplaceAll(text, "*", `\u002a`)
			text = strings.ReplaceAll(text, "%", `\u0025`)
		}
		if onlyDate.MatchString(text) || otherTime.MatchString(text) {
			text = fmt.Sprintf(`"\u%04x%s`, text[1], text[2:])
		}
		bound = append(bound, text...)
	}

	switch {
	case used > 0 && slices.ContainsFunc(tokens, func(t lexer.Token) bool { return t.Value == `"` }):
		return "", errors.New("expected a closing quote") // an argument would supply it, and its text become syntax
	case used != len(args):
		return "", fmt.Errorf("expected %d arguments, one for each ?, found %d", used, len(args))
	case len(times) == 0:
		return string(bound), nil
	}

	branches, _ := parseBranches(string(bound)) // an invalid filter has none, and its query reports the error

	return respellTimes(string(bound), branches, times), nil
}
