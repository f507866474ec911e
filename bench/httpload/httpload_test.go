package httpload

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// loadOn starts a server and returns a short Load aimed at it, with request bodies of the given size.
func loadOn(t *testing.T, size int, handler http.HandlerFunc) Load {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)

	request := fmt.Sprintf("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", size, strings.Repeat("n", size))
	return Load{Addr: netip.MustParseAddrPort(server.Listener.Addr().String()), Request: []byte(request), Connections: 8,
		Duration: 300 * time.Millisecond, Budget: time.Minute, Timeout: time.Minute}
}

func allSlots(r Result) (sum Counts) {
	for _, slot := range r.Slots {
		sum = add(sum, slot)
	}

	return sum
}

func TestCountsAgreeWithTheServer(t *testing.T) {
	for name, c := range map[string]struct {
		rate float64
		size int
	}{"closed loop": {0, 10}, "open loop": {1000, 10}, "requests larger than a socket's buffer": {0, 8 << 20}} {
		var requests, good, rejected, failed atomic.Uint64
		load := loadOn(t, c.size, func(w http.ResponseWriter, r *http.Request) {
			if n, _ := io.Copy(io.Discard, r.Body); n != int64(c.size) {
				t.Errorf("%s: got a body of %d bytes, want %d", name, n, c.size)
			}

			switch requests.Add(1) % 5 {
			case 0:
				rejected.Add(1)
				w.Header().Set("Connection", "close")
				w.WriteHeader(http.StatusServiceUnavailable)
			case 1:
				failed.Add(1)
				panic(http.ErrAbortHandler)
			case 2:
				good.Add(1)
				_, _ = w.Write(make([]byte, 100_000)) // chunked, and too large for one read
			default:
				good.Add(1)
			}
		})
		load.Rate = c.rate
		if c.rate > 0 {
			load.TailRate, load.Tail = 100, 100*time.Millisecond
		}

		r, err := Run(load)
		got := allSlots(r)
		if err != nil || got.Sent() == 0 || got.Good != good.Load() || got.Rejected != rejected.Load() ||
			got.Failed != failed.Load() || r.Acknowledged != got.Good {
			t.Errorf("%s: got %+v, %v; want the server's counts: %d good, %d rejected, %d failed", name, got, err, good.Load(), rejected.Load(), failed.Load())
		}

		if c.rate > 0 && (got.Sent()+got.Blocked+got.Skipped != 310 || r.Sent()+r.Blocked+r.Skipped != 300) {
			t.Errorf("%s: got %+v without the tail and %+v with it, want totals of 300 and 310", name, r.Counts, got)
		}
	}
}

func TestVariedRequestsAreEachSentOnce(t *testing.T) {
	var sum atomic.Uint64
	load := loadOn(t, 0, func(_ http.ResponseWriter, r *http.Request) {
		n, _ := strconv.ParseUint(r.URL.Path[1:], 10, 64)
		sum.Add(n)
	})
	load.Vary = func(b []byte, n uint64) []byte { return fmt.Appendf(b, "GET /%d HTTP/1.1\r\nHost: x\r\n\r\n", n+1) }

	r, err := Run(load)
	if n := r.Acknowledged; err != nil || r.Failure != "" || sum.Load() != n*(n+1)/2 {
		t.Errorf("the numbers of %d requests add up to %d (error: %v, failure: %q)", n, sum.Load(), err, r.Failure)
	}
}

func TestOpenLoopDoesNotWaitForUnresponsiveServer(t *testing.T) {
	load := loadOn(t, 0, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	load.Rate, load.Timeout = 1000, 400*time.Millisecond

	r, err := Run(load)
	if err != nil || r.Good != 0 || r.Failed > 8 || r.Failed+r.Blocked+r.Skipped != 300 {
		t.Errorf("got %+v, %v; want at most 8 timeouts, and the rest of the 300 requests not sent", r.Counts, err)
	}
}

func TestLatenessIsBlamedOnTheServerOnlyIfCertain(t *testing.T) {
	const ms = time.Millisecond

	for name, c := range map[string]struct {
		sent, drained time.Duration
		want          Counts
	}{
		"the server was slow":        {0, 990 * ms, Counts{Good: 1, Late: 1}},
		"the request was sent late":  {900 * ms, 990 * ms, Counts{Good: 1, Delayed: 1}},
		"the response was read late": {0, 100 * ms, Counts{Good: 1, Delayed: 1}},
	} {
		l := &loop{load: Load{Budget: 250 * ms}, drained: c.drained}
		if got := classify(l, &conn{sent: c.sent}, http.StatusCreated, time.Second); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
