package rest

import (
	"bytes"
	"net/http"
	"strconv"
	"strings"

	"github.com/klauspost/compress/gzip"

	"tandem/wire/api"
)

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
	if resp.vary != "" || len(resp.body) == 0 { // a handler that sets vary has chosen the encoding itself
		return false
	}

	isHTTP10 := r.ProtoMajor == 1 && r.ProtoMinor == 0
	mayBeWeakened := isHTTP10 && resp.etag != "" && resp.status == http.StatusOK
	return len(resp.body) > minGzipBytes || mayBeWeakened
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
