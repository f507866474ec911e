package rest

import (
	"crypto/sha256"
	"net/http"
	"strings"

	"github.com/google/uuid"

	"tandem/gateway/api"
	"tandem/wire"
)

// The gateway keeps no state for an Idempotency-Key. It derives the request id from the key, so a retry has the same id
// at any gateway, and the nodes apply each request id only once (rule R18).

const maxKeyBytes = 255

// callerKey is the context key for the auth.Token.Caller of a request with an Idempotency-Key.
type callerKey struct{}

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
		return "", newProblem(http.StatusBadRequest, detail)
	}

	if caller, ok := r.Context().Value(callerKey{}).(string); ok {
		key += "\x00" + caller // unambiguous, because no key contains a NUL
	}
	return key, nil
}

// newUserID returns the id for a user created without one. It is random unless there is an idempotency key.
func newUserID(key string) string {
	if key == "" {
		return uuid.NewString()
	}
	return uuid.NewHash(sha256.New(), api.IDNamespace, []byte(key), 8).String()
}

// idempotentRequestID returns the request id of a write with an idempotency key. The same key gives different request
// ids for different users.
func idempotentRequestID(userID, key string) (id wire.RequestID) {
	sum := sha256.Sum256([]byte(userID + "\x00" + key)) // unambiguous, because no user id contains a NUL
	copy(id[:], sum[:])
	return id
}

// batchKeyProblem rejects a batch that has an Idempotency-Key, and returns nil for any other. The key could not be
// honoured: nodes do not remember a line that they rejected, so a retry could apply that line out of order, after later
// lines of the batch.
func batchKeyProblem(header http.Header) *response {
	if header["Idempotency-Key"] == nil {
		return nil
	}
	return newProblem(http.StatusBadRequest, "Idempotency-Key is not supported for batches; no line was applied. "+
		"To retry lines safely, give each create an id, and each update and delete an if_match")
}
