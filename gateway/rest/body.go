package rest

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"os"
	"regexp"
	"strings"

	"tandem/wire/api"
)

// byteOrderMark is what Windows programs write at the start of UTF-8. A JSON parser may ignore it (RFC 8259, section
// 8.1).
const byteOrderMark = "\ufeff"

// bodyLimits describes the request bodies that a route accepts.
type bodyLimits struct {
	mediaType string
	maxBytes  int64
	large     chan struct{} // semaphore for reading bodies longer than api.SmallBodyBytes; may be nil
}

// readBody returns the body of a request, or an error response. It does not trust Content-Length: beyond
// api.SmallBodyBytes, it allocates only for bytes that have arrived.
func readBody(limits bodyLimits, r *http.Request) ([]byte, *response) {
	if code, detail := checkBodyHeaders(limits, r); code != "" {
		return nil, bodyProblem(r, code, detail)
	}

	// Read a small body of known length into a buffer of exactly that size.
	head := make([]byte, min(max(r.ContentLength, 0), api.SmallBodyBytes))
	size := 0
	var err error
	for err == nil && size < len(head) {
		var n int
		n, err = r.Body.Read(head[size:])
		size += n
	}

	// If there may be more, read one byte past api.SmallBodyBytes to find out whether the body is large.
	body := bytes.NewBuffer(head[:size])
	if err == nil && r.ContentLength != int64(size) {
		_, err = body.ReadFrom(io.LimitReader(r.Body, int64(api.SmallBodyBytes+1-size)))
	}
	if err == io.EOF {
		err = nil
	}

	// Read the rest of a large body, again up to one byte past the limit.
	if err == nil && body.Len() > api.SmallBodyBytes {
		if limits.large != nil {
			select {
			case limits.large <- struct{}{}:
				defer func() { <-limits.large }()
			default:
				detail := fmt.Sprintf("too many large requests: already reading %d bodies of more than %d bytes",
					cap(limits.large), api.SmallBodyBytes)
				return nil, bodyProblem(r, api.CodeOverloaded, detail)
			}
		}
		_, err = body.ReadFrom(io.LimitReader(r.Body, limits.maxBytes-api.SmallBodyBytes))
	}

	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		detail := fmt.Sprintf("read request body: timeout after %d bytes", body.Len())
		return nil, bodyProblem(r, api.CodeBodyTimeout, detail)
	case err != nil:
		return nil, bodyProblem(r, api.CodeMalformed, "read request body: "+err.Error())
	case int64(body.Len()) > limits.maxBytes:
		detail := fmt.Sprintf("expected a body of at most %d bytes", limits.maxBytes)
		return nil, bodyProblem(r, api.CodeBodyTooLarge, detail)
	}

	return withoutByteOrderMark(body.Bytes())
}

// withoutByteOrderMark blanks out the byte order mark of UTF-8 in a body, and rejects a body with that of UTF-16.
func withoutByteOrderMark(text []byte) ([]byte, *response) {
	if bytes.HasPrefix(text, []byte("\xff\xfe")) || bytes.HasPrefix(text, []byte("\xfe\xff")) {
		return nil, newProblem(api.CodeMalformed, "expected a body in UTF-8, found the byte order mark of UTF-16")
	}
	if bytes.HasPrefix(text, []byte(byteOrderMark)) {
		copy(text, "   ") // spaces instead of nothing, so that byte offsets in errors stay correct
	}

	return text, nil
}

// checkBodyHeaders returns the code and detail with which to reject a body because of its headers. The code is "" if
// they are acceptable. Content-Type is optional.
func checkBodyHeaders(limits bodyLimits, r *http.Request) (code, detail string) {
	if found := r.Header.Get("Content-Type"); found != "" && found != limits.mediaType {
		mediaType, _, err := mime.ParseMediaType(found)
		if mediaType == jsonType && limits.mediaType == mergePatchType { // most HTTP libraries label all JSON alike
			mediaType = mergePatchType
		}
		if err != nil || mediaType != limits.mediaType {
			return api.CodeUnsupportedMediaType,
				fmt.Sprintf("expected Content-Type %s, found %q", limits.mediaType, found)
		}
	}

	if found := r.Header.Get("Content-Encoding"); found != "" && found != "identity" {
		return api.CodeUnsupportedMediaType, fmt.Sprintf("expected no Content-Encoding, found %q", found)
	}

	if r.ContentLength > limits.maxBytes {
		return api.CodeBodyTooLarge,
			fmt.Sprintf("expected a body of at most %d bytes, found %d", limits.maxBytes, r.ContentLength)
	}

	return "", ""
}

// declaresMergePatch reports whether the Content-Type of a request that has passed checkBodyHeaders is mergePatchType.
func declaresMergePatch(r *http.Request) bool {
	mediaType, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";")
	return strings.EqualFold(strings.TrimSpace(mediaType), mergePatchType)
}

// bodyProblem rejects a request whose body has not been read to its end.
func bodyProblem(r *http.Request, code, detail string) *response {
	resp := newProblem(code, detail)
	resp.unreadBody = true
	if r.Method == http.MethodPatch {
		resp.acceptPatch = patchTypes
	}
	return resp
}

// misquoted matches a single, typographic or escaped quote, or a key without quotes.
var misquoted = regexp.MustCompile(`^(['‘“”„]|\\"|[\pL\w$.-]{1,64} ?:)`)

// quotingAdvice returns an addition to the error for a rejected body, or "" unless its quotes are at fault. Often a
// shell has changed them: cmd.exe keeps single quotes, and both it and Windows PowerShell remove double ones.
func quotingAdvice(body []byte) string {
	_, err := jsontext.NewDecoder(bytes.NewBuffer(body)).ReadValue()
	syntax, ok := errors.AsType[*jsontext.SyntacticError](err)
	if !ok || !misquoted.Match(body[syntax.ByteOffset:]) {
		return ""
	}

	return "; JSON needs double quotes around keys and strings. If your shell changes them, as cmd.exe and " +
		"PowerShell can, send the body from a file"
}
