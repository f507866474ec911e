package api

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"slices"
	"strings"
	"time"

	"tandem/wire"
)

// sortableTime is the form in which a client stores a time in UTC. Attributes compare as texts, and Z follows the point
// and the digits, so only times with equally many digits are in order. Nine of them lose nothing.
const sortableTime = "2006-01-02T15:04:05.000000000Z"

// SortableTimes is the option with which a client encodes an application's attributes.
func SortableTimes() json.Options {
	return json.WithMarshalers(json.MarshalToFunc(func(e *jsontext.Encoder, t time.Time) error {
		text, err := t.UTC().MarshalText() // refuses the years beyond four digits
		if err != nil {
			return err
		}
		// A key is never sorted, and a patch must spell it as v0.8.0 did to replace or remove it.
		kind, written := e.StackIndex(e.StackDepth())
		if isKey := kind == '{' && written%2 == 0; !isKey {
			text = t.UTC().AppendFormat(nil, sortableTime)
		}

		return e.WriteToken(jsontext.String(string(text)))
	}))
}

// spellings returns the quoted texts under which Tandem may have stored a time: the sortable one, that of an import,
// and that of v0.8.0 and encoding/json, which drop trailing zeros. The first sorts before the others.
func spellings(t time.Time) []string {
	texts := []string{t.UTC().Format(`"` + sortableTime + `"`)}
	if t.Nanosecond()%int(time.Millisecond) == 0 {
		texts = append(texts, t.UTC().Format(`"`+wire.TimeFormat+`"`))
	}

	return slices.Compact(append(texts, t.UTC().Format(`"`+time.RFC3339Nano+`"`)))
}

// respellTimes rewrites a filter's comparisons of attributes so that a time equals each of its spellings. The times are
// given by their offsets. Indexes and lookups serve the result whenever they serve the original.
//
// If A is the sortable spelling of a time and B is another, then:
//
//	f=A   becomes  f=(A OR B)
//	f<=A  becomes  (f<=A OR f=(B))
//	f>A   becomes  (f>A AND NOT f=(B)), and likewise f!=A
//	f<A and f>=A stay, because B sorts after A
func respellTimes(filter string, branches []branch, times map[int]time.Time) string {
	for _, b := range slices.Backward(branches) { // so that the remaining offsets stay valid
		var values []string
		hasTime := false
		for _, w := range b.Values {
			if t, isTime := times[w.Pos.Offset]; isTime {
				values = append(values, spellings(t)...)
				hasTime = true
			} else {
				values = append(values, w.Text)
			}
		}
		if !hasTime || b.Call != "" || !strings.HasPrefix(b.Subject.Text, AttributePrefix) {
			continue
		}

		field := b.Subject.Text
		others := strings.Join(values[1:], " OR ")
		comparison := field + b.Op + values[0]
		switch {
		case b.Op == "=", b.Op == ":":
			comparison = field + b.Op + "(" + strings.Join(values, " OR ") + ")"
		case len(b.Values) > 1: // invalid, as the gateway will say
			continue
		case others == "", b.Op == "<", b.Op == ">=": // the other spellings are on the right side of the bound already
		case b.Op == "<=":
			comparison = "(" + comparison + " OR " + field + "=(" + others + "))"
		default:
			comparison = "(" + comparison + " AND NOT " + field + "=(" + others + "))"
		}

		// Replace the text from the field to the last value, or to the parenthesis that closes a list of values.
		start := b.Subject.Pos.Offset
		last := b.Values[len(b.Values)-1]
		rest := filter[last.Pos.Offset+len(last.Text):]
		if isList := strings.Contains(filter[start+len(field):b.Values[0].Pos.Offset], "("); isList {
			_, rest, _ = strings.Cut(rest, ")")
		}
		filter = filter[:start] + comparison + rest
	}

	return filter
}
