package bulk

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tandem/cli/internal/command"
	"tandem/client/httpapi"
	"tandem/gateway/gatewaytest/ports"
	"tandem/wire/api"
)

// cancelingLog is a log that cancels a context when the first message is written to it.
type cancelingLog struct {
	text   *bytes.Buffer
	cancel func()
}

func (l cancelingLog) Write(p []byte) (int, error) {
	l.cancel()
	return l.text.Write(p)
}

func TestUnreachableGatewayIsReportedAtTheFirstAttempt(t *testing.T) {
	t.Parallel()
	gateway, _ := httpapi.NewBulk(httpapi.Flags{Gateway: "http://" + ports.Reserve(t)}, command.RequestTimeout)

	ctx, cancel := context.WithCancel(t.Context())
	log := cancelingLog{new(bytes.Buffer), cancel}
	var err error
	for _, err = range Pages[api.User](ctx, gateway, nil, "", MaxPageUsers, log) {
	}
	if err != command.ErrInterrupted || !strings.Contains(log.text.String(), "cannot reach the gateway") {
		t.Errorf("%v: %s", err, log.text)
	}
}

// serveNumbers starts a gateway with three pages, each of which has one user whose id is the page's number. It calls
// before first, and responds only if that returns true.
func serveNumbers(t *testing.T, before func(w http.ResponseWriter, r *http.Request, page int) bool) httpapi.Client {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		last, _ := strconv.Atoi(r.URL.Query().Get("after"))
		page := last + 1
		if page < 3 {
			w.Header().Set("Link", fmt.Sprintf(`</api/user?after=%d>; rel="next"`, page))
		}
		if before(w, r, page) {
			fmt.Fprintf(w, `[{"id":"%d"}]`, page)
		}
	}))
	t.Cleanup(server.Close)
	gateway, _ := httpapi.NewBulk(httpapi.Flags{Gateway: server.URL}, time.Hour)

	return gateway
}

func TestNextPageIsFetchedMeanwhileAndCanceledWithTheLoop(t *testing.T) {
	t.Parallel()
	asked, canceled := make(chan struct{}), make(chan struct{})
	gateway := serveNumbers(t, func(_ http.ResponseWriter, r *http.Request, page int) bool {
		if page == 2 {
			close(asked)
			<-r.Context().Done()
			close(canceled)
		}
		return true
	})

	for page, err := range Pages[api.User](t.Context(), gateway, nil, "", MaxPageUsers, io.Discard) {
		if err != nil || page.Users[0].ID != "1" {
			t.Fatalf("%+v, %v", page, err)
		}
		<-asked
		break
	}
	<-canceled
}

func TestPagesStayInOrderAfterOneThatIsCutOff(t *testing.T) {
	t.Parallel()
	var wasCut atomic.Bool
	gateway := serveNumbers(t, func(w http.ResponseWriter, _ *http.Request, page int) bool {
		isCut := page == 2 && !wasCut.Swap(true)
		if isCut {
			fmt.Fprint(w, `[{"id":"2"},`)
		}
		return !isCut
	})

	for limit, want := range map[string]string{"": "123", "limit=1": "1"} {
		filter, _ := url.ParseQuery(limit)
		got := ""
		for page, err := range Pages[api.User](t.Context(), gateway, filter, "", MaxPageUsers, io.Discard) {
			if err != nil || len(page.Users) != 1 {
				t.Fatalf("%+v, %v", page, err)
			}
			got += page.Users[0].ID
		}
		if got != want {
			t.Errorf("with the filter %q: got the pages %s, want %s", limit, got, want)
		}
	}
}

func TestPageThatTheGatewayCannotFetchInTimeShrinks(t *testing.T) {
	t.Parallel()
	gateway := serveNumbers(t, func(w http.ResponseWriter, r *http.Request, _ int) bool {
		limit, _ := strconv.Atoi(r.FormValue("limit"))
		if limit > 100 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		return limit <= 100
	})

	pages := 0
	for _, err := range Pages[api.User](t.Context(), gateway, nil, "", MaxPageUsers, io.Discard) {
		if err != nil {
			t.Fatal(err)
		}
		pages++
	}
	if pages != 3 {
		t.Errorf("got %d pages, want 3", pages)
	}
}

func TestOnlyAFastLinkDoesWithoutGzip(t *testing.T) {
	t.Parallel()
	encodings := make(chan string, 1)
	gateway := serveNumbers(t, func(_ http.ResponseWriter, r *http.Request, _ int) bool {
		encodings <- r.Header.Get("Accept-Encoding")
		return true
	})

	// Pages of 1 MB, which gzip makes a quarter of that in 10 ms. The link changes its speed after 100 of them.
	for _, c := range []struct{ first, then, minPlain, maxPlain int }{ // in MB/s, and pages
		{1000, 1000, 199, 199},
		{1, 1, 0, 0},
		{5, 5, 0, 0},
		{1000, 1, 100, 101},
		{4, 1000, 1, 60},
	} {
		at, plain := position{}, 0
		for n := range 200 {
			transfer := time.Second / time.Duration([]int{c.first, c.then}[n/100])
			got := <-request[api.User](gateway, position{lead: at.lead})
			got.page.Bytes, got.took = 1e6, transfer/4+10*time.Millisecond
			if <-encodings == "identity" {
				got.took = transfer
				plain++
			}
			at = advance(at, got, 0)
		}
		if plain < c.minPlain || plain > c.maxPlain {
			t.Errorf("%+v: %d pages were uncompressed", c, plain)
		}
	}
}
