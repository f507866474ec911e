package client

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/gateway/api"
)

const (
	resetLine    = `{"op":"reset","shard":1}` + "\n"
	behindLine   = `{"op":"checkpoint","token":"a"}` + "\n"
	caughtUpLine = `{"op":"checkpoint","token":"b","caught_up":true}` + "\n"
)

// feedClient returns a client of a gateway whose feed is served by serve.
func feedClient(t *testing.T, serve http.HandlerFunc) Client {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "Bearer secret" {
			w.Header().Set(api.ShardsHeader, "3")
			serve(w, r)
		}
	}))
	t.Cleanup(server.Close)

	c, err := New(Flags{Gateway: server.URL, Token: "secret"}, time.Nanosecond) // the timeout must not apply
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func sending(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, text) }
}

func TestReadFeedEndsWithoutAnErrorOnlyIfComplete(t *testing.T) {
	hang := func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, behindLine)
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}

	for name, c := range map[string]struct {
		serve http.HandlerFunc
		query FeedQuery
		want  error
	}{
		"complete":           {serve: sending(resetLine + caughtUpLine)},
		"empty":              {serve: sending(""), want: ErrTruncated},
		"behind":             {serve: sending(behindLine), want: ErrTruncated},
		"half a line":        {serve: sending(caughtUpLine + `{"op":`), want: ErrTruncated},
		"after a checkpoint": {serve: sending(caughtUpLine + resetLine), want: ErrTruncated},
		"following":          {serve: sending(caughtUpLine), query: FeedQuery{Follow: true}, want: ErrTruncated},
		"stalled":            {serve: hang, query: FeedQuery{Stall: 50 * time.Millisecond}, want: ErrStalled},
		"endless line":       {serve: sending(strings.Repeat("x", 2*api.MaxFeedLineBytes)), want: ErrPermanent},
		"gap line":           {serve: sending(`{"op":"error","problem":{"status":410}}` + "\n"), want: ErrGap},
		"shutdown line":      {serve: sending(`{"op":"error","problem":{"status":503}}` + "\n"), want: ErrBusy},
		"gap status":         {serve: func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(410) }, want: ErrGap},
		"no gateway":         {serve: func(w http.ResponseWriter, _ *http.Request) { clear(w.Header()) }, want: ErrPermanent},
	} {
		var got error
		for _, err := range ReadFeed(t.Context(), feedClient(t, c.serve), c.query) {
			got = err
		}
		if !errors.Is(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestResumeFeedContinuesAtTheNextGateway(t *testing.T) {
	gateways := []Client{feedClient(t, sending(behindLine+resetLine)),
		feedClient(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.RawQuery == "partition=1%2F3&since=a" {
				fmt.Fprint(w, resetLine+caughtUpLine)
			}
		})}

	var got []string
	for item, err := range ResumeFeed(t.Context(), gateways, FeedQuery{Since: "now", Partition: "1/3"}, time.Minute) {
		if err != nil || len(got) > 20 {
			t.Fatal(got, err)
		}
		got = append(got, item.Op)
	}

	want := []string{OpConnected, api.OpCheckpoint, api.OpReset, OpDisconnected, OpConnected, api.OpReset, api.OpCheckpoint}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// While a shard stays unavailable, the feed cannot catch up. ResumeFeed must then give up, although new tokens keep
// arriving.
func TestResumeFeedGivesUp(t *testing.T) {
	gateway := feedClient(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"op":"checkpoint","token":"%sx","unavailable":[1]}`+"\n", r.URL.Query().Get("since"))
	})

	var last error
	connections := 0
	for item, err := range ResumeFeed(t.Context(), []Client{gateway}, FeedQuery{}, time.Millisecond) {
		if last = err; item.Op == OpConnected {
			connections++
		}
		if connections > 2 {
			t.Fatal("the reader does not give up")
		}
	}
	if !errors.Is(last, ErrTruncated) {
		t.Errorf("got %v, want the last failure", last)
	}
}
