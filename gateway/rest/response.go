package rest

import (
	"bytes"
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"github.com/klauspost/compress/gzip"

	"tandem/gateway/api"
	"tandem/gateway/front"
	"tandem/gateway/router"
)

const (
	jsonType       = "application/json"
	problemType    = "application/problem+json"     // RFC 9457
	mergePatchType = "application/merge-patch+json" // RFC 7396
	patchTypes     = mergePatchType + ", " + jsonType
)

// retryAfter is the Retry-After header of every 429 and 503, in seconds. One second is enough for a rate limit, which
// admits at least one request per second. For an outage, the gateway has no better estimate.
const retryAfter = "1"

// response is a response that has not been written yet.
type response struct {
	status int
	body   []byte

	// Set for an error response, whose body is encoded from these fields when it is needed.
	code   string // a key of api.CodeStatuses
	detail string
	fields []api.FieldError

	// Header values. Empty ones are omitted.
	contentType     string // defaults to jsonType if there is a body
	vary            string
	etag            string
	location        string
	contentLocation string
	link            string
	totalCount      string
	allow           string
	acceptPatch     string
	challenge       string // WWW-Authenticate
	readFrom        string // Tandem-Read-From
	disconnected    string // Tandem-Disconnected
	unique          string // Tandem-Unique
	indexed         string // Tandem-Indexed
	source          string // Tandem-Source
	scan            string // Tandem-Scan
	stamp           string // Tandem-Stamp
	warning         string // Tandem-Warning

	version      api.EntityTag // version of the user in the body; zero for other resources
	nodesTouched int
	timing       *router.Timing // nil unless the request was slow, failed or is traced
	reservation  *reservation   // buffer space to release once the body is written; nil if none is reserved

	abandoned bool // see statusAbandoned
	gzipped   bool
	minimal   bool // the body was omitted because the client sent Prefer: return=minimal
	private   bool // see call.private; no cache may keep the response
	closeConn bool // close the connection afterwards, instead of waiting for the rest of an unread request body
}

// problem returns an error response that lists the invalid fields, if any.
func problem(code, detail string, fields ...api.FieldError) response {
	return response{status: api.CodeStatuses[code], code: code, contentType: problemType, detail: detail, fields: fields}
}

// newProblem is like problem but returns a pointer, for functions that return nil on success.
func newProblem(code, detail string, fields ...api.FieldError) *response {
	return &response{status: api.CodeStatuses[code], code: code, contentType: problemType, detail: detail, fields: fields}
}

// isUnencodedProblem reports whether a response still needs its body from api.EncodeProblem.
func isUnencodedProblem(resp *response) bool {
	return resp.body == nil && resp.contentType == problemType
}

// headerNames are the headers that writeResponse sets, in the order of that function's array of values. They are
// spelled as in the OpenAPI description, and not in Go's canonical form, because some generated clients compare case.
var headerNames = [...]string{
	"X-Request-Id", "Tandem-Nodes-Touched", "ETag", "Location", "Content-Location",
	"Link", "X-Total-Count", "Allow", "Content-Type", "Connection",
	"Retry-After", "Cache-Control", "Content-Length", "Content-Encoding", "Accept-Patch",
	"Preference-Applied", "WWW-Authenticate", "WWW-Authenticate", "Vary", api.ReadFromHeader,
	api.DisconnectedHeader, api.UniqueHeader, api.IndexedHeader, api.SourceHeader, api.StampHeader, api.WarningHeader,
	api.ScanHeader,
}

// writeResponse sends a response. If it has a reservation, the caller must send the body with writePaced.
func writeResponse(w http.ResponseWriter, requestID string, resp *response) {
	if isUnencodedProblem(resp) {
		resp.body = api.EncodeProblem(resp.code, resp.detail, resp.fields)
	}

	var contentType, length, encoding, preference string
	if len(resp.body) > 0 {
		contentType = jsonType
	}
	if resp.status != http.StatusNoContent && resp.status != http.StatusNotModified {
		length = strconv.Itoa(len(resp.body))
	}
	if resp.gzipped {
		encoding = "gzip"
	}
	if resp.minimal {
		preference = "return=minimal"
	}

	var cache, retry, basic string
	switch resp.status {
	case http.StatusOK, http.StatusNotModified:
		cache = "no-cache"
	case http.StatusServiceUnavailable, http.StatusTooManyRequests:
		retry = retryAfter
	case http.StatusUnauthorized:
		basic = basicChallenge // sent as its own header: some browsers miss Basic if it follows Bearer in one header
	}

	if resp.etag != "" { // no-transform stops a proxy from compressing the body, which would weaken the ETag
		cache = "no-cache, no-transform"
	}
	if resp.private {
		cache = "no-store, no-transform"
	}

	var connection string
	if resp.closeConn {
		front.MarkLast(w.Header())
	}
	if front.IsLast(w.Header()) {
		connection = "close"
	}

	// httprouter may have set Allow, and the CORS middleware may have set Vary.
	allow := cmp.Or(resp.allow, w.Header().Get("Allow"))
	vary := resp.vary
	if vary != "" && w.Header().Get("Vary") != "" {
		vary = w.Header().Get("Vary") + ", " + vary
	}

	values := [len(headerNames)]string{
		requestID, strconv.Itoa(resp.nodesTouched), resp.etag, resp.location, resp.contentLocation,
		resp.link, resp.totalCount, allow, cmp.Or(resp.contentType, contentType), connection,
		retry, cache, length, encoding, resp.acceptPatch,
		preference, resp.challenge, basic, vary, resp.readFrom,
		resp.disconnected, resp.unique, resp.indexed, resp.source, resp.stamp, resp.warning,
		resp.scan,
	}
	front.WriteResponse(w, resp.status, headerNames[:], values[:], resp.body, resp.reservation != nil)
}

const (
	minGzipBytes = 1 << 10 // bodies up to this size are not worth compressing
	maxGzipBytes = 4 << 20 // compressing this much takes about 15 ms
)

// isWorthCompressing reports whether a response should be compressed for a client that accepts gzip.
//
// Besides large responses, that includes every 200 with an ETag to an HTTP/1.0 request, as nginx sends by default. If
// nginx compressed the response itself, it would weaken the ETag, which If-Match then rejects. nginx ignores
// no-transform, but leaves an already compressed response alone.
func isWorthCompressing(r *http.Request, resp *response) bool {
	mayBeWeakened := resp.etag != "" && resp.status == http.StatusOK && r.ProtoMajor == 1 && r.ProtoMinor == 0
	return resp.vary == "" && (len(resp.body) > minGzipBytes || len(resp.body) > 0 && mayBeWeakened)
}

// compress gzips the body of a response if the client accepts that. If compression fails, the body stays as it is.
func compress(r *http.Request, resp *response) {
	resp.vary = "Accept-Encoding"
	if len(resp.body) > maxGzipBytes || !acceptsGzip(r.Header["Accept-Encoding"]) {
		return
	}

	// Stateless compression avoids allocating large hash tables for each response.
	compressed := bytes.NewBuffer(make([]byte, 0, len(resp.body)/2))
	writer, err := gzip.NewWriterLevel(compressed, gzip.StatelessCompression)
	if err != nil {
		return
	}
	if _, err := writer.Write(resp.body); err != nil {
		return
	}
	if err := writer.Close(); err != nil {
		return
	}

	resp.body = compressed.Bytes()
	resp.gzipped = true
	if resp.etag != "" {
		resp.etag = strings.TrimSuffix(resp.etag, `"`) + api.GzipSuffix + `"`
	}
}

// acceptsGzip reports whether Accept-Encoding headers allow gzip. An entry for gzip overrides one for * (RFC 9110,
// section 12.5.3).
func acceptsGzip(values []string) bool {
	wildcard := false
	for item := range strings.SplitSeq(strings.Join(values, ","), ",") {
		coding, parameter, _ := strings.Cut(item, ";")
		key, value, _ := strings.Cut(parameter, "=")

		accepted := true
		if strings.EqualFold(strings.TrimSpace(key), "q") {
			weight, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			accepted = err == nil && weight > 0
		}

		switch strings.ToLower(strings.TrimSpace(coding)) {
		case "gzip", "x-gzip":
			return accepted
		case "*":
			wildcard = accepted
		}
	}
	return wildcard
}
