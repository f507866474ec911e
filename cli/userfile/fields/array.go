package fields

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"tandem/cli/userfile/members"
)

// maxDimensions is PostgreSQL's limit for an array.
const maxDimensions = 6

var (
	arrayBounds  = regexp.MustCompile(`^(\[-?\d+:-?\d+\])+=`) // of an array that does not start at index 1
	arrayElement = regexp.MustCompile(`(?s)"([^"\\]|\\.)*"|[^{},"\\\s\v]+`)
	jsonElement  = regexp.MustCompile(`"([^"\\]|\\.)*"|null`)
	toBraces     = strings.NewReplacer("[", "{", "]", "}")

	errNoArray = errors.New(`expected an array as in JSON or as PostgreSQL writes it, such as ["a","b c"] or {a,"b c"}`)
)

// parseArray converts an array of JSON or PostgreSQL. The latter's elements become strings, because {1,2} does not say
// whether they are numbers.
func parseArray(text string) (jsontext.Value, error) {
	if value := jsontext.Value(text); value.Kind() == '[' && value.IsValid() {
		return value, nil
	}

	text = arrayBounds.ReplaceAllString(text, "")
	if !strings.HasPrefix(text, "{") {
		return nil, errNoArray
	}
	var array pgtype.Array[pgtype.Text]
	err := pgtype.NewMap().Scan(pgtype.TextArrayOID, pgtype.TextFormatCode, []byte(text), &array)
	if err != nil || len(array.Dims) > maxDimensions {
		return nil, errNoArray
	}

	elements := make([]string, len(array.Elements))
	for i, element := range array.Elements {
		elements[i] = "null"
		if element.Valid {
			elements[i] = string(members.Quote(element.String))
		}
	}
	for i := len(array.Dims) - 1; i > 0; i-- {
		var rows []string
		for row := range slices.Chunk(elements, int(array.Dims[i].Length)) {
			rows = append(rows, "["+strings.Join(row, ",")+"]")
		}
		elements = rows
	}
	converted := "[" + strings.Join(elements, ",") + "]"

	// pgtype trusts its input, and would also find elements in {"a":1}, in {a,,b} or in a sentence in braces. So the
	// result must have the shape of the text.
	shape := toBraces.Replace(jsonElement.ReplaceAllString(converted, "_"))
	if arrayElement.ReplaceAllString(text, "_") != shape {
		return nil, errNoArray
	}

	return jsontext.Value(converted), nil
}

// castElements converts the elements of a valid array, at any depth, to Numbers or Booleans.
func castElements(array jsontext.Value, kind string) (jsontext.Value, error) {
	var cast bytes.Buffer
	in, out := jsontext.NewDecoder(bytes.NewReader(array)), jsontext.NewEncoder(&cast)

	for token, end := in.ReadToken(); end == nil; token, end = in.ReadToken() {
		if k := token.Kind(); k == '[' || k == ']' || k == 'n' {
			_ = out.WriteToken(token)
			continue
		}

		element := jsontext.Value(token.String())
		if kind == Booleans {
			element = jsontext.Value(truths[strings.ToLower(token.String())])
		}
		if (kind == Numbers && element.Kind() != '0') || out.WriteValue(element) != nil {
			return nil, errors.New("expected an array of " + kind)
		}
	}

	return bytes.TrimSpace(cast.Bytes()), nil
}
