package rest

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"

	"github.com/google/uuid"

	"tandem/gateway/admission"
	"tandem/gateway/api"
	"tandem/gateway/router"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/shard/unique"
	"tandem/wire"
	"tandem/wire/host"
)

// writeKind holds what differs between the kinds of write.
type writeKind struct {
	op       wire.Op
	required uint8 // the fields that the user in the request must have
	success  int   // HTTP status
}

var (
	createKind = writeKind{wire.Create, wire.HasName | wire.HasEmail | wire.HasGroup, http.StatusCreated}
	updateKind = writeKind{wire.Update, api.HasID, http.StatusOK}
	patchKind  = writeKind{wire.Update, 0, http.StatusOK} // the id is in the path
	deleteKind = writeKind{wire.Delete, api.HasID, http.StatusNoContent}

	replaceKind = writeKind{wire.Replace, api.HasID | createKind.required, http.StatusOK}
)

// kindOfRequest returns the kind of write that a request stands for, and the media type of its body.
func kindOfRequest(method, pathID string) (kind writeKind, mediaType string) {
	switch method {
	case http.MethodPost:
		return createKind, jsonType
	case http.MethodPut:
		if pathID != "" {
			return patchKind, jsonType
		}
		return updateKind, jsonType
	case http.MethodPatch:
		return patchKind, mergePatchType
	}
	return deleteKind, ""
}

// writeUser handles every write of a single user: POST creates, PUT and PATCH update, and DELETE deletes.
func writeUser(service *Service, c *call) response {
	kind, mediaType := kindOfRequest(c.req.Method, c.pathID)
	var user wire.Record
	fields, size, invalid := readUser(service, c, kind, mediaType, &user)
	if invalid != nil {
		return *invalid
	}
	if kind.op == wire.Update {
		c.bodyID = user.ID // set now for the audit log, in case a header is invalid; a create's id is set below
	}

	// Parse the headers.
	conditions, invalid := parsePreconditions(c.req.Header, api.MaxTags)
	if invalid != nil {
		return *invalid
	}
	key, invalid := parseIdempotencyKey(c.req)
	if invalid != nil {
		return *invalid
	}
	if user.ID == "" {
		user.ID = newUserID(key)
	}
	c.bodyID = user.ID

	// Execute the write.
	fields |= privateBits(c)
	if denied := forbiddenWrite(fields, &user, service.Router.Views.Load().Private.Keys); denied != nil {
		return *denied
	}
	if stale := stampProblem(c); stale != nil {
		return *stale
	}
	s, _ := shard.ShardOf(service.Router.Layout, user.ID)
	values := unique.MostGained(service.Router.Views.Load().Constraints.List, (*shard.Record)(&user))
	ticket := admit.WithRequests(ticketFor(service, c, admit.Write, s, size), values)
	if !admission.Enter(service.Gate, &c.pass, ticket, c.req) {
		return *rejectionFor(&c.pass)
	}

	c.wave = router.NextWave(c.wave, 1)
	limitWave(c.wave, c, deadlineOf(&c.pass))
	op := &c.wave.Operations[0]
	op.Message = wire.Message{Kind: wire.Write, Shard: uint64(s), Request: c.requestID, Op: kind.op, Fields: fields,
		Record: user}
	op.Conditions = conditions
	if key != "" {
		op.Message.Request = idempotentRequestID(user.ID, key)
	}
	router.Do(service.Router, c.wave, c.start)

	// Build the response.
	resp := outcomeResponse(user.ID, op, kind.success, includeOf(service, c.include), c.body[:0])
	if resp.status == kind.success && kind.op != wire.Delete {
		finishWriteResponse(c.req, kind, user.ID, &resp)
	}
	return resp
}

// readUser decodes and validates the user of a write. It returns the fields to write, and the size of the body.
func readUser(service *Service, c *call, kind writeKind, mediaType string, user *wire.Record) (uint8, int, *response) {
	if kind.op == wire.Delete {
		user.ID = c.pathID
		if err := shard.CheckID(user.ID); err != nil && !shard.IsLegacyID(user.ID) {
			return 0, 0, invalidIDProblem(err)
		}
		return 0, 0, nil
	}

	body, invalid := readBody(bodyLimits{mediaType, api.MaxBodyBytes, service.bodies}, c.req)
	if invalid != nil {
		return 0, 0, invalid
	}
	c.start = admission.ArrivalTime(c.peer, c.intakeWait, host.Clock()) // the upload is not part of the deadline

	decoded, fields, badFields, err := api.DecodeUser(&c.decoder, body, kind.required)
	if err != nil {
		err = fmt.Errorf("%w%s", err, quotingAdvice(body))
	}
	*user = decoded
	fields, badFields = api.PrepareWrite(kind.op, user, fields, badFields)
	if kind == patchKind {
		badFields = append(badFields, checkPathID(c.pathID, user.ID)...)
		user.ID = c.pathID
	}

	return fields, len(body), userProblem(c.req.Method, badFields, err)
}

// checkPathID validates the id in the path of an update. The body may repeat that id, so that a client can send back
// what GET returned, but may not give a different id. A missing or invalid id in the body is left to api.DecodeUser.
func checkPathID(pathID, bodyID string) []api.FieldError {
	if err := shard.CheckID(pathID); err != nil {
		return []api.FieldError{{Field: "id", Detail: "invalid id in the URL: " + err.Error()}}
	}
	if bodyID != "" && bodyID != pathID && shard.CheckID(bodyID) == nil {
		return []api.FieldError{{Field: "id", Detail: "must match the id in the URL: a user's id cannot be changed"}}
	}
	return nil
}

// userProblem turns the results of api.DecodeUser into a problem. It returns nil for a valid user.
func userProblem(operation string, badFields []api.FieldError, err error) *response {
	switch {
	case err != nil:
		return newProblem(api.CodeMalformed, err.Error())
	case len(badFields) > 0:
		return newProblem(api.CodeInvalidField, operation+": the user has invalid fields", badFields...)
	}
	return nil
}

// finishWriteResponse adds the user's URL to the response to a successful create or update, unless the request went to
// that URL. It drops the body if the client prefers that.
func finishWriteResponse(r *http.Request, kind writeKind, id string, resp *response) {
	switch kind {
	case createKind:
		resp.location = relativeUserURL(r, id)
	case updateKind:
		resp.contentLocation = relativeUserURL(r, id)
	}

	if prefer := r.Header["Prefer"]; prefer != nil && prefersMinimal(prefer) {
		resp.body = nil
		resp.minimal = true
		if resp.status == http.StatusOK {
			resp.status = http.StatusNoContent
		}
	}
}

// relativeUserURL returns a user's URL relative to a request for usersPath (RFC 3986, section 4.2), so that it stays
// valid behind a proxy that adds a path prefix.
func relativeUserURL(r *http.Request, id string) string {
	if strings.HasSuffix(r.URL.Path, "/") {
		return id
	}
	return "user/" + id
}

// prefersMinimal reports whether Prefer headers request return=minimal. Only the first occurrence of a preference
// counts (RFC 7240, section 2).
func prefersMinimal(values []string) bool {
	for item := range strings.SplitSeq(strings.Join(values, ","), ",") {
		preference, _, _ := strings.Cut(item, ";")
		name, value, _ := strings.Cut(preference, "=")
		if strings.EqualFold(strings.TrimSpace(name), "return") {
			return strings.Trim(value, " \t\"") == "minimal"
		}
	}
	return false
}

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
	return uuid.NewHash(sha256.New(), api.IDNamespace, []byte(key), 8).String()
}

// idempotentRequestID returns the request id of a write with an idempotency key. The same key gives different request
// ids for different users.
func idempotentRequestID(userID, key string) (id wire.RequestID) {
	sum := sha256.Sum256([]byte(userID + "\x00" + key)) // unambiguous, because no user id contains a NUL
	copy(id[:], sum[:])
	return id
}

// applyBatchKey gives a batch's lines the request ids for its Idempotency-Key, or rejects the batch. Nodes do not
// remember a line that they rejected, so a retry could apply it after a later line of the same user.
func applyBatchKey(key string, lines []batchLine) *response {
	seen := make(map[string]bool, len(lines))
	for i := range lines {
		line, id := &lines[i], lines[i].user.ID
		if !line.valid {
			continue
		}
		if line.hasRandomID || seen[id] {
			return newProblem(api.CodeInvalidParameter,
				"Idempotency-Key: expected a different id in each line of the batch; no line was applied")
		}
		seen[id] = true
		line.request = idempotentRequestID(id, key)
	}

	return nil
}
