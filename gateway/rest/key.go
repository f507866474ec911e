package rest

import (
	"crypto/sha256"
	"net/http"
	"strings"

	"github.com/google/uuid"

	"tandem/gateway/api"
	"tandem/wire"
)

// maxKey is the greatest length of an Idempotency-Key.
const maxKey = 255

// chooseRequest returns the request id of a write of a user, and the user's id. With an Idempotency-Key both are made
// of it, but for an id that the client has named: so they are the same when it comes again, at any gateway, and the
// nodes, which do each request id once, do the rest (rule R18). Without one both are new.
func chooseRequest(c *call, named string) (request wire.RequestID, id string, refused *response) {
	lines := c.http.Header["Idempotency-Key"]
	if lines == nil && named == "" {
		return c.request, uuid.NewString(), nil
	}
	if lines == nil {
		return c.request, named, nil
	}
	key := strings.TrimSpace(lines[0])
	if len(key) > 1 && key[0] == '"' && key[len(key)-1] == '"' {
		key = key[1 : len(key)-1]
	}
	odd := strings.ContainsFunc(key, func(c rune) bool { return c <= ' ' || c > '~' })
	if len(lines) > 1 || key == "" || len(key) > maxKey || odd {
		a := problem(http.StatusBadRequest, "Idempotency-Key: expected one text of 1 to 255 visible ASCII characters", nil)
		return c.request, named, &a
	}
	if id = named; id == "" {
		id = uuid.NewHash(sha256.New(), api.IDNamespace, []byte(key), 8).String()
	}
	sum := sha256.Sum256([]byte(id + "\x00" + key)) // no id has a NUL
	copy(request[:], sum[:])
	return request, id, nil
}

// refuseKey refuses a batch that has an Idempotency-Key; nil if it has none. The key could not be honoured: nodes
// forget a line that they have refused, so it might be done when it comes again, after lines that followed it.
func refuseKey(header http.Header) *response {
	if header["Idempotency-Key"] == nil {
		return nil
	}
	a := problem(http.StatusBadRequest, "Idempotency-Key: expected none on a batch, and no line was done; "+
		"to send lines again safely, give each create an id and each update and delete an if_match", nil)
	return &a
}
