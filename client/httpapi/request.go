package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/google/uuid"

	"tandem/gateway/api"
)

const (
	// RetryWindow is how long after a request's first attempt a retry may still start. The nodes remember an
	// Idempotency-Key for 10 s, so a retry within this window cannot apply a write twice.
	RetryWindow = 4 * time.Second

	retryPause = 250 * time.Millisecond // wait before a retry, unless Retry-After asks for longer

	// MaxResponseBytes limits how much is read of a problem or a health report.
	MaxResponseBytes = 1 << 20

	// maxPageBytes limits any other response, and a batch of the feed. It fits 1,000 users of the largest size, even if
	// every byte is escaped.
	maxPageBytes = 128 << 20
)

// request describes a REST request.
type request struct {
	method, path string
	body         any       // sent as JSON, unless it is nil
	lines        io.Reader // sent as NDJSON, unless it is nil
	ifMatch      string    // value of the If-Match header; "" for none
	success      int       // the expected status; 0 means 200

	changesNothing bool   // the request is a dry run
	noLookup       bool   // sets api.NoLookupHeader
	once           bool   // send must not repeat the request
	endless        bool   // the response is a stream without a time limit
	key            string // value of the Idempotency-Key header, which send chooses
}

// reply is a successful response.
type reply struct {
	header http.Header
	body   []byte
}

// send sends a request, and repeats it after temporary failures. All attempts at a write have the same Idempotency-Key,
// so it is applied at most once. If the first attempt cannot connect, the URL is probably wrong, so send gives up,
// unless the client is from Failover.
func send(c Client, r request) (reply, error) {
	if r.method != http.MethodGet && !r.once { // given a key, net/http repeats a request on a broken connection
		r.key = uuid.NewString()
	}
	isWrite := r.method != http.MethodGet && !r.changesNothing && !r.once
	retries := Retries{Client: c, Start: time.Now()}
	mayBeApplied := false

	for {
		// net/http takes a second connection if the first one breaks, and then reports only how the second fared.
		connections := 0
		trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connections++ }}

		var body []byte
		response, err := open(httptrace.WithClientTrace(c.ctx, trace), NextGateway(&retries), r)
		if err == nil {
			body, err = io.ReadAll(io.LimitReader(response.Body, maxPageBytes))
			response.Body.Close()
		}
		if err == nil {
			return reply{response.Header, body}, nil
		}

		notSent := errors.Is(err, ErrUnreachable)
		wasRepeated := connections > 1 || connections == 1 && notSent
		isInDoubt := wasRepeated || (connections > 0 && MayBeApplied(err))
		mayBeApplied = mayBeApplied || (isWrite && isInDoubt)

		isMistyped := notSent && retries.failures == 0 && c.gateways == nil
		if !r.once && !isMistyped && AwaitRetry(&retries, err) {
			continue
		}
		if mayBeApplied {
			err = Uncertain(err)
		}

		return reply{}, err
	}
}

// open makes one attempt at a request, and returns the response if it has the expected status. The caller must close
// its body. Every request of the package goes through here.
func open(ctx context.Context, c Client, r request) (*http.Response, error) {
	if ctx.Err() != nil {
		return nil, failure{error: context.Cause(ctx), unsent: true}
	}
	prepared, err := prepare(ctx, c, r)
	if err != nil {
		return nil, failure{error: err, permanent: true}
	}

	sender := *c.http
	if r.endless {
		sender.Timeout = 0
	}
	response, err := sender.Do(prepared)
	if err != nil {
		return nil, sendFailure(prepared.URL.Host, err)
	}

	// http.Client follows a 301 or 302 redirect of a write with a GET, which may succeed although nothing was written.
	// A redirect that drops the resume token would restart the feed, and so skip deletions.
	final := response.Request
	isAltered := final.Method != prepared.Method ||
		final.URL.Query().Get("since") != prepared.URL.Query().Get("since")

	switch {
	case response.StatusCode >= http.StatusBadRequest:
		err = refusal(response)
	case isAltered:
		err = failure{permanent: true, error: flagErrorf("the request was redirected to %s; give the gateway's final "+
			"URL (--gateway)", final.URL.Redacted())}
	case response.StatusCode != cmp.Or(r.success, http.StatusOK):
		err = failure{permanent: true, error: flagErrorf("the server is not a gateway (--gateway): it returned %s",
			response.Status)}
	default:
		return response, nil
	}
	response.Body.Close()

	return nil, err
}

// prepare returns the HTTP request for one attempt.
func prepare(ctx context.Context, c Client, r request) (*http.Request, error) {
	body, header := r.lines, http.Header{}
	if r.lines != nil {
		header.Set("Content-Type", api.NDJSON)
	}
	if r.body != nil {
		encoded, err := json.Marshal(r.body)
		if err != nil {
			return nil, err
		}
		body = bytes.NewReader(encoded)
		header.Set("Content-Type", "application/json")
	}

	if r.method == http.MethodGet {
		header.Set("Cache-Control", "no-cache") // a gateway with aggregators could otherwise return a stale user
	}
	if r.key != "" {
		header.Set("Idempotency-Key", r.key)
	}
	if r.noLookup {
		header.Set(api.NoLookupHeader, "true")
	}
	if r.ifMatch != "" {
		header.Set("If-Match", r.ifMatch)
	}
	if r.endless {
		header.Set("Accept-Encoding", "identity") // a proxy that compresses the response would also delay its lines
	}

	prepared, err := http.NewRequestWithContext(ctx, r.method, c.base+r.path, body)
	if err != nil {
		return nil, err
	}
	prepared.Header = header
	prepared.Close = r.endless // HTTP/2 would otherwise send the next attempt over a connection that has gone silent

	return prepared, nil
}
