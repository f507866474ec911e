package rest

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/gateway/admission"
	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/host"
	"tandem/router"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/wire/api"
)

const (
	deleteLine = `{"op":"delete","user":{"id":"a"}}`

	// longWait is longer than router.Budget, also by the kernel's coarse clock.
	longWait = router.Budget + 100*time.Millisecond
)

// bodyWithHook calls a function before each read.
type bodyWithHook struct {
	io.ReadCloser
	hook func()
}

func (b bodyWithHook) Read(p []byte) (int, error) {
	b.hook()
	return b.ReadCloser.Read(p)
}

func TestAWriteThatHasWaitedIsNotBegunIfItsClientHasLeft(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		path, header, body string

		// isLarge emulates a body that exceeds the socket's buffer: its end arrives only once the gateway reads.
		isLarge bool
		delay   func(*rig) // runs before the handler
	}{
		"a user in its socket":  {"/api/user", "", ada, true, func(*rig) { time.Sleep(longWait) }},
		"a batch in its socket": {"/api/user/batch", "", deleteLine, true, func(*rig) { time.Sleep(longWait) }},
		"for a batch slot": {"/api/user/batch", "", deleteLine, true, func(r *rig) {
			r.service.batches.TryAcquire(batchSlots)
			time.AfterFunc(longWait, func() { r.service.batches.Release(maxLines) })
		}},
		"for its turn": {"/api/user/batch", "Priority: u=7\r\n", deleteLine, false, func(r *rig) {
			began := admission.AwaitTurn(r.service.Gate, 100*admit.TurnLines)
			r.Must(404, "GET", "/api/user/a", "") // bulk work yields only while there is other work
			time.AfterFunc(longWait, func() { admission.EndTurn(r.service.Gate, 100*admit.TurnLines, began) })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newPatientRig(t, 0)
			server := httptest.NewUnstartedServer(nil)
			server.Listener = admission.Listener{Listener: server.Listener}
			conn, err := net.Dial("tcp", server.Listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}

			body := c.body + strings.Repeat(" ", api.SmallBodyBytes)
			fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: test\r\n%sContent-Length: %d\r\n\r\n%s", c.path, c.header,
				len(body)+1, body)

			routes, served := Routes(r.service), make(chan struct{})
			server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
				defer close(served)
				leave := sync.OnceFunc(func() {
					fmt.Fprint(conn, " ")
					conn.Close()
					fake.Eventually(func() bool { return admission.HasLeft(request, admission.PeerOfRequest(request)) })
				})
				if !c.isLarge {
					leave()
				}

				// On the fast path, no context tells the handler.
				request = request.WithContext(context.WithoutCancel(request.Context()))
				request.Body = bodyWithHook{request.Body, leave}
				c.delay(r)
				routes.ServeHTTP(w, request)
			})
			server.Start()
			defer server.Close()

			<-served
			mustHaveSentNoWrite(r)
		})
	}
}

// mustHaveSentNoWrite first reads from each node, so that any write that is still queued at a link arrives.
func mustHaveSentNoWrite(r *rig) {
	r.T.Helper()
	for node := range r.nodes {
		r.Must(404, "GET", "/api/user/"+r.idLedBy(node, "u"), "")
	}
	if writes := writesSeen(r); len(writes) > 0 {
		r.T.Errorf("sent the write %+v", writes[0].Record)
	}
}

// The nodes never serve these requests, so each can end only because its client seems to have left.
func TestAHalfClosedRequestGetsItsTimeAndBlamesNobody(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		target, body string
		fullQueues   []admit.Class
		counted      string
	}{
		"a scan":         {"GET " + countJoses, "", nil, `operation="count",status="499"`},
		"a write":        {"POST /api/user", ada, nil, `operation="create",status="499"`},
		"a batch":        {"POST /api/user/batch", deleteLine, nil, `operation="batch",status="200"`},
		"a queued batch": {"POST /api/user/batch", deleteLine, []admit.Class{admit.Lines}, `operation="batch",status="200"`},
	} {
		for _, version := range []string{"1.1", "1.0"} { // the front serves the first, and net/http the second
			if c.fullQueues != nil && version == "1.1" {
				continue // on the fast path, a request stays queued
			}

			t.Run(name+" in HTTP "+version, func(t *testing.T) {
				t.Parallel()
				r := newPatientRig(t, 0)
				if c.body == "" {
					r.scanForever()
				} else {
					r.hookAll(lackLease)
				}
				for _, class := range c.fullQueues {
					defer r.occupy(class)()
				}

				began := time.Now()
				body := askHalfClosed(r, fmt.Sprintf("%s HTTP/%s\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s", c.target,
					version, len(c.body), c.body))
				if !hasCode(body, api.CodeUnavailable) && !hasCode(body, api.CodeUncertain) ||
					!strings.Contains(body, "the client had closed its side") {
					t.Errorf("got %s", body)
				}
				if took := time.Since(began); took < api.HalfCloseGrace/2 { // the kernel's clock is coarse
					t.Errorf("gave up after %v", took)
				}

				counted := "tandem_requests_total{" + c.counted + "} 1\n"
				if !fake.Eventually(func() bool { return strings.Contains(r.Do("GET", "/metrics", "").Body, counted) }) {
					t.Errorf("the metrics lack %s", counted)
				}
			})
		}
	}
}

func TestAHalfClosedFeedContinues(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	conn := sendHalfClosed(r, "GET "+api.FeedPath+"?since=now&follow=true HTTP/1.0\r\n\r\n")

	// Checkpoints come twice a second, so the fourth is long after the grace.
	lines := bufio.NewScanner(conn)
	for checkpoints := 0; checkpoints < 4; {
		if !lines.Scan() {
			t.Fatalf("the feed ended after %d checkpoints: %v", checkpoints, lines.Err())
		}
		checkpoints += strings.Count(lines.Text(), `"checkpoint"`)
	}

	conn.Close()
	r.mustShow(`tandem_feed_ends_total{reason="client"} 1`)
}

// sendHalfClosed sends a request, and closes the sending side as "nc -N" does.
func sendHalfClosed(r *rig, request string) net.Conn {
	r.T.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(r.URL, "http://"))
	if err != nil {
		r.T.Fatal(err)
	}
	r.T.Cleanup(func() { conn.Close() })

	_ = conn.SetDeadline(time.Now().Add(fake.MaxWait))
	fmt.Fprint(conn, request)
	_ = conn.(*net.TCPConn).CloseWrite()

	return conn
}

// askHalfClosed returns the body of the response to such a request.
func askHalfClosed(r *rig, request string) string {
	r.T.Helper()
	response, err := http.ReadResponse(bufio.NewReader(sendHalfClosed(r, request)), nil)
	if err != nil {
		r.T.Fatal(err)
	}
	body, _ := io.ReadAll(response.Body)

	return string(body)
}

// In HTTP/1, the client may only have closed its side. A canceled stream of HTTP/2 leaves no doubt.
func TestOnlyHTTP1GivesAClosedConnectionTime(t *testing.T) {
	t.Parallel()
	closed, cancel := context.WithCancel(t.Context())
	cancel()

	for major, wantAtOnce := range map[int]bool{1: false, 2: true} {
		request := httptest.NewRequestWithContext(closed, "POST", "/api/user/batch", nil)
		request.ProtoMajor = major
		c := newCall(httptest.NewRecorder(), request, "", shard.RequestID{})
		uploaded := host.Clock()
		startAfterBody(c, 0)

		if got := c.hasLeft(uploaded + int64(router.Budget)); got != wantAtOnce {
			t.Errorf("HTTP/%d: within the budget, the client counts as gone: %v, want %v", major, got, wantAtOnce)
		}
		if !c.hasLeft(host.Clock() + int64(longWait)) {
			t.Errorf("HTTP/%d: after the budget, the client still counts as present", major)
		}
	}
}
