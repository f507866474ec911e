package api

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"tandem/shard"
)

// Meta is what the cluster records about a user. The times are in wire.TimeFormat, and empty if they are unknown.
type Meta struct {
	ETag    string `json:"etag,omitzero"` // as in the header, with its quotes
	Created string `json:"created,omitzero"`
	Updated string `json:"updated,omitzero"`
}

// metaBytes is the usual size of a user's meta as JSON.
const metaBytes = 120

// appendMeta appends the members of a user's Meta, without braces. For example:
//
//	"etag":"\"1-42\"","created":"2026-01-31T09:30:00.000Z","updated":"2026-01-31T09:30:00.000Z"
func appendMeta(b []byte, r *shard.Record, tagSuffix string) []byte {
	b = strconv.AppendUint(append(b, `"etag":"\"`...), r.Epoch, 10)
	b = strconv.AppendUint(append(b, '-'), r.LSN, 10)
	b = append(append(b, tagSuffix...), `\""`...)

	names := [...]string{`,"created":"`, `,"updated":"`}
	for i, ms := range [...]int64{r.Created, r.Updated} {
		if ms == 0 {
			continue
		}

		// The time package is fast only for its own layouts, so replace the final Z with the milliseconds and a Z.
		b = append(b, names[i]...)
		b = time.UnixMilli(ms).UTC().AppendFormat(b, time.RFC3339)
		b = append(b[:len(b)-1], '.', '0'+byte(ms/100%10), '0'+byte(ms/10%10), '0'+byte(ms%10), 'Z', '"')
	}

	return b
}

// ErrTime means that a text is not a time that a user can have.
var ErrTime = errors.New("expected a time in RFC 3339, such as 2026-01-31T09:30:00Z, later than the start of 1970")

// TimeOf converts the Unix milliseconds of a record or of ParseTime. An unknown time, 0, becomes the zero Time.
func TimeOf(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}

	return time.UnixMilli(ms).UTC()
}

// ParseTime returns a user's time in ms since 1970, or 0 for the empty text. It drops further digits.
func ParseTime(text string) (int64, error) {
	if text == "" {
		return 0, nil
	}

	t, err := time.Parse(time.RFC3339, strings.ToUpper(text))
	if err != nil || t.UnixMilli() < 1 || t.UnixMilli() > shard.MaxTime {
		return 0, ErrTime
	}

	return t.UnixMilli(), nil
}
