package api

import (
	"net/http"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"
)

// FieldError names an invalid field or query parameter, and explains what was expected.
type FieldError struct{ Field, Detail string }

// The codes that tell the causes of a write's 409 apart.
const (
	CodeExists    = "exists"     // a user has the id
	CodeNotUnique = "not_unique" // another user has the value of a unique field
)

// EncodeProblem returns an application/problem+json body (RFC 9457) that lists the invalid fields. Its type is always
// about:blank.
func EncodeProblem(status int, detail string, fields []FieldError) []byte {
	return EncodeCodedProblem(status, "", detail, fields)
}

// EncodeCodedProblem is like EncodeProblem, but adds a code unless that is empty. The code refers to the first field,
// if there is one.
func EncodeCodedProblem(status int, code, detail string, fields []FieldError) []byte {
	b := append([]byte(nil), `{"type":"about:blank","title":`...)
	b, _ = jsontext.AppendQuote(b, http.StatusText(status))
	b = strconv.AppendInt(append(b, `,"status":`...), int64(status), 10)
	b, _ = jsontext.AppendQuote(append(b, `,"detail":`...), detail)

	if code != "" {
		b, _ = jsontext.AppendQuote(append(b, `,"code":`...), code)
	}
	if code != "" && len(fields) > 0 {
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
