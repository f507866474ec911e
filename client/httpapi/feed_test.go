package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/wire/api"
)

const (
	resetLine    = `{"op":"reset","shard":1}` + "\n"
	behindLine   = `{"op":"checkpoint","token":"a"}` + "\n"
	caughtUpLine = `{"op":"checkpoint","token":"b","caught_up":true}` + "\n"
)

// feedClient returns a client of a server that gives the responses in turn, and then repeats the last.
func feedClient(t *testing.T, responses ...http.HandlerFunc) Client {
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/login" {
			fmt.Fprint(w, "<html>Sign in</html>")
			return
		}
		responses[min(int(requests.Add(1)), len(responses))-1](w, r)
	}))
	t.Cleanup(server.Close)

	c, err := New(Flags{Gateway: server.URL}, time.Nanosecond) // the timeout must not apply
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// sending responds as a gateway whose feed is text.
func sending(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(api.ShardsHeader, "3")
		fmt.Fprint(w, text)
	}
}

func responding(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}

// finishing sends the rest of a feed to a client that resumes after behindLine, and a gap to any other.
func finishing(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Get("since") == "a" {
		sending(resetLine+caughtUpLine)(w, r)
	} else {
		responding(http.StatusGone, `{"detail":"wrong token"}`)(w, r)
	}
}

// followed is all that Follow has yielded.
type followed struct {
	text    string
	broken  []error
	notices []string
	err     error
}

func followAll(t *testing.T, q FeedQuery, gateways ...Client) (got followed) {
	ctx, cancel := context.WithTimeout(t.Context(), fake.MaxWait)
	defer cancel()

	for batch, err := range Follow(ctx, gateways, q) {
		for _, line := range append(batch.Lines, batch.Checkpoint) {
			got.text += string(line.Raw)
		}
		if batch.Broken != nil {
			got.broken = append(got.broken, batch.Broken)
		}
		if batch.Notice != "" {
			got.notices = append(got.notices, batch.Notice)
		}
		got.err = err
	}
	return got
}

func TestFollowOutlastsAnyResponseOnceConnected(t *testing.T) {
	t.Parallel()
	for name, trouble := range map[string]http.HandlerFunc{
		"404":             http.NotFound,
		"400":             responding(400, "<html>"),
		"401":             responding(401, `{"detail":"unknown token"}`),
		"403":             responding(403, "<html>"),
		"a proxy's 410":   responding(410, "<html>"),
		"501":             responding(501, `{"detail":"no feed"}`),
		"502":             responding(502, "<html>"),
		"204":             responding(204, ""),
		"a page":          responding(200, "<html>\n"),
		"a login":         http.RedirectHandler("/login?since=a", http.StatusFound).ServeHTTP,
		"no target":       responding(302, ""),
		"nothing":         sending(""),
		"half a batch":    sending(resetLine),
		"half a line":     sending(resetLine + `{"op":"checkpoint","token":"x"}`),
		"a page mid-line": sending(resetLine + `{"op":<html>` + "\n"),
		"endless line":    sending(strings.Repeat("x", 2*api.MaxFeedLineBytes)),
		"unknown shard":   sending(`{"op":"reset","shard":3}` + "\n" + caughtUpLine),
		"no token":        sending(`{"op":"checkpoint","caught_up":true}` + "\n"),
		"shutdown":        sending(resetLine + `{"op":"error","problem":{"status":503,"detail":"stopping"}}` + "\n"),
		"hang-up":         func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			gateway := feedClient(t, sending(behindLine+resetLine), trouble, trouble, finishing)

			got := followAll(t, FeedQuery{Stall: fake.MaxWait}, gateway)
			if got.err != nil || got.text != behindLine+resetLine+caughtUpLine || len(got.broken) != 3 {
				t.Fatalf("got %+v, want each line once, after three failures", got)
			}
			if n := len(got.notices); n < 2 || n > 3 || got.notices[n-1] != "the feed has resumed" {
				t.Errorf("got the notices %q, want each cause once, and the end of the outage", got.notices)
			}
		})
	}
}

func TestFollowRejectsARedirectThatDropsTheToken(t *testing.T) {
	redirect := http.RedirectHandler(api.FeedPath, http.StatusFound).ServeHTTP
	gateway := feedClient(t, sending(behindLine), redirect, sending(caughtUpLine), finishing)

	if got := followAll(t, FeedQuery{Stall: fake.MaxWait}, gateway); got.text != behindLine+resetLine+caughtUpLine {
		t.Errorf("got %+v, want the feed after the token", got)
	}
}

func TestFollowLeavesASilentGateway(t *testing.T) {
	t.Parallel()
	for name, begin := range map[string]http.HandlerFunc{
		"before the headers": func(http.ResponseWriter, *http.Request) {},
		"in a batch": func(w http.ResponseWriter, r *http.Request) {
			sending(resetLine)(w, r)
			w.(http.Flusher).Flush()
		},
	} {
		silent := feedClient(t, func(w http.ResponseWriter, r *http.Request) {
			begin(w, r)
			<-r.Context().Done()
		})

		got := followAll(t, FeedQuery{Since: "a", Stall: 200 * time.Millisecond}, silent, feedClient(t, finishing))
		if got.err != nil || got.text != resetLine+caughtUpLine || !errors.Is(got.broken[0], ErrStalled) {
			t.Errorf("%s: got %+v, want a stall, and the feed of the next gateway", name, got)
		}
	}
}

func TestFirstConnectionFailsAtOnceUnlessPersistent(t *testing.T) {
	t.Parallel()
	for want, trouble := range map[string]http.HandlerFunc{
		"no gateway at":         http.NotFound,
		"--token-file":          responding(401, `{"detail":"unknown token"}`),
		"is not a gateway with": responding(200, "<html>"),
		"partition: too many":   responding(400, `{"detail":"invalid","errors":[{"field":"partition","detail":"too many"}]}`),
	} {
		got := followAll(t, FeedQuery{}, feedClient(t, trouble))
		if !errors.Is(got.err, ErrPermanent) || !strings.Contains(got.err.Error(), want) || got.broken != nil {
			t.Errorf("got %+v, want %q without a retry", got, want)
		}

		for _, q := range []FeedQuery{{Persist: true}, {Proven: true}} {
			got = followAll(t, q, feedClient(t, trouble, sending(caughtUpLine)))
			if got.err != nil || got.text != caughtUpLine {
				t.Errorf("%s: got %+v with %+v, want the feed", want, got, q)
			}
		}
	}
}

func TestAGapOrAnInvalidTokenAlwaysEndsTheFeed(t *testing.T) {
	q := FeedQuery{Since: "x", Follow: true, Persist: true}

	for _, gap := range []http.HandlerFunc{responding(410, `{"detail":"expired"}`),
		sending(`{"op":"error","problem":{"status":410,"detail":"expired"}}` + "\n")} {
		if got := followAll(t, q, feedClient(t, sending(behindLine), gap)); !errors.Is(got.err, ErrGap) {
			t.Errorf("got %+v, want a gap", got)
		}
	}
	if got := followAll(t, FeedQuery{Cluster: "other"}, feedClient(t, sending(""))); !errors.Is(got.err, ErrGap) {
		t.Errorf("got %+v from another cluster, want a gap", got)
	}
	if got := followAll(t, q, feedClient(t, responding(400, `{"detail":"invalid"}`))); StatusOf(got.err) != 400 {
		t.Errorf("got %+v, want the gateway's 400", got)
	}
}

func TestOnlyTheGatewaysOwnRejectionEndsALongOutage(t *testing.T) {
	expired := failure{error: errors.New("expired"), status: 401, byGateway: true}
	proxy := failure{error: errors.New("proxy"), status: 401}

	for name, c := range map[string]struct {
		query    FeedQuery
		failures []error // one every 40 s
		ends     bool
	}{
		"expired":       {failures: []error{expired, expired, expired}, ends: true},
		"proxy":         {failures: []error{proxy, proxy, proxy}},
		"interrupted":   {failures: []error{expired, ErrTruncated, expired, expired}},
		"persistent":    {failures: []error{expired, expired, expired}, query: FeedQuery{Persist: true}},
		"proven":        {failures: []error{expired, expired, expired}, query: FeedQuery{Proven: true}, ends: true},
		"proven, proxy": {failures: []error{proxy, proxy, proxy}, query: FeedQuery{Proven: true}},
		"impatient":     {failures: []error{proxy, proxy}, query: FeedQuery{Patience: time.Second}, ends: true},
	} {
		f, now := follower{query: c.query, connected: !c.query.Proven}, time.Now()
		for i, err := range c.failures {
			now = now.Add(40 * time.Second)
			if final := judge(&f, err, now); IsDenied(final) != (c.ends && i == len(c.failures)-1) {
				t.Errorf("%s: failure %d ends the feed with %v", name, i, final)
			}
		}
	}
}

// While a shard stays unavailable, the feed cannot catch up. Follow must then give up, although new tokens keep
// arriving.
func TestFollowGivesUp(t *testing.T) {
	gateway := feedClient(t, func(w http.ResponseWriter, r *http.Request) {
		sending(`{"op":"checkpoint","token":"x`+r.URL.Query().Get("since")+`","unavailable":[1]}`+"\n")(w, r)
	})

	got := followAll(t, FeedQuery{Patience: time.Millisecond}, gateway)
	if !errors.Is(got.err, ErrTruncated) || len(got.broken) != 1 {
		t.Errorf("got %+v, want the second failure", got)
	}
}

func TestBatchesTellProgressFromAHeartbeat(t *testing.T) {
	gateway := feedClient(t, sending(`{"op":"checkpoint","token":"a","unavailable":[0,1,2],"copying":[1]}
{"op":"checkpoint","token":"a","copying":[1],"current":[2]}
`), sending(caughtUpLine))

	var got [][3]ShardState
	var firsts []bool
	for b := range Follow(t.Context(), []Client{gateway}, FeedQuery{}) {
		got, firsts = append(got, [3]ShardState{b.StateOf(0), b.StateOf(1), b.StateOf(2)}), append(firsts, b.First)
	}

	none := [3]ShardState{ShardUnavailable, ShardUnavailable, ShardUnavailable}
	want := [][3]ShardState{none, {ShardBehind, ShardCopying, ShardCurrent}, none, {ShardCurrent, ShardCurrent, ShardCurrent}}
	if !slices.Equal(got, want) || !slices.Equal(firsts, []bool{true, false, false, true}) {
		t.Errorf("got %v and %v, want %v", got, firsts, want)
	}
}

func TestNoticesAboutUnavailableShards(t *testing.T) {
	f, start := follower{noticed: map[string]time.Time{}}, time.Now()
	const waiting = "shards [1] are unavailable; waiting"

	for _, step := range []struct {
		second      time.Duration
		unavailable []int
		want        string
	}{{0, []int{1}, ""}, {1, nil, ""}, {5, []int{1}, ""}, {8, []int{1}, waiting}, {9, []int{1}, ""},
		{70, []int{1}, waiting}, {71, nil, "the feed has resumed"}, {72, nil, ""}} {
		batch := Batch{Checkpoint: Line{FeedLine: api.FeedLine{Token: "a", Unavailable: step.unavailable}}}
		if got := advance(&f, batch, start.Add(step.second*time.Second)); got != step.want {
			t.Errorf("at %d s: got %q, want %q", step.second, got, step.want)
		}
	}
}
