package rest

import (
	"crypto/sha256"
	"net/http"
	"slices"
	"strings"

	"github.com/google/uuid"

	"tandem/shard"
	"tandem/wire/api"
)

// The gateway keeps no state for an Idempotency-Key. It derives the request id from the key, so a retry has the same id
// at any gateway, and the nodes apply each request id only once (rule R18).

const maxKeyBytes = 255

// parseIdempotencyKey returns the Idempotency-Key without its optional quotes, or "" if the header is absent. If the
// request is authenticated, the caller is appended, so that the keys of different callers never collide.
func parseIdempotencyKey(r *http.Request) (string, *response) {
	values := r.Header["Idempotency-Key"]
	if values == nil {
		return "", nil
	}

	key := strings.TrimSpace(values[0])
	if len(key) > 1 && key[0] == '"' && key[len(key)-1] == '"' {
		key = key[1 : len(key)-1]
	}

	if len(values) > 1 || !isVisibleASCII(key, maxKeyBytes) {
		const detail = "Idempotency-Key: expected a single value of 1 to 255 visible ASCII characters"
		return "", newProblem(api.CodeInvalidParameter, detail)
	}

	if token, ok := tokenOf(r); ok {
		key += "\x00" + token.Caller // unambiguous, because no key contains a NUL
	}
	return key, nil
}

// newUserID returns the id for a user created without one. It is random unless there is an idempotency key.
func newUserID(key string) string {
	if key == "" {
		return uuid.NewString()
	}

	const customVersion = 8 // RFC 9562, section 5.8
	return uuid.NewHash(sha256.New(), api.IDNamespace, []byte(key), customVersion).String()
}

// idempotentRequestID returns the request id of a write with an idempotency key. The same key gives different request
// ids for different users.
func idempotentRequestID(userID, key string) (id shard.RequestID) {
	sum := sha256.Sum256([]byte(userID + "\x00" + key)) // unambiguous, because no user id contains a NUL
	copy(id[:], sum[:])
	return id
}

// repeatProblem rejects an increment that looks safe to repeat, but would count twice. Any proxy may repeat a PUT (RFC
// 9110, section 9.2.2), and a key without a stamp protects only the repeats that arrive before the nodes forget it.
func repeatProblem(c *call, key string, edits []shard.Edit, ifMatch api.TagList) *response {
	increments := slices.ContainsFunc(edits, func(e shard.Edit) bool { return e.Op == shard.Increment })
	namesVersion := ifMatch.Kind == shard.OneOf // which never returns
	hasStamp := c.expires != 0

	switch {
	case !increments, namesVersion, key != "" && hasStamp:
		return nil
	case key != "":
		return newProblem(api.CodeStaleStamp, "this attempt was not executed: an Idempotency-Key alone would let a late "+
			"retry increment again; add this response's header Tandem-Stamp, and keep both for every retry")
	case c.req.Method == http.MethodPut:
		return newProblem(api.CodeInvalidField, "a PUT may be repeated on its way, so its increment could count twice",
			api.FieldError{Field: "increment", Detail: "use PATCH, or add If-Match with the user's ETag, or both " +
				"Idempotency-Key and Tandem-Stamp"})
	}
	return nil
}

// applyBatchKey gives a batch's lines the request ids for its Idempotency-Key, or rejects the batch. A new leader
// does not know a rejected line, so a retry could apply it after a later line of the same user.
func applyBatchKey(c *call, key string, lines []batchLine) *response {
	seen := make(map[string]bool, len(lines))
	for i := range lines {
		line := &lines[i]
		id := line.user.ID
		if !line.valid {
			continue
		}
		if line.hasRandomID || seen[id] {
			return newProblem(api.CodeInvalidParameter,
				"Idempotency-Key: expected a different id in each line of the batch; no line was applied")
		}
		if rejection := repeatProblem(c, key, line.edits, line.conditions.IfMatch); rejection != nil {
			return rejection
		}
		seen[id] = true
		line.request = idempotentRequestID(id, key)
	}

	return nil
}
