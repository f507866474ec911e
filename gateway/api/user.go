package api

import (
	"strconv"

	"github.com/go-json-experiment/json/jsontext"

	"tandem/wire"
)

// User is the JSON form of a user, for clients. The gateway uses DecodeUser and AppendUser instead.
type User struct {
	ID    string `json:"id"`
	Name  string `json:"name"`
	Email string `json:"email"`
	Group int64  `json:"group"`
}

// AppendUser appends a user as JSON. Stored text is always valid UTF-8; any invalid byte would be replaced.
func AppendUser(b []byte, r *wire.Record) []byte {
	b = append(b, `{"id":`...)
	b, _ = jsontext.AppendQuote(b, r.ID)
	b = append(b, `,"name":`...)
	b, _ = jsontext.AppendQuote(b, r.Name)
	b = append(b, `,"email":`...)
	b, _ = jsontext.AppendQuote(b, r.Email)
	b = append(b, `,"group":`...)
	b = strconv.AppendInt(b, r.Group, 10)
	return append(b, '}')
}

// EncodePage returns users as a JSON array, and the id of the last one, which is "" for an empty page.
func EncodePage(users []wire.Record) (body []byte, lastID string) {
	const overhead = 80 // estimated bytes per user for field names, punctuation and the group
	size := 0
	for i := range users {
		size += len(users[i].ID) + len(users[i].Name) + len(users[i].Email) + overhead
	}

	body = append(make([]byte, 0, size), '[')
	for i := range users {
		if i > 0 {
			body = append(body, ',')
		}
		body = AppendUser(body, &users[i])
		lastID = users[i].ID
	}

	return append(body, "]\n"...), lastID
}
