package rest

import (
	"cmp"
	"net/http"
	"strconv"

	"tandem/gateway/api"
	"tandem/gateway/front"
	"tandem/gateway/router"
)

// response is an answer before it is written. Fields that are empty make no header.
type response struct {
	status      int
	detail      string // of a problem; the body has it, too
	kind        string // media type of the body, if it is neither JSON nor a problem
	body        []byte
	encoding    string        // of the body
	vary        string        // the headers of the request that the form of the body depends on
	version     api.EntityTag // of the user, zero for none; etag says it
	etag        string
	location    string // of what was created
	about       string // the resource that the body shows, if it is not the one that was asked
	link        string
	total       string
	allow       string
	acceptPatch string
	preference  string // of the request, that was followed
	challenge   string // what a token is to be like
	touched     int
	account     *router.Timing // where the time went, if that is known and worth a line of the log; else nil
	unread      *reservation   // of a list: released when it is written; nil for none
	hangUp      bool           // the connection is closed after it, which does not wait for a body that nobody reads
}

// problem returns an error response that names every invalid field.
func problem(status int, detail string, fields []api.FieldError) response {
	return response{status: status, detail: detail, kind: "application/problem+json",
		body: api.EncodeProblem(status, detail, fields)}
}

// headerNames are those of the headers that write sets.
var headerNames = [...]string{"X-Request-Id", "Tandem-Nodes-Touched", "Etag", "Location", "Content-Location", "Link",
	"X-Total-Count", "Allow", "Content-Type", "Connection", "Retry-After", "Cache-Control", "Content-Length",
	"Content-Encoding", "Accept-Patch", "Preference-Applied", "Www-Authenticate", "Www-Authenticate", "Vary"}

// write sends an answer, but for a body whose bytes are reserved: that one is left to writeBody.
func write(w http.ResponseWriter, id string, a *response) {
	kind, connection, retry := a.kind, "", ""
	if kind == "" && len(a.body) > 0 {
		kind = "application/json"
	}
	if a.hangUp {
		front.MarkLast(w.Header())
	}
	if front.IsLast(w.Header()) {
		connection = "close"
	}
	if a.status == http.StatusServiceUnavailable || a.status == http.StatusTooManyRequests {
		retry = retryAfter
	}
	cache, length, basic := "", "", ""
	if a.status == http.StatusUnauthorized { // by a header of its own: not all browsers find it behind another challenge
		basic = basicChallenge
	}
	if a.status == http.StatusOK || a.status == http.StatusNotModified {
		cache = "no-cache"
	}
	if a.status != http.StatusNoContent && a.status != http.StatusNotModified {
		length = strconv.Itoa(len(a.body))
	}
	values := [...]string{id, strconv.Itoa(a.touched), a.etag, a.location, a.about, a.link, a.total,
		cmp.Or(a.allow, w.Header().Get("Allow")), kind, connection, retry, cache, length, a.encoding,
		a.acceptPatch, a.preference, a.challenge, basic, a.vary}
	if a.vary != "" {
		if others := w.Header().Get("Vary"); others != "" {
			values[len(values)-1] = others + ", " + a.vary
		}
	}

	front.WriteResponse(w, a.status, headerNames[:], values[:], a.body, a.unread != nil)
}
