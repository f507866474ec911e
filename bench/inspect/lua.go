package inspect

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"tandem/wire"
)

// dissectorTemplate is the Lua source of the Wireshark dissector, with placeholders for the frame layouts.
//
//go:embed dissector.lua
var dissectorTemplate string

// jsonKey matches the key of a member of a JSON object.
var jsonKey = regexp.MustCompile(`"(\w+)":`)

type luaCommand struct{}

// Run prints the dissector.
func (c luaCommand) Run() error {
	_, err := fmt.Print(Dissector(wire.NewCodec()))
	return err
}

// Dissector returns a Lua dissector for Wireshark and tshark, for the codec's protocol version.
func Dissector(codec wire.Codec) string {
	table := codec.Layouts()
	requests := map[string]bool{}
	responses := map[string]bool{}
	for kind, row := range table {
		key, isRequest, isResponse := exchangeOf(&wire.Message{Kind: wire.Kind(kind)}, "", "")
		if key.kind == byRequestID {
			requests[row.Name] = isRequest
			responses[row.Name] = isResponse
		}
	}

	return strings.NewReplacer(
		"--TABLE--", luaLiteral(table),
		"--REQUESTS--", luaLiteral(requests),
		"--RESPONSES--", luaLiteral(responses),
	).Replace(dissectorTemplate)
}

// luaLiteral converts a value to a Lua table by rewriting its JSON. That is safe because the value contains only
// identifiers, numbers and booleans.
func luaLiteral(value any) string {
	data, _ := json.Marshal(value)
	text := jsonKey.ReplaceAllString(string(data), "$1=")
	return strings.NewReplacer("[", "{", "]", "}", "null", "nil").Replace(text)
}
