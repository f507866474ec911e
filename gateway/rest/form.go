package rest

import (
	"bytes"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"github.com/klauspost/compress/gzip"

	"tandem/gateway/api"
)

// The bodies that are compressed have more bytes than leastGzip, which is not worth it, and at most mostGzip, for which
// it takes some 15 ms.
const (
	leastGzip = 1 << 10
	mostGzip  = 4 << 20
)

// shorten leaves the user out of the answer to a write that was done, if the client prefers that (RFC 7240).
func shorten(r *http.Request, a response) response {
	done := a.status == http.StatusOK || a.status == http.StatusCreated
	if !done || r.Header["Prefer"] == nil || !prefersMinimal(r.Header["Prefer"]) {
		return a
	}
	a.body, a.preference = nil, minimal
	if a.status == http.StatusOK {
		a.status = http.StatusNoContent
	}
	return a
}

// minimal is the preference for an answer without the user.
const minimal = "return=minimal"

// prefersMinimal reads the lines of Prefer. What is said first of a preference counts (RFC 7240, section 2).
func prefersMinimal(lines []string) bool {
	for part := range strings.SplitSeq(strings.Join(lines, ","), ",") {
		preference, _, _ := strings.Cut(part, ";")
		name, value, _ := strings.Cut(preference, "=")
		if strings.EqualFold(strings.TrimSpace(name), "return") {
			return strings.Trim(value, " \t\"") == "minimal"
		}
	}
	return false
}

// compress gives a long answer the coding that its client accepts.
func compress(r *http.Request, a response) response {
	a.vary = "Accept-Encoding"
	if len(a.body) > mostGzip || !acceptsGzip(r.Header["Accept-Encoding"]) {
		return a
	}
	out := bytes.NewBuffer(make([]byte, 0, len(a.body)/2))
	// this level keeps nothing between two writes, and so needs no memory of its own
	in, err := gzip.NewWriterLevel(out, gzip.StatelessCompression)
	if err != nil {
		return a
	}
	if _, err = in.Write(a.body); err != nil || in.Close() != nil {
		return a
	}
	a.body, a.encoding = out.Bytes(), "gzip"
	if a.etag != "" {
		a.etag = a.etag[:len(a.etag)-1] + api.GzipSuffix + `"`
	}
	return a
}

// acceptsGzip reads the lines of Accept-Encoding (RFC 9110, section 12.5.3): what is said of gzip counts, else what is
// said of all others.
func acceptsGzip(lines []string) bool {
	others := false
	for part := range strings.SplitSeq(strings.Join(lines, ","), ",") {
		name, parameter, _ := strings.Cut(part, ";")
		key, value, _ := strings.Cut(parameter, "=")
		weight, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
		accepts := !strings.EqualFold(strings.TrimSpace(key), "q") || err == nil && weight > 0
		switch strings.ToLower(strings.TrimSpace(name)) {
		case "gzip", "x-gzip":
			return accepts
		case "*":
			others = accepts
		}
	}
	return others
}

// traceParent is a line of Traceparent (W3C Trace Context): version, trace id, parent id and flags. Versions to come
// may have more behind them.
var traceParent = regexp.MustCompile(`^([0-9a-f]{2})-([0-9a-f]{32})-([0-9a-f]{16})-[0-9a-f]{2}(-|$)`)

// traceID is the trace that a request belongs to by its Traceparent, "" if it names none.
func traceID(h http.Header) string {
	parts := traceParent.FindStringSubmatch(h.Get("Traceparent"))
	if parts == nil || parts[1] == "ff" || parts[1] == "00" && parts[4] != "" ||
		strings.Trim(parts[2], "0") == "" || strings.Trim(parts[3], "0") == "" {
		return ""
	}
	return parts[2]
}
