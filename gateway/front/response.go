package front

import (
	"bufio"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"
)

// WriteResponse sends a response through the front or net/http, whichever w belongs to. Header names[i] gets values[i],
// and is omitted if that value is empty. To repeat a header, list its name twice in a row. If headOnly is set, only the
// status and headers are sent, and the caller writes the body.
func WriteResponse(w http.ResponseWriter, status int, names, values []string, body []byte, headOnly bool) {
	client, plain := w.(Writer)
	if !plain {
		setHeaders(w.Header(), names, slices.Clone(values))
		w.WriteHeader(status)
		if !headOnly {
			_, _ = w.Write(body) // fails only if the client is gone
		}
		return
	}

	now := time.Now()
	if dates := client.dates; dates.unix != now.Unix() {
		dates.unix = now.Unix()
		dates.date = now.UTC().AppendFormat(dates.date[:0], http.TimeFormat)
		_ = client.SetWriteDeadline(now.Add(WriteTimeout))
	}

	b := append(client.buffer, "HTTP/1.1 "...)
	b = strconv.AppendInt(b, int64(status), 10)
	b = append(b, ' ')
	b = append(b, http.StatusText(status)...)
	b = append(b, "\r\nDate: "...)
	b = append(b, client.dates.date...)
	for i, value := range values {
		if value != "" {
			b = append(append(b, "\r\n"...), names[i]...)
			b = append(append(b, ": "...), value...)
		}
	}
	b = append(b, headEnd...)

	if headOnly {
		// The caller will change the write deadline. Clear the cached date, so that the next response sets the deadline
		// again (see dateCache).
		client.dates.unix = 0
	} else {
		b = append(b, body...)
	}

	if _, err := client.Conn.Write(b); err != nil {
		MarkLast(client.header)
	}
}

// setHeaders sets the headers that have a value. h retains the values slice.
func setHeaders(h http.Header, names, values []string) {
	for i, name := range names {
		if values[i] == "" {
			continue
		}

		first := i
		if isRepeated := i > 0 && names[i-1] == name; isRepeated {
			first = i - 1
		}
		h[name] = slices.Clip(values[first : i+1]) // clipped, so that adding a value cannot overwrite the next header
	}
}

// Writer is the http.ResponseWriter of a request on the fast path. Handlers must respond through WriteResponse.
type Writer struct {
	net.Conn
	header http.Header // set by handlers
	buffer []byte      // reused for each response
	dates  *dateCache
	State  *ConnState
}

// ConnState is what a handler keeps with a connection from one request to the next.
type ConnState struct {
	Workspace any  // memory that the handler reuses between requests; nil at the first request
	Quick     bool // set by the handler if the last request was served quickly; see yieldIfQuick

	in *bufio.Reader // for Prolong
}

// dateCache holds a connection's last Date header. WriteResponse renews the write deadline only when the date changes,
// that is, at most once a second.
type dateCache struct {
	unix int64 // the second that date shows; 0 makes the next response renew the deadline
	date []byte
}

func (c Writer) Header() http.Header { return c.header }

func (c Writer) WriteHeader(int) {}

// Write sends raw bytes. After a failure the connection is closed.
func (c Writer) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err != nil {
		MarkLast(c.header)
	}
	return n, err
}

// MarkLast makes a response the last one of its connection, both for the front and for net/http.
func MarkLast(h http.Header) { h["Connection"] = []string{"close"} }

// IsLast reports whether MarkLast was called for a response.
func IsLast(h http.Header) bool { return h["Connection"] != nil }
