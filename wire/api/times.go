package api

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"time"
)

// sortableTime is the form in which a client stores a time in UTC. Within one second, times are ordered as texts, and Z
// follows the point and the digits. So only times with equally many digits are in order. Nine of them lose nothing.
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
