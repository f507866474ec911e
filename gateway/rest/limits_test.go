package rest

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/gateway/front"
	"tandem/gateway/gatewaytest"
	"tandem/gateway/gatewaytest/fake"
	"tandem/gateway/metrics"
)

func TestPace(t *testing.T) {
	const every = 100
	due := int64(0)
	for i, c := range []struct{ at, wait int64 }{
		{1000, 0}, {1000, 0}, {1000, 0}, {1000, 100}, {1000, 100}, // a burst of three
		{1099, 1}, {1100, 0}, {1100, 100}, // then one request per interval of 100
		{5000, 0}, {5000, 0}, {5000, 0}, {5000, 100}, // a pause restores at most the burst
	} {
		next, wait := pace(due, c.at, every, 3)
		if due = next; wait != c.wait {
			t.Errorf("%d, at %d: wait %d, expected %d", i, c.at, wait, c.wait)
		}
	}
}

func TestClientKey(t *testing.T) {
	for at, want := range map[string]string{"192.0.2.1:5": "192.0.2.1", "[::ffff:192.0.2.1]:5": "192.0.2.1",
		"[2001:db8:1:2:3::4]:5": "2001:db8:1:2::", "[fe80::1%lo]:5": "fe80::", "[::1]:5": "::", "pipe": "invalid IP"} {
		if got := clientKey(parseRemoteAddr(at)).String(); got != want {
			t.Errorf("%s is known as %s, expected %s", at, got, want)
		}
	}
}

// limited serves a rig's routes with per-client limits, as main does, through the front or through net/http only.
func (r *rig) limited(byFront bool, connections, rate, burst int) string {
	r.T.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		r.T.Fatal(err)
	}
	w := *r.service
	w.Config.ClientConnections, w.Config.ClientRate, w.Config.ClientBurst = connections, rate, burst
	w.clients = startClientLimits(w.Config)
	handler, rest, stopping := LimitRequests(&w, Routes(&w)), LimitConnections(&w, listener), make(chan struct{})
	server := front.NewHTTPServer(handler, slog.New(slog.DiscardHandler))
	if byFront {
		over := (<-chan struct{})(nil)
		rest, over = front.New(handler, rest, slog.New(slog.DiscardHandler), stopping)
		r.T.Cleanup(func() { <-over })
	}
	go func() { _ = server.Serve(front.WithProblemResponses(rest, w.Metrics)) }()
	r.T.Cleanup(func() { close(stopping); server.Close() })
	return listener.Addr().String()
}

// requestOn sends a request on an open connection. It returns status 0 if the connection was closed.
func requestOn(t *testing.T, conn net.Conn, path string) gatewaytest.Result {
	t.Helper()
	_ = conn.SetDeadline(time.Now().Add(fake.MaxWait))
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: x\r\n\r\n", path)
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return gatewaytest.Result{}
	}
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Error(err)
	}
	if answer.Close {
		answer.Header.Set("Connection", "close")
	}
	got := gatewaytest.Result{Status: answer.StatusCode, Header: answer.Header, Body: string(text)}
	asked, _ := http.NewRequest("GET", "http://x"+path, nil)
	gatewaytest.CheckDescribed(t, asked, "", got)
	return got
}

// TestRateLimit covers the front and net/http. Health checks are exempt.
func TestRateLimit(t *testing.T) {
	t.Parallel()
	for _, byFront := range []bool{true, false} {
		r := newRig(t, ample, ample/2)
		address, answered := r.limited(byFront, 0, 1, 3), 0
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		got := requestOn(t, conn, "/api/user/count")
		for ; got.Status == 200 && answered < 1000; answered++ {
			got = requestOn(t, conn, "/api/user/count")
		}
		if gatewaytest.CheckProblem(t, got); got.Status != 429 || got.Header.Get("Retry-After") != "1" || answered < 3 {
			t.Errorf("by the front %t, after %d: %+v", byFront, answered, got)
		}
		for range 10 {
			if got = requestOn(t, conn, "/readyz"); got.Status != 200 {
				t.Errorf("by the front %t, health: %+v", byFront, got)
			}
		}
		if text := r.Must(200, "GET", "/metrics", "").Body; !strings.Contains(text, `tandem_limited_total{limit="requests"} `) {
			t.Error("the metrics do not count it")
		}
	}
}

// TestConnectionLimit checks that a few excess connections get 429 and serve health checks, and that any more are
// closed immediately.
func TestConnectionLimit(t *testing.T) {
	t.Parallel()
	for _, byFront := range []bool{true, false} {
		r := newRig(t, ample, ample/2)
		address, open := r.limited(byFront, 2, 0, 0), []net.Conn{}
		dial := func() net.Conn {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close() })
			return conn
		}
		for i := range 2 + maxExcessConnections {
			open = append(open, dial())
			if got := requestOn(t, open[i], "/livez"); got.Status != 200 {
				t.Fatalf("by the front %t, connection %d: %+v", byFront, i, got)
			}
		}
		if got := requestOn(t, dial(), "/livez"); got.Status != 0 {
			t.Errorf("by the front %t, one too many: %+v", byFront, got)
		}
		if got := requestOn(t, open[1], "/api/user/count"); got.Status != 200 {
			t.Errorf("by the front %t, within the limit: %+v", byFront, got)
		}
		got := requestOn(t, open[2], "/api/user/count")
		if gatewaytest.CheckProblem(t, got); got.Status != 429 || got.Header.Get("Connection") != "close" || got.Header.Get("Retry-After") != "1" {
			t.Errorf("by the front %t, beyond the limit: %+v", byFront, got)
		}
		for _, conn := range open {
			conn.Close()
		}
		if !fake.Eventually(func() bool { return requestOn(t, dial(), "/api/user/count").Status == 200 }) {
			t.Fatalf("by the front %t: the connections that are closed still count", byFront)
		}
	}
}

// Unlike other refusals, that of an excess connection must end it in HTTP/2 too.
func TestExcessHTTP2ConnectionIsClosed(t *testing.T) {
	t.Parallel()
	service := *newRig(t, ample, ample).service
	service.Config.ClientConnections = 1
	service.clients = startClientLimits(service.Config)
	server := httptest.NewUnstartedServer(LimitRequests(&service, Routes(&service)))
	server.Listener, server.EnableHTTP2 = LimitConnections(&service, server.Listener), true
	server.StartTLS()
	defer server.Close()

	transport := server.Client().Transport.(*http.Transport)
	for _, want := range []int{200, 429} {
		conn, err := transport.NewClientConn(t.Context(), "https", server.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()

		got, err := (&http.Client{Transport: conn}).Get(server.URL + "/api/user/count")
		if err != nil || got.ProtoMajor != 2 || got.StatusCode != want {
			t.Fatalf("got %v and the error %v, want %d over HTTP/2", got, err, want)
		}
		got.Body.Close()
		if want == 429 && !fake.Eventually(func() bool { return conn.Err() != nil }) {
			t.Error("the excess connection stays open")
		}
	}
}

// TestManyAddressesTakeLittleMemory checks that old addresses are evicted, and that an IPv6 /64 counts as one client.
func TestManyAddressesTakeLittleMemory(t *testing.T) { synctest.Test(t, testManyAddresses) }

// The clock stands still, so only eviction gives a client a second request.
func testManyAddresses(t *testing.T) {
	w := &Service{Config: Config{ClientRate: 1}, Metrics: metrics.New()}
	w.clients = startClientLimits(w.Config)
	defer close(w.clients)
	handler := LimitRequests(w, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(204) }))
	request := httptest.NewRequest("GET", "/api/user", nil)
	ask := func(from string) int {
		answer := httptest.NewRecorder()
		request.RemoteAddr = from
		handler.ServeHTTP(answer, request)
		return answer.Code
	}
	if first, second := ask("[2001:db8::1]:1"), ask("[2001:db8::2]:1"); first != 204 || second != 429 {
		t.Errorf("%d and %d of one site", first, second)
	}
	for i := range maxRateEntries + 100 {
		if got := ask(fmt.Sprintf("10.%d.%d.%d:1", i>>16, i>>8&255, i&255)); got != 204 {
			t.Fatalf("address %d: %d", i, got)
		}
	}
	if kept, evicted := ask("10.0.0.100:1"), ask("10.0.0.99:1"); kept != 429 || evicted != 204 {
		t.Errorf("got %d for the oldest address that fits and %d for the one before, want 429 and 204", kept, evicted)
	}
}

// TestNoWrappersWithoutLimits checks that the handler and the listener are returned unchanged.
func TestNoWrappersWithoutLimits(t *testing.T) {
	w, handler, listener := &Service{clients: startClientLimits(Config{})}, http.NewServeMux(), &net.TCPListener{}
	if LimitRequests(w, handler) != http.Handler(handler) || LimitConnections(w, listener) != net.Listener(listener) {
		t.Error("something does")
	}
}
