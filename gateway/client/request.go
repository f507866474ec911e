package client

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/google/uuid"

	"tandem/gateway/api"
)

const (
	// retryWindow is how long after a request's first attempt a retry may still start. The nodes remember an
	// Idempotency-Key for 10 s, so a retry within this window cannot apply a write twice.
	retryWindow = 4 * time.Second

	retryPause = 250 * time.Millisecond // wait before a retry, unless Retry-After asks for longer

	// maxPageBytes limits the size of a response body. It fits 1,000 users of the largest size, even if every byte is
	// escaped.
	maxPageBytes = 128 << 20
)

// uncertainWrite is the warning about a failed write whose outcome is unknown. A gateway uses the same words.
const uncertainWrite = "the write may have been applied"

// temporaryStatuses are the HTTP statuses after which the same request may succeed a moment later.
var temporaryStatuses = []int{http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusBadGateway,
	http.StatusServiceUnavailable, http.StatusGatewayTimeout}

// request describes a REST request that send may repeat.
type request struct {
	method, path string
	body         any    // sent as JSON, unless it is nil
	ifMatch      string // value of the If-Match header; "" for none
	success      int    // the expected status

	changesNothing bool // the request is a dry run
}

// reply is a successful response.
type reply struct {
	header http.Header
	body   []byte
}

// refusal is a response with an error status.
type refusal struct {
	status     int
	retryAfter time.Duration
	text       string
}

func (r refusal) Error() string { return r.text }

// StatusOf returns the HTTP status with which the gateway rejected a request. It returns 0 for any other error, and for
// the errors of Status, Purge, ListUsers and PostBatch, which do not keep the status.
func StatusOf(err error) int {
	refused, _ := errors.AsType[refusal](err)
	return refused.status
}

// send sends a request, and repeats it after temporary failures. All attempts at a write have the same Idempotency-Key,
// so it is applied at most once. If the first attempt cannot connect, send does not retry.
func send(c Client, r request) (reply, error) {
	prepared, err := prepare(c, r)
	if err != nil {
		return reply{}, err
	}

	start := time.Now()
	mayBeApplied := false

	for attempt := 0; ; attempt++ {
		answer, err := sendOnce(c, prepared, r.success)
		if err == nil {
			return answer, nil
		}

		refused, isRefusal := errors.AsType[refusal](err)
		failed, isNetwork := errors.AsType[*net.OpError](err)
		notConnected := isNetwork && (failed.Op == "dial" || failed.Op == "proxyconnect")
		isFinal := errors.Is(err, ErrPermanent) || isRefusal && !slices.Contains(temporaryStatuses, refused.status)
		if !isFinal && !notConnected && refused.status != http.StatusTooManyRequests {
			mayBeApplied = r.method != http.MethodGet && !r.changesNothing
		}

		pause := max(retryPause, refused.retryAfter)
		if !isFinal && !(notConnected && attempt == 0) && time.Since(start)+pause < retryWindow {
			time.Sleep(pause)
			continue
		}

		if notConnected {
			err = fmt.Errorf("cannot reach the gateway at %s (--gateway): %w", prepared.URL.Host, failed)
		}
		// Append the warning, unless the gateway's error already includes it.
		if mayBeApplied && !strings.Contains(err.Error(), uncertainWrite) {
			err = fmt.Errorf("%w; %s", err, uncertainWrite)
		}

		return reply{}, err
	}
}

// prepare returns the HTTP request that every attempt copies.
func prepare(c Client, r request) (*http.Request, error) {
	var body []byte
	header := http.Header{}

	if r.body != nil {
		encoded, err := json.Marshal(r.body)
		if err != nil {
			return nil, err
		}
		body = encoded
		header.Set("Content-Type", "application/json")
	}
	if r.method != http.MethodGet {
		header.Set("Idempotency-Key", uuid.NewString())
	} else {
		header.Set("Cache-Control", "no-cache") // a gateway with aggregators could otherwise return a stale user
	}
	if r.ifMatch != "" {
		header.Set("If-Match", r.ifMatch)
	}

	prepared, err := http.NewRequest(r.method, c.base+r.path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	prepared.Header = header

	return prepared, nil
}

// sendOnce makes one attempt.
func sendOnce(c Client, prepared *http.Request, success int) (reply, error) {
	transport := c.http.Transport.(gatewayTransport)
	transport.RoundTripper = refusalTransport{transport.RoundTripper}
	sender := http.Client{Timeout: c.http.Timeout, Transport: transport}

	attempt := prepared.Clone(prepared.Context())
	attempt.Body, _ = prepared.GetBody() // cannot fail: the body is in memory
	response, err := sender.Do(attempt)
	if refused, isRefusal := errors.AsType[refusal](err); isRefusal {
		return reply{}, refused // drop the method and URL that http.Client adds to the error
	}
	if err != nil {
		return reply{}, err
	}
	defer response.Body.Close()

	// http.Client follows a 301 or 302 redirect of a write with a GET. That GET may succeed although nothing was
	// written.
	if response.Request.Method != prepared.Method {
		return reply{}, refusal{text: "the request was redirected to " + response.Request.URL.Redacted() +
			"; give the gateway's final URL (--gateway)"}
	}
	if response.StatusCode != success {
		return reply{}, refusal{text: "the server is not a gateway (--gateway): it returned " + response.Status}
	}

	body, err := io.ReadAll(io.LimitReader(response.Body, maxPageBytes))

	return reply{response.Header, body}, err
}

// refusalTransport turns error responses into errors of type refusal. These keep the status and Retry-After, which
// gatewayTransport's own errors would lose.
type refusalTransport struct{ http.RoundTripper }

func (t refusalTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(r)
	if err != nil || response.StatusCode < http.StatusBadRequest {
		return response, err
	}
	defer response.Body.Close()

	return nil, readRefusal(response)
}

// readRefusal describes a response with an error status.
func readRefusal(response *http.Response) refusal {
	var problem struct {
		Detail string
		Errors []api.FieldError
	}
	body := io.LimitReader(response.Body, MaxResponseBytes)
	_ = json.UnmarshalRead(body, &problem, json.MatchCaseInsensitiveNames(true)) // a proxy may send no JSON

	text := problem.Detail
	for _, field := range problem.Errors {
		text += "; " + field.Field + ": " + field.Detail
	}
	if text == "" {
		text = "the server returned " + response.Status
	}

	status := response.StatusCode
	switch {
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		text = "a token with a sufficient role is required (--token-file or TANDEM_TOKEN): " + text
	case status == http.StatusNotFound && !strings.HasPrefix(text, "user "): // 404, but not for a missing user
		return refusal{text: "no gateway at " + response.Request.URL.Redacted() + " (--gateway): " + text}
	}

	seconds, _ := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 16) // 0 if the header is absent or a date

	return refusal{status, time.Duration(seconds) * time.Second, text}
}
