package fields

import (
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

	// pgtype trusts its input, and would also find elements in {"a":1}, in {a,,b} or in a sentence in braces.
	blanks := slices.Repeat([]string{"_"}, len(array.Elements))
	if arrayElement.ReplaceAllString(text, "_") != nest(blanks, array.Dims, "{", "}") {
		return nil, errNoArray
	}

	elements := make([]string, len(array.Elements))
	for i, element := range array.Elements {
		elements[i] = "null"
		if element.Valid {
			elements[i] = string(members.Quote(element.String))
		}
	}

	return jsontext.Value(nest(elements, array.Dims, "[", "]")), nil
}

// nest writes the elements of an array with commas, and with a pair of brackets for each row of each dimension.
func nest(elements []string, dimensions []pgtype.ArrayDimension, left, right string) string {
	for i := len(dimensions) - 1; i > 0; i-- {
		var rows []string
		for row := range slices.Chunk(elements, int(dimensions[i].Length)) {
			rows = append(rows, left+strings.Join(row, ",")+right)
		}
		elements = rows
	}

	return left + strings.Join(elements, ",") + right
}
