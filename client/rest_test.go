package client

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/fake"
)

// arrival is a request that a scripted gateway has received.
type arrival struct {
	host, key, body string
	header          http.Header
	at              time.Time
}

// inTurn returns a gateway that gives one of the responses to each request, in order.
func inTurn(t *testing.T, responses ...http.HandlerFunc) (http.HandlerFunc, <-chan arrival) {
	script, arrivals := make(chan http.HandlerFunc, len(responses)), make(chan arrival, len(responses))
	for _, respond := range responses {
		script <- respond
	}

	return func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/api/") { // a probe
			w.Header().Set("Connection", "close") // if hangUp got a reused connection, net/http would retry by itself
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		select {
		case respond := <-script:
			var body []byte
			if r.Body != nil { // inProcess passes the client's own request
				body, _ = io.ReadAll(r.Body)
			}
			arrivals <- arrival{r.Host, r.Header.Get("Idempotency-Key"), string(body), r.Header, time.Now()}
			respond(w, r)
		default:
			t.Error("one request too many")
		}
	}, arrivals
}

// scripted returns a client of n gateways, which share the responses as in inTurn. Its attempts do not time out, since
// a repeated one would take the next response.
func scripted(t *testing.T, n int, options Options, responses ...http.HandlerFunc) (*Client, <-chan arrival) {
	gateway, arrivals := inTurn(t, responses...)
	options.AttemptTimeout = fake.MaxWait

	var urls []string
	for range n {
		server := httptest.NewServer(gateway)
		t.Cleanup(server.Close)
		urls = append(urls, server.URL)
	}

	c, err := Connect(t.Context(), strings.Join(urls, ","), options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c, arrivals
}

func respond(status int, retryAfter, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", retryAfter)
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}

func hangUp(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

const (
	notExecuted = `{"detail":"overloaded"}`
	mayBeDone   = `{"detail":"db-0 is silent; the write may have been applied or may still be applied later","code":"uncertain"}`
)

func TestRetriesKeepTheKeyAndHonourRetryAfter(t *testing.T) {
	t.Parallel()
	created := respond(201, "", `{"id":"a"}`)
	c, arrivals := scripted(t, 2, Options{}, respond(429, "1", notExecuted), hangUp, created)
	if _, err := c.Create(t.Context(), User{}); err != nil {
		t.Fatal(err)
	}

	first, second, third := <-arrivals, <-arrivals, <-arrivals
	if first.key == "" || second.key != first.key || third.key != first.key || third.body != first.body {
		t.Errorf("the attempts differ: %+v, %+v, %+v", first, second, third)
	}
	if second.host == first.host || third.host != first.host || third.at.Sub(first.at) < time.Second {
		t.Errorf("want the other gateway, and the first again after a second: %+v, %+v, %+v", first, second, third)
	}
}

func TestASilentGatewayIsLeft(t *testing.T) {
	deleted := respond(204, "", "")
	gateway, arrivals := inTurn(t, hang, deleted, deleted)
	withGateways(t, inProcess(gateway), func(t *testing.T, c *Client) {
		if err := errors.Join(c.Delete(t.Context(), "a"), c.Delete(t.Context(), "b")); err != nil {
			t.Fatal(err)
		}
	})

	if silent, second, third := <-arrivals, <-arrivals, <-arrivals; second.host == silent.host || third.host != second.host {
		t.Errorf("got requests at %s, %s and %s", silent.host, second.host, third.host)
	}
}

func TestAFailedWriteSaysWhetherItMayHaveBeenApplied(t *testing.T) {
	t.Parallel()
	missing := respond(404, "", `{"detail":"user a not found","code":"user_not_found"}`)
	for name, c := range map[string]struct {
		responses []http.HandlerFunc
		class     error
		uncertain bool
	}{
		"not executed":           {[]http.HandlerFunc{respond(503, "60", notExecuted)}, ErrUnavailable, false},
		"perhaps executed":       {[]http.HandlerFunc{respond(503, "60", mayBeDone)}, ErrUnavailable, true},
		"a proxy's error":        {[]http.HandlerFunc{respond(503, "60", "<html>")}, ErrUnavailable, true},
		"denied":                 {[]http.HandlerFunc{respond(401, "", `{"detail":"no token"}`)}, ErrDenied, false},
		"rejected after a limit": {[]http.HandlerFunc{respond(429, "", notExecuted), missing}, ErrNotFound, false},
		"rejected after a break": {[]http.HandlerFunc{hangUp, missing}, ErrNotFound, true},
	} {
		// After a first request, net/http itself repeats one whose connection breaks.
		client, _ := scripted(t, 1, Options{}, append([]http.HandlerFunc{missing}, c.responses...)...)
		if _, err := client.Get(t.Context(), "a"); !errors.Is(err, ErrNotFound) {
			t.Fatalf("%s: the first request got %v", name, err)
		}

		if err := client.Delete(t.Context(), "a"); !errors.Is(err, c.class) || errors.Is(err, ErrUncertain) != c.uncertain {
			t.Errorf("%s: got %v, want %v and uncertain = %t", name, err, c.class, c.uncertain)
		}
	}
}

func TestABatchRepeatsOnlyWhatWasNotApplied(t *testing.T) {
	t.Parallel()
	lines := fmt.Sprintf(`{"status":204} {"status":503,"problem":%s} {"status":503,"problem":%s}`, notExecuted, mayBeDone)
	c, arrivals := scripted(t, 2, Options{}, respond(503, "", notExecuted), respond(200, "", lines),
		respond(200, "", `{"status":204}`))

	results, _ := c.Batch(t.Context(), OpDelete("a"), OpDelete("b"), OpDelete("c"))
	if results[0].Err != nil || results[1].Err != nil || !errors.Is(results[2].Err, ErrUncertain) {
		t.Errorf("got %+v", results)
	}

	first, second, third := <-arrivals, <-arrivals, <-arrivals
	if second.body != first.body || third.body != `{"op":"delete","user":{"id":"b"}}`+"\n" {
		t.Errorf("sent %q, %q and %q", first.body, second.body, third.body)
	}
}

func TestABatchStopsAtAnOutage(t *testing.T) {
	c, _ := scripted(t, 1, Options{}, respond(503, "60", notExecuted))

	results, _ := c.Batch(t.Context(), OpDelete("a"), OpDelete("b"), OpDelete("a"))
	if last := results[2]; last.ID != "a" || !errors.Is(last.Err, ErrUnavailable) || errors.Is(last.Err, ErrUncertain) {
		t.Errorf("got %+v", results)
	}
}

func TestUniqueFieldsFailsOverAndDoesNotGuess(t *testing.T) {
	lists := func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Tandem-Unique", "email") }
	c, arrivals := scripted(t, 2, Options{}, respond(503, "", notExecuted), lists, respond(200, "", `{"count":0}`))

	if fields, err := c.UniqueFields(t.Context()); fmt.Sprint(fields) != "[email]" {
		t.Fatalf("got %q, %v, want email", fields, err)
	}
	if first, second := <-arrivals, <-arrivals; first.host == second.host {
		t.Errorf("both attempts went to %s", first.host)
	}
	if _, err := c.UniqueFields(t.Context()); !errors.Is(err, ErrInvalid) {
		t.Errorf("from a gateway that lists no fields: got %v, want ErrInvalid", err)
	}
}

func TestErrorsDoNotSpeakOfHTTP(t *testing.T) {
	c, _ := scripted(t, 1, Options{},
		respond(412, "", `{"detail":"If-Match does not match the user's current version, which is in the ETag header"}`),
		respond(401, "", `{"detail":"missing token; expected the header Authorization: Bearer TOKEN"}`),
		respond(410, "", `{"detail":"resume with on_gap=copy"}`))
	check := func(err error, want string) {
		t.Helper()
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "header") {
			t.Errorf("got %q, want %q and no header", got, want)
		}
	}

	check(c.Delete(t.Context(), "a", IfExists()), "has changed")
	check(c.Delete(t.Context(), "a"), "Options.Token")
	for _, err := range c.Changes(t.Context(), Feed{}) {
		check(err, "Feed.CopyOnGap")
	}
	for _, err := range c.List(t.Context(), Query{After: "not an id"}) {
		check(err, "after: ")
	}
}

func TestAnErrorHasTheGatewaysCode(t *testing.T) {
	c, _ := scripted(t, 1, Options{}, respond(400, "", `{"detail":"email has no index","code":"no_index"}`))

	_, err := c.GetByEmail(t.Context(), "a")
	if e, _ := errors.AsType[Error](err); e.Class != ErrInvalid || e.Code != "no_index" {
		t.Errorf("got %#v", err)
	}
}

func TestErrorsQuoteDataThatLooksLikeFlags(t *testing.T) {
	const data = "tom--cat.api--gateway.TANDEM_TOKEN"
	for _, status := range []int{400, 403, 404, 409} {
		detail := "user " + data + " has 100%s on_gap=copy"
		c, _ := scripted(t, 1, Options{}, respond(status, "", `{"detail":"`+detail+`"}`))
		if _, err := c.Get(t.Context(), data); !strings.HasSuffix(fmt.Sprint(err), detail) {
			t.Errorf("%d: got %v, want %q", status, err, detail)
		}
	}

	path := filepath.Join(t.TempDir(), data)
	if err := os.WriteFile(path, []byte("two\nlines"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, options := range map[string]Options{"Options.TokenFile ": {TokenFile: path}, "Options.CAFile: ": {CAFile: path}} {
		if _, err := Connect(t.Context(), "http://127.0.0.1:1", options); !strings.Contains(fmt.Sprint(err), name+path) {
			t.Errorf("got %v, want %q", err, name+path)
		}
	}
}

func TestATokenFromAPipeGoesToEveryGateway(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	fmt.Fprintln(w, "piped")
	w.Close()

	c, arrivals := scripted(t, 2, Options{TokenFile: fmt.Sprint("/dev/fd/", r.Fd())},
		hangUp, respond(204, "", ""))
	if err := c.Delete(t.Context(), "ada"); err != nil {
		t.Fatal(err)
	}

	for range 2 {
		if a := <-arrivals; a.header.Get("Authorization") != "Bearer piped" {
			t.Errorf("%s got %q", a.host, a.header.Get("Authorization"))
		}
	}
}

func TestAQueryHasItsSource(t *testing.T) {
	scanned := func(body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Tandem-Source", "scan")
			w.Header().Set("Tandem-Scan", "missing_index; an index on attributes.%C3%A5r would serve it")
			fmt.Fprint(w, body)
		}
	}
	c, _ := scripted(t, 1, Options{}, scanned("[]"), scanned(`{"count":3}`))
	want := Source{"scan", "missing_index", "an index on attributes.år would serve it"}

	if page, err := c.Page(t.Context(), Query{}); err != nil || page.Source != want {
		t.Errorf("a page: got %+v and %v", page.Source, err)
	}
	if n, got, err := c.CountWithSource(t.Context(), Query{}); err != nil || n != 3 || got != want {
		t.Errorf("a count: got %d, %+v and %v", n, got, err)
	}
}

func TestARefusedScanIsNotRepeated(t *testing.T) {
	c, _ := scripted(t, 2, Options{}, respond(http.StatusBadRequest, "", `{"detail":"why","code":"scan_refused"}`))
	if _, err := c.Page(t.Context(), Query{Filter: "name=a", NoScan: true}); !errors.Is(err, ErrScanRefused) {
		t.Errorf("got %v, want %v", err, ErrScanRefused)
	}
}

func TestLocalSchemeDoesNotExposeATokenElsewhere(t *testing.T) {
	for urls, refused := range map[string]bool{"http://localhost:1,gw-1:1": true, "http://localhost:1,127.0.0.1:2": false,
		"http://gw-0:1,gw-1:1": false, "https://localhost:1,gw-1:1": false, "http://localhost:1,http://gw-1:1": false} {
		if _, err := connectREST(t.Context(), urls, Options{Token: "secret"}); (err != nil) != refused {
			t.Errorf("%s: got %v", urls, err)
		}
	}
}
