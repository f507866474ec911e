package api

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

// FieldError names an invalid field or query parameter, and explains what was expected.
type FieldError struct{ Field, Detail string }

// A problem may name or quote parts of a request. These limits keep it small, whatever the request has.
const (
	maxFieldErrors = 10
	maxFieldBytes  = 300 // enough for the longest key of a parameter
	maxDetailBytes = 1024
)

// EncodeProblem returns an application/problem+json body (RFC 9457) that lists the first invalid fields. code is a key
// of CodeStatuses. The problem's type is always about:blank.
func EncodeProblem(code, detail string, fields []FieldError) []byte {
	status := CodeStatuses[code]

	b := append([]byte(nil), `{"type":"about:blank","title":`...)
	b, _ = jsontext.AppendQuote(b, http.StatusText(status))
	b = strconv.AppendInt(append(b, `,"status":`...), int64(status), 10)
	b, _ = jsontext.AppendQuote(append(b, `,"detail":`...), abridge(detail, maxDetailBytes))
	b, _ = jsontext.AppendQuote(append(b, `,"code":`...), code)

	if code == CodeNotUnique && len(fields) > 0 {
		b, _ = jsontext.AppendQuote(append(b, `,"field":`...), fields[0].Field)
	}

	if len(fields) > 0 {
		b = append(b, `,"errors":[`...)
		for i, f := range fields[:min(len(fields), maxFieldErrors)] {
			if i > 0 {
				b = append(b, ',')
			}
			b, _ = jsontext.AppendQuote(append(b, `{"field":`...), abridge(f.Field, maxFieldBytes))
			b, _ = jsontext.AppendQuote(append(b, `,"detail":`...), abridge(f.Detail, maxDetailBytes))
			b = append(b, '}')
		}
		b = append(b, ']')
	}

	return append(b, "}\n"...)
}

// abridge leaves out the middle of a text beyond a limit, since a message often ends with its advice.
func abridge(text string, limit int) string {
	if len(text) <= limit {
		return text
	}

	return strings.ToValidUTF8(text[:limit/2]+"…"+text[len(text)-limit/2:], "")
}

// WithPosition adds ListQuery.Position to an encoded problem.
func WithPosition(problem []byte, position int) []byte {
	return fmt.Appendf(bytes.TrimSuffix(problem, []byte("}\n")), `,"position":%d}`+"\n", position)
}
