package api

import (
	"net/http"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"
)

// EncodeProblem returns a body of application/problem+json (RFC 9457) that names every invalid field. Its type is the
// default, about:blank: the status says what kind of problem it is.
func EncodeProblem(status int, detail string, fields []FieldError) []byte {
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
	return append(b, "}\n"...)
}
