package api

import (
	"bytes"
	"fmt"
	"net/http"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"
)

// FieldError names an invalid field or query parameter, and explains what was expected.
type FieldError struct{ Field, Detail string }

// EncodeProblem returns an application/problem+json body (RFC 9457) that lists the invalid fields. code is a key of
// CodeStatuses. The problem's type is always about:blank.
func EncodeProblem(code, detail string, fields []FieldError) []byte {
	status := CodeStatuses[code]

	b := append([]byte(nil), `{"type":"about:blank","title":`...)
	b, _ = jsontext.AppendQuote(b, http.StatusText(status))
	b = strconv.AppendInt(append(b, `,"status":`...), int64(status), 10)
	b, _ = jsontext.AppendQuote(append(b, `,"detail":`...), detail)
	b, _ = jsontext.AppendQuote(append(b, `,"code":`...), code)

	if code == CodeNotUnique && len(fields) > 0 {
		b, _ = jsontext.AppendQuote(append(b, `,"field":`...), fields[0].Field)
	}

	if len(fields) > 0 {
		b = append(b, `,"errors":[`...)
		for i, f := range fields {
			if i > 0 {
				b = append(b, ',')
			}
			b, _ = jsontext.AppendQuote(append(b, `{"field":`...), f.Field)
			b, _ = jsontext.AppendQuote(append(b, `,"detail":`...), f.Detail)
			b = append(b, '}')
		}
		b = append(b, ']')
	}

	return append(b, "}\n"...)
}

// WithPosition adds ListQuery.Position to an encoded problem.
func WithPosition(problem []byte, position int) []byte {
	return fmt.Appendf(bytes.TrimSuffix(problem, []byte("}\n")), `,"position":%d}`+"\n", position)
}
