package target

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/rig"
	"tandem/bench/workload"
	"tandem/client"
)

// MaxResponseSize limits how much of a response body is read. It exceeds the largest possible page.
const MaxResponseSize = 64 << 20

// Client sends requests to one service. It is safe for concurrent use.
type Client struct {
	HTTP        *http.Client
	URL         string // the service's base URL, without a trailing slash
	Unsupported Unsupported
	Timeout     time.Duration
	Start       time.Time // the time that the times in a Sample are measured from
	Close       func()    // releases the connections and stops DNS lookups

	Direct *client.Client // if set, Send uses it instead of HTTP; see ConnectDirect
}

// NewClient returns a client that opens at most the given number of connections. Without keepAlive, each request uses a
// new connection.
//
// To measure only the target's latency, the client ignores proxy settings in the environment, and does not use HTTP/2,
// where requests would share a connection.
func NewClient(service Service, connections int, keepAlive bool, timeout time.Duration, start time.Time) Client {
	quit := make(chan struct{})
	host, port := HostPort(service.URL)

	transport := &http.Transport{
		DialContext:         newDialer(host, port, timeout, net.DefaultResolver.LookupHost, quit),
		MaxIdleConns:        connections,
		MaxIdleConnsPerHost: connections,
		MaxConnsPerHost:     connections,
		DisableKeepAlives:   !keepAlive,
		DisableCompression:  true,
		// Close idle connections before the gateway does (after two minutes), so that no request races with its close.
		IdleConnTimeout: time.Minute,
		TLSClientConfig: &tls.Config{RootCAs: service.Roots, MinVersion: tls.VersionTLS12},
	}

	web := &http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	if len(service.Header) > 0 || service.Fields != nil {
		web.Transport = dialect{service, transport}
	}

	return Client{
		HTTP:        web,
		URL:         strings.TrimSuffix(service.URL, "/"),
		Unsupported: service.Unsupported,
		Timeout:     timeout,
		Start:       start,
		Close: func() {
			close(quit)
			transport.CloseIdleConnections()
		},
	}
}

// Send performs an operation and returns its sample; the caller must set Phase and Intended. match is the If-Match
// header, if any. users is the current number of users; a list's op.Offset is a fraction of that number.
func Send(c Client, op workload.Operation, match string, users uint64) Sample {
	ctx, cancel := context.WithTimeout(context.Background(), c.Timeout)
	defer cancel()

	s := Sample{Op: op, Match: match, Sent: time.Since(c.Start)}
	if c.Direct != nil {
		s = sendDirect(ctx, c.Direct, s)
		s.Done = time.Since(c.Start)
		return s
	}

	var response *http.Response
	var body []byte
	request, err := newRequest(ctx, c.URL, op, match, users)
	if err == nil {
		response, body, err = fetch(c, request)
	}
	s.Done = time.Since(c.Start)

	if err != nil {
		s.Failed = true
		s.Blame = cluster.Blame(err)
		s.Timeout = s.Blame == cluster.OfTarget && errors.Is(err, context.DeadlineExceeded)
		if s.Timeout {
			s.Err = "timeout"
		} else {
			s.Err = FailureReason(err)
		}
		return s
	}

	s.Status = response.StatusCode
	return ParseResponse(s, Response{response.Header, body, c.Unsupported}, response.Status)
}

// newRequest builds the HTTP request for an operation. See Send for match and users.
func newRequest(ctx context.Context, baseURL string, op workload.Operation, match string,
	users uint64) (*http.Request, error) {
	method := http.MethodGet
	path := "/api/user/"
	u := ToJSON(op.User)
	var content any

	switch op.Kind {
	case workload.OpCreate:
		method = http.MethodPost
		content = u
	case workload.OpUpdate:
		method = http.MethodPut
		content = updateOf(op)
		if op.Change.Credits != 0 { // a PUT may not increment
			method = http.MethodPatch
			path += op.User.ID
		}
	case workload.OpDelete:
		method = http.MethodDelete
		path += op.User.ID
	case workload.OpCount:
		path += "count"
	case workload.OpLookup:
		field, value := workload.Sought(op)
		path = "/api/user?" + field + "=" + url.QueryEscape(value)
		if u.Group != 0 {
			path = fmt.Sprintf("/api/user?email=%s&group=%d", url.QueryEscape(u.Email), u.Group)
		}
	case workload.OpList:
		offset, _ := bits.Mul64(op.Offset, users)
		path = fmt.Sprintf("/api/user?offset=%d&limit=%d", offset, op.Limit)
	default:
		path += op.User.ID
	}
	if filter := workload.Filter(op.Change); filter != "" {
		path += "?if=" + url.QueryEscape(filter)
	}

	body := ""
	if content != nil {
		encoded, err := json.Marshal(content)
		if err != nil {
			return nil, err
		}
		body = string(encoded)
	}

	request, err := http.NewRequestWithContext(ctx, method, baseURL+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if content != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	if match != "" {
		request.Header.Set("If-Match", match)
	}

	return request, nil
}

// Fetch sends a request without a body, and returns the response and its body. A status other than 2xx is also
// an error.
func Fetch(c Client, method, url string, timeout time.Duration) (*http.Response, []byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()

	request, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return nil, nil, err
	}
	response, body, err := fetch(c, request)
	if err == nil && response.StatusCode/100 != 2 {
		err = fmt.Errorf("%s: %.300s", response.Status, bytes.TrimSpace(body))
	}
	return response, body, err
}

// fetch sends a request, then reads and closes the response body.
func fetch(c Client, request *http.Request) (*http.Response, []byte, error) {
	response, err := c.HTTP.Do(request)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(io.LimitReader(response.Body, MaxResponseSize))
	return response, body, err
}

// PageTimeout is the timeout of the request for one page of users. It outlasts a gateway's retries.
const PageTimeout = 10 * time.Second

// FetchPage gets a page of users, unless ctx has ended. It also returns the response, for NextPage.
func FetchPage(ctx context.Context, c Client, url string) ([]workload.User, *http.Response, error) {
	if err := rig.Interrupted(ctx); err != nil {
		return nil, nil, err
	}

	response, body, err := Fetch(c, http.MethodGet, url, PageTimeout)
	if err != nil {
		return nil, response, err
	}

	page, err := decodeUsers(body)
	return page, response, err
}

// NextPage returns the URL of the response's rel="next" link, or "" if it has none. A relative link is resolved against
// the request's URL (RFC 8288, section 3.2; RFC 3986, section 5).
func NextPage(response *http.Response) string {
	for _, header := range response.Header.Values("Link") {
		for link := range strings.SplitSeq(header, ",") {
			reference, params, _ := strings.Cut(strings.TrimSpace(link), ">;")
			if !strings.Contains(params, `rel="next"`) {
				continue
			}

			if next, err := response.Request.URL.Parse(strings.TrimPrefix(reference, "<")); err == nil {
				return next.String()
			}
		}
	}

	return ""
}

// ErrUnreachable means that the target returned no usable response.
var ErrUnreachable = errors.New("target unreachable")

// FailureReason describes a request error without its URL or port, so that equal failures are counted together.
func FailureReason(err error) string {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Err != nil {
		return op.Op + ": " + op.Err.Error()
	}

	if inner := errors.Unwrap(err); inner != nil {
		return inner.Error()
	}

	return err.Error()
}

// WithBlame prefixes a failure reason with "local error" or "network error", unless the target caused the failure.
func WithBlame(party cluster.Party, reason string) string {
	switch party {
	case cluster.OfGenerator:
		return "local error: " + reason
	case cluster.OfNetwork:
		return "network error: " + reason
	}
	return reason
}
