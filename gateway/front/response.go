package front

import (
	"net/http"
	"slices"
	"strconv"
	"time"
)

// WriteResponse sends a response through the front or through net/http, whichever w belongs to. It has the headers in
// names whose value is not empty; a name may occur twice in a row. If headOnly is set, the caller writes the body.
func WriteResponse(w http.ResponseWriter, status int, names, values []string, body []byte, headOnly bool) {
	client, plain := w.(Writer)
	if !plain {
		setHeaders(w.Header(), names, slices.Clone(values))
		w.WriteHeader(status)
		if !headOnly {
			_, _ = w.Write(body) // a client that has gone cannot be told
		}
		return
	}

	now := time.Now()
	if s := client.dates; s.unix != now.Unix() {
		s.unix = now.Unix()
		s.date = now.UTC().AppendFormat(s.date[:0], http.TimeFormat)
		_ = client.SetWriteDeadline(now.Add(WriteTimeout))
	}

	b := strconv.AppendInt(append(client.space, "HTTP/1.1 "...), int64(status), 10)
	b = append(append(b, ' '), http.StatusText(status)...)
	b = append(append(b, "\r\nDate: "...), client.dates.date...)
	for i, v := range values {
		if v != "" {
			b = append(append(append(append(b, "\r\n"...), names[i]...), ": "...), v...)
		}
	}
	b = append(b, "\r\n\r\n"...)

	if headOnly {
		client.dates.unix = 0 // the caller sets write deadlines of its own
	} else {
		b = append(b, body...)
	}

	if _, err := client.Conn.Write(b); err != nil {
		MarkLast(client.header)
	}
}

// setHeaders sets the headers that have a value. h keeps values.
func setHeaders(h http.Header, names, values []string) {
	for i, name := range names {
		if values[i] != "" {
			h[name] = values[i : i+1 : i+1]
		}
		if i > 0 && values[i] != "" && names[i-1] == name { // the second of its name
			h[name] = values[i-1 : i+1 : i+1]
		}
	}
}
