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

// TimesInUTC is the option with which a client encodes an application's values. In attributes, times compare as texts,
// so they must not depend on the application's zone.
func TimesInUTC() json.Options {
	return json.WithMarshalers(json.MarshalFunc(func(t time.Time) ([]byte, error) { return t.UTC().MarshalJSON() }))
}

// BindFilter replaces each ? that stands for a value in a filter with the next argument.
func BindFilter(filter string, args []any) (string, error) {
	tokens, err := filterParser.Lex("", strings.NewReader(filter))
	if err != nil {
		return "", err
	}

	var bound []byte
	used := 0
	for _, token := range tokens {
		if token.Value != "?" {
			bound = append(bound, token.Value...)
			continue
		}
		used++
		if used > len(args) {
			continue
		}

		value, err := json.Marshal(args[used-1], TimesInUTC())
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
	}

	return string(bound), nil
}
