package fields

import (
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/cli/moment"
	"tandem/cli/userfile/members"
	"tandem/wire"
)

// The types of a column, as --type names them.
const (
	Number  = "number"
	Boolean = "boolean"
	Time    = "time"
	JSON    = "json"
	Array   = "array"

	Numbers  = "numbers" // an array of them
	Booleans = "booleans"
)

// ColumnType is a value of --type.
type ColumnType struct{ Title, Type string }

// ParseTypes parses the values of --type.
func ParseTypes(pairs []string) (types []ColumnType, err error) {
	start := "" // of a title with a comma, at which kong has split it
	for i, pair := range pairs {
		at := strings.LastIndexByte(pair, '=')
		if at < 0 && i < len(pairs)-1 {
			start += pair + ","
			continue
		}

		kind := strings.ToLower(pair[at+1:])
		if at < 1 || !slices.Contains([]string{Number, Boolean, Time, JSON, Array, Numbers, Booleans}, kind) {
			return nil, fmt.Errorf("--type %q: expected COLUMN=TYPE with the type number, boolean, time, json, array, "+
				"numbers or booleans", pair)
		}
		types = append(types, ColumnType{start + pair[:at], kind})
		start = ""
	}

	return types, nil
}

// Cast converts a value to a type. An empty one becomes null. Errors do not quote it, because it may be private.
func Cast(value jsontext.Value, kind string, rules Rules) (cast jsontext.Value, assumesUTC bool, err error) {
	inner := unwrap(value)
	text := strings.TrimSpace(members.Text(inner))

	switch {
	case text == "":
		return jsontext.Value("null"), false, nil
	case kind == Number && inner.Kind() == '0', kind == JSON && value.Kind() != '"':
		return inner, false, nil
	case kind == Number && text[0] != '0' && strings.Trim(text, "0123456789") == "":
		cast = jsontext.Value(text)
	case kind == Number && value.Kind() == '{':
		cast, err = joinNumber(splitNumber(text, Point))
	case kind == Number:
		text = strings.Replace(text, "\u2212", "-", 1)
		cast, err = joinNumber(splitNumber(text, rules.Decimal))
	case kind == Boolean:
		cast, err = parseBoolean(text)
	case kind == Time:
		return parseTime(text, IsMongoDate(value), rules)
	case kind == Array, kind == Numbers, kind == Booleans:
		cast, err = parseArray(text)
		if err == nil && kind != Array {
			cast, err = castElements(cast, kind)
		}
	case jsontext.Value(text).IsValid():
		cast = jsontext.Value(text)
	default:
		err = errors.New(`expected JSON with double quotes, such as ["a","b"]; PostgreSQL's {a,b} needs the type array`)
	}

	return cast, false, err
}

// IsMongoDate reports whether a value is a time as mongoexport writes it.
func IsMongoDate(value jsontext.Value) bool {
	return value.Kind() == '{' && members.At(value, "$date") != nil
}

// truths has the JSON for each way to write a boolean, in lower case.
var truths = map[string]string{
	"true": "true", "t": "true", "yes": "true", "y": "true", "1": "true", "1.0": "true",
	"false": "false", "f": "false", "no": "false", "n": "false", "0": "false", "0.0": "false",
}

func parseBoolean(text string) (jsontext.Value, error) {
	if truth, found := truths[strings.ToLower(text)]; found {
		return jsontext.Value(truth), nil
	}
	return nil, errors.New("expected true, false, yes, no, 1 or 0")
}

// joinNumber returns the result of splitNumber as JSON, with all its digits.
func joinNumber(readings [][]string) (jsontext.Value, error) {
	number := ""
	for _, parts := range readings {
		other := number
		whole := cmp.Or(strings.TrimLeft(parts[2], "0"), "0")
		number = strings.TrimPrefix(parts[1], "+") + whole + strings.TrimSuffix("."+parts[3], ".") +
			strings.TrimSuffix("e"+parts[4], "e")
		if other != "" && other != number {
			return nil, fmt.Errorf("the number %w", errAmbiguous)
		}
	}
	if number == "" {
		return nil, errors.New("expected a number")
	}

	return jsontext.Value(number), nil
}

// parseTime returns a time in UTC, so that texts are in the order of their times. A day without a clock, such as a
// birthday, stays that day.
func parseTime(text string, isMongoDate bool, rules Rules) (cast jsontext.Value, assumesUTC bool, err error) {
	if ms, err := strconv.ParseInt(text, 10, 64); isMongoDate && err == nil {
		text = time.UnixMilli(ms).UTC().Format(time.RFC3339Nano)
	}
	at, err := moment.ParseWritten(text, cmp.Or(rules.Zone, time.UTC), rules.DateOrder)
	if err != nil {
		return nil, false, err
	}
	if at.Local && !strings.Contains(text, ":") {
		return members.Quote(at.Time.Format(time.DateOnly)), false, nil
	}

	return members.Quote(at.Time.UTC().Format(wire.TimeFormat)), at.Local && rules.Zone == nil, nil
}
