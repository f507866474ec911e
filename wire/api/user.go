package api

import (
	"bytes"
	"encoding/json/jsontext"
	"strconv"

	"github.com/google/uuid"

	"tandem/shard"
	"tandem/shard/attributes"
)

// User is the JSON form of a user, for clients. The gateway uses DecodeUser and AppendUser instead.
type User struct {
	ID    string `json:"id"`
	Name  string `json:"name"`
	Email string `json:"email"`
	Group int64  `json:"group"`

	Attributes jsontext.Value `json:"attributes,omitzero"` // an object; nil if the user has none
	Meta       Meta           `json:"meta,omitzero"`       // only in responses to ?include=meta
}

// SameUser reports whether two users have the same id, name, email, group and attributes. It compares the attributes
// as text.
func SameUser(a, b *User) bool {
	return a.ID == b.ID && a.Name == b.Name && a.Email == b.Email && a.Group == b.Group &&
		bytes.Equal(a.Attributes, b.Attributes)
}

// RecordOf converts a user for AppendUser. It leaves out the meta.
func RecordOf(u *User) *shard.Record {
	return &shard.Record{ID: u.ID, Name: u.Name, Email: u.Email, Group: u.Group, Attributes: string(u.Attributes)}
}

// AppendUser appends a user as JSON.
func AppendUser(b []byte, r *shard.Record, include Include) []byte {
	start := len(b)
	b = attributes.AppendSelected(appendFields(b, r, include.Omit), attributesName, r.Attributes, include.Paths,
		include.Hidden)
	if include.Meta {
		b = append(appendMeta(append(b, `,"meta":{`...), r, include.TagSuffix), '}')
	}
	return closeObject(b, start)
}

const attributesName = `,"attributes":`

// closeObject makes an object of the members in b[start:], each of which has a comma before it.
func closeObject(b []byte, start int) []byte {
	if len(b) == start {
		return append(b, "{}"...)
	}
	b[start] = '{'
	return append(b, '}')
}

// appendFields appends those of a user's four fields that are not omitted, for closeObject. Stored text is always valid
// UTF-8; any invalid byte would be replaced.
func appendFields(b []byte, r *shard.Record, omit uint8) []byte {
	if omit&HasID == 0 {
		b, _ = jsontext.AppendQuote(append(b, `,"id":`...), r.ID)
	}
	if omit&shard.HasName == 0 {
		b, _ = jsontext.AppendQuote(append(b, `,"name":`...), r.Name)
	}
	if omit&shard.HasEmail == 0 {
		b, _ = jsontext.AppendQuote(append(b, `,"email":`...), r.Email)
	}
	if omit&shard.HasGroup == 0 {
		b = strconv.AppendInt(append(b, `,"group":`...), r.Group, 10)
	}
	return b
}

// EncodePage returns users as a JSON array, and the id of the last one, which is "" for an empty page.
func EncodePage(users []shard.Record, include Include) (body []byte, lastID string) {
	overhead := 80 // estimated bytes per user for field names, punctuation and the group
	if include.Meta {
		overhead += metaBytes
	}

	size := 0
	for i := range users {
		size += len(users[i].ID) + shard.RecordText(&users[i]) + overhead
	}

	body = append(make([]byte, 0, size), '[')
	for i := range users {
		if i > 0 {
			body = append(body, ',')
		}
		body = AppendUser(body, &users[i], include)
		lastID = users[i].ID
	}

	return append(body, "]\n"...), lastID
}

const (
	// MaxBodyBytes limits the body of a single write. JSON may escape each byte of a user's text as six bytes
	// (\u0000). Even the largest valid user, escaped that way, leaves about a quarter of the limit for field names, the
	// group and white space.
	MaxBodyBytes = 128 << 10

	// SmallBodyBytes is the size above which a body counts towards the limit on concurrent large bodies.
	SmallBodyBytes = 16 << 10

	// MaxBatchBytes limits the body of a batch.
	MaxBatchBytes = 4 << 20

	// MaxIDs limits how many users one request may select with ?id=.
	MaxIDs = 100
)

// NDJSON is the media type of batch requests and responses: one JSON value per line.
const NDJSON = "application/x-ndjson"

// IDNamespace is the UUID namespace of the user ids that are derived from idempotency keys (RFC 9562, section 5.8).
var IDNamespace = uuid.MustParse("6f1c2a57-8d9b-4d4e-9f0a-3b7e52c41d86")
