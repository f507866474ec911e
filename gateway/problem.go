package main

import (
	"cmp"
	"net/http"
	"strconv"
	"time"

	"github.com/go-json-experiment/json/jsontext"
)

// response is an answer before it is written. Fields that are empty make no header.
type response struct {
	status      int
	detail      string // of a problem; the body has it, too
	kind        string // media type of the body, if it is neither JSON nor a problem
	body        []byte
	encoding    string    // of the body
	vary        string    // the headers of the request that the form of the body depends on
	version     entityTag // of the user, zero for none; etag says it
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
	account     *account     // where the time went, if that is known and worth a line of the log; else nil
	unread      *reservation // of a list: released when it is written; nil for none
	hangUp      bool         // the connection is closed after it, which does not wait for a body that nobody reads
}

// problem makes an answer of application/problem+json (RFC 9457) with every field that is wrong. Its type is the
// default, about:blank: the status says what kind of problem it is.
func problem(status int, detail string, fields []fieldError) response {
	b := append([]byte(nil), `{"type":"about:blank","title":`...)
	b, _ = jsontext.AppendQuote(b, http.StatusText(status))
	b = strconv.AppendInt(append(b, `,"status":`...), int64(status), 10)
	b, _ = jsontext.AppendQuote(append(b, `,"detail":`...), detail)
	for i, f := range fields {
		if i == 0 {
			b = append(b, `,"errors":[`...)
		} else {
			b = append(b, ',')
		}
		b, _ = jsontext.AppendQuote(append(b, `{"field":`...), f.Field)
		b, _ = jsontext.AppendQuote(append(b, `,"detail":`...), f.Detail)
		b = append(b, '}')
	}
	if len(fields) > 0 {
		b = append(b, ']')
	}
	return response{status: status, detail: detail, kind: "application/problem+json", body: append(b, "}\n"...)}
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
	if a.hangUp || isLast(w.Header()) {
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
	client, plain := w.(plainClient)
	if !plain {
		if others := w.Header().Get("Vary"); others != "" && a.vary != "" {
			values[len(values)-1] = others + ", " + a.vary
		}
		setHeaders(w.Header(), values)
		w.WriteHeader(a.status)
		if a.unread == nil {
			_, _ = w.Write(a.body) // a client that has gone cannot be told
		}
		return
	}
	now, b := time.Now(), strconv.AppendInt(append(client.space, "HTTP/1.1 "...), int64(a.status), 10)
	b = append(append(b, ' '), http.StatusText(a.status)...)
	if s := client.dates; s.unix != now.Unix() {
		s.unix, s.date = now.Unix(), now.UTC().AppendFormat(s.date[:0], http.TimeFormat)
		_ = client.SetWriteDeadline(now.Add(writeFor))
	}
	b = append(append(b, "\r\nDate: "...), client.dates.date...)
	for i, v := range &values {
		if v != "" {
			b = append(append(append(append(b, "\r\n"...), headerNames[i]...), ": "...), v...)
		}
	}
	if b = append(b, "\r\n\r\n"...); a.unread == nil {
		b = append(b, a.body...)
	} else {
		client.dates.unix = 0 // writeBody sets deadlines of its own
	}
	if _, err := client.Conn.Write(b); err != nil || a.hangUp {
		markLast(client.header)
	}
}

// setHeaders sets the headers that have a value.
func setHeaders(h http.Header, values [len(headerNames)]string) {
	for i, name := range headerNames {
		if values[i] != "" {
			h[name] = values[i : i+1 : i+1]
		}
		if i > 0 && values[i] != "" && headerNames[i-1] == name { // the second of its name
			h[name] = values[i-1 : i+1 : i+1]
		}
	}
}
