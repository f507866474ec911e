package rest

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strconv"

	"tandem/gateway/front"
	"tandem/router"
	"tandem/wire/api"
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

	abandoned  bool // the gateway gave up because the client had left; see statusAbandoned
	gzipped    bool // body is compressed
	minimal    bool // the body was omitted because the client sent Prefer: return=minimal
	private    bool // the response may reveal private attributes, so no cache may keep it
	unreadBody bool // the request's body has not been read to its end; see skipBody
}

// problem returns an error response that lists the invalid fields, if any.
func problem(code, detail string, fields ...api.FieldError) response {
	return response{status: api.CodeStatuses[code], code: code, contentType: problemType, detail: detail, fields: fields}
}

// newProblem is like problem but returns a pointer, for functions that return nil on success.
func newProblem(code, detail string, fields ...api.FieldError) *response {
	return &response{status: api.CodeStatuses[code], code: code, contentType: problemType, detail: detail, fields: fields}
}

// jsonResponse returns a 200 response with a value that consists of strings, booleans and finite numbers.
func jsonResponse(value any) response {
	body, _ := json.Marshal(value) // cannot fail for such a value

	return response{status: http.StatusOK, body: append(body, '\n')}
}

// isUnencodedProblem reports whether a response still needs its body from api.EncodeProblem.
func isUnencodedProblem(resp *response) bool {
	return resp.body == nil && resp.contentType == problemType
}

// headerNames are the headers that writeResponse sets, row for row as in that function's array of values. They are
// spelled as in the OpenAPI description, and not in Go's canonical form, because some generated clients compare case.
var headerNames = [...]string{
	"X-Request-Id", "Tandem-Nodes-Touched", "ETag",
	"Location", "Content-Location", "Link",
	"X-Total-Count", "Allow", "Content-Type",
	"Connection", "Retry-After", "Cache-Control",
	"Content-Length", "Content-Encoding", "Accept-Patch",
	"Preference-Applied", "WWW-Authenticate", "WWW-Authenticate",
	"Vary", api.ReadFromHeader, api.DisconnectedHeader,
	api.UniqueHeader, api.IndexedHeader, api.SourceHeader,
	api.StampHeader, api.WarningHeader, api.ScanHeader,
}

// writeResponse sends a response. If it has a reservation, the caller must send the body with writePaced.
func writeResponse(w http.ResponseWriter, r *http.Request, requestID string, resp *response) {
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

	var retry, basic string
	switch resp.status {
	case http.StatusServiceUnavailable, http.StatusTooManyRequests:
		retry = retryAfter
	case http.StatusUnauthorized:
		basic = basicChallenge // sent as its own header: some browsers miss Basic if it follows Bearer in one header
	}

	var connection string
	if resp.unreadBody {
		skipBody(w, r)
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
		requestID, strconv.Itoa(resp.nodesTouched), resp.etag,
		resp.location, resp.contentLocation, resp.link,
		resp.totalCount, allow, cmp.Or(resp.contentType, contentType),
		connection, retry, cacheControl(resp),
		length, encoding, resp.acceptPatch,
		preference, resp.challenge, basic,
		vary, resp.readFrom, resp.disconnected,
		resp.unique, resp.indexed, resp.source,
		resp.stamp, resp.warning, resp.scan,
	}
	front.WriteResponse(w, resp.status, headerNames[:], values[:], resp.body, resp.reservation != nil)
}

// skipBody spares the gateway the wait for the rest of a request's body. In HTTP/1, that takes closing the connection
// after the response. HTTP/2 resets only the stream (RFC 9113, section 8.1), and the connection serves other requests.
func skipBody(w http.ResponseWriter, r *http.Request) {
	if r.ProtoMajor == 1 {
		front.MarkLast(w.Header())
	}
}

// cacheControl returns the Cache-Control header of a response, or "". With no-transform, a proxy does not compress the
// body, which would weaken the ETag.
func cacheControl(resp *response) string {
	switch {
	case resp.private:
		return "no-store, no-transform"
	case resp.etag != "":
		return "no-cache, no-transform"
	case resp.status == http.StatusOK, resp.status == http.StatusNotModified:
		return "no-cache"
	}
	return ""
}
