package target

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"net"
	"net/http"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/workload"
)

// MaxResponseSize is how much of an answer is read: more than a page of the largest size.
const MaxResponseSize = 64 << 20

// Client is the way to a target. It is never changed. Close gives it back; when Early is closed no more pages are
// fetched.
type Client struct {
	HTTP        *http.Client
	URL         string // URL without a slash at its end
	Unsupported Unsupported
	Timeout     time.Duration
	Start       time.Time
	Early       <-chan struct{}
	Close       func()
}

// NewClient makes the way to a target with so many connections; without keepAlive each request has a connection of its
// own. No proxy that the environment names is between: its time would be taken for the target's. A connection that is
// not used is closed before a gateway would (after 2 minutes), so that no request meets its end. HTTP/2 is not spoken:
// a request has a connection for itself, and its time is its own.
func NewClient(at Service, connections int, keepAlive bool, timeout time.Duration, begin time.Time) Client {
	quit := make(chan struct{})
	host, port := HostPort(at.URL)
	dial := dialTo(host, port, timeout, net.DefaultResolver.LookupHost, quit)
	transport := &http.Transport{DialContext: dial, MaxIdleConns: connections, MaxIdleConnsPerHost: connections,
		MaxConnsPerHost: connections, DisableKeepAlives: !keepAlive, DisableCompression: true, IdleConnTimeout: time.Minute,
		TLSClientConfig: &tls.Config{RootCAs: at.Roots, MinVersion: tls.VersionTLS12}}
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	closing := func() {
		close(quit)
		transport.CloseIdleConnections()
	}
	way := &http.Client{Transport: transport, CheckRedirect: noRedirect}
	if len(at.Header) > 0 || at.Fields != nil {
		way.Transport = dialect{at, transport}
	}
	return Client{way, strings.TrimSuffix(at.URL, "/"), at.Unsupported, timeout, begin, nil, closing}
}

// partial is a user of which only some fields are sent.
type partial struct {
	ID    string `json:"id"`
	Name  string `json:"name,omitempty"`
	Email string `json:"email,omitempty"`
	Group int64  `json:"group,omitempty"`
}

// request makes the HTTP request of an operation; users is how many a list has to do with.
func request(c Client, op workload.Operation, match string, users uint64) (*http.Request, error) {
	method, path, body := http.MethodGet, "/api/user/"+op.User.ID, ""
	var content any
	switch op.Kind {
	case workload.OpCreate:
		method, path, content = http.MethodPost, "/api/user/", op.User
	case workload.OpUpdate:
		method, path, content = http.MethodPut, "/api/user/", partial(op.User)
	case workload.OpDelete:
		method = http.MethodDelete
	case workload.OpCount:
		path = "/api/user/count"
	case workload.OpList:
		offset, _ := bits.Mul64(op.Offset, users)
		path = fmt.Sprintf("/api/user?offset=%d&limit=%d", offset, op.Limit)
	}
	if content != nil {
		text, err := json.Marshal(content)
		if err != nil {
			return nil, err
		}
		body = string(text)
	}
	r, err := http.NewRequest(method, c.URL+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if content != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	if match != "" {
		r.Header.Set("If-Match", match)
	}
	return r, nil
}

// Send sends the request of an operation and returns what became of it; phase and intended start are the caller's.
func Send(c Client, op workload.Operation, match string, users uint64) Sample {
	s := Sample{Op: op, Match: match}
	ctx, cancel := context.WithTimeout(context.Background(), c.Timeout)
	defer cancel()
	s.Sent = time.Since(c.Start)
	r, err := request(c, op, match, users)
	var said *http.Response
	if err == nil {
		said, err = c.HTTP.Do(r.WithContext(ctx))
	}
	var body []byte
	if err == nil {
		body, err = io.ReadAll(io.LimitReader(said.Body, MaxResponseSize))
		said.Body.Close()
	}
	s.Done = time.Since(c.Start)
	if err != nil {
		s.Failed, s.Blame = true, cluster.Blame(err)
		s.Timeout = s.Blame == cluster.OfTarget && errors.Is(err, context.DeadlineExceeded)
		if s.Err = "timeout"; !s.Timeout {
			s.Err = FailureReason(err)
		}
		return s
	}
	s.Status = said.StatusCode
	return ParseResponse(s, Response{said.Header, body, c.Unsupported}, said.Status)
}

// ErrUnreachable is the class of a target that does not answer.
var ErrUnreachable = errors.New("the target does not answer")
