package rest

import (
	"bufio"
	"compress/gzip"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"tandem/gateway/front"
	"tandem/gateway/metrics"
)

func mustParseProxies(t *testing.T, texts ...string) []netip.Prefix {
	t.Helper()
	proxies, err := ParseProxies(texts)
	if err != nil {
		t.Fatal(err)
	}
	return proxies
}

func TestInvalidProxiesAreNamed(t *testing.T) {
	for _, text := range []string{"", "*", "proxy.example", "10.0.0.0/33", "10.0.0.1:80", "10.0.0/8"} {
		if _, err := ParseProxies([]string{"::1", text}); err == nil || !strings.Contains(err.Error(), `"`+text+`"`) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestForwardedClient(t *testing.T) {
	proxies := mustParseProxies(t, "10.1.2.3/8", " 192.0.2.9", "fe80::/10", "::ffff:172.16.0.0/108")
	const proxy = "10.0.0.1:5"

	for _, c := range []struct {
		peer  string
		lines []string
		want  string
	}{
		{proxy, nil, proxy},
		{proxy, []string{"203.0.113.7"}, "203.0.113.7:0"},
		{"192.0.2.8:5", []string{"203.0.113.7"}, "192.0.2.8:5"},
		{"192.0.2.8:5", []string{"203.0.113.7, 10.0.0.2"}, "192.0.2.8:5"},
		{proxy, []string{"198.51.100.1, 203.0.113.7"}, "203.0.113.7:0"},
		{proxy, []string{"10.0.0.3, 203.0.113.7,192.0.2.9"}, "203.0.113.7:0"},
		{proxy, []string{"198.51.100.1", "203.0.113.7", "10.0.0.2"}, "203.0.113.7:0"},
		{proxy, []string{"rubbish, 203.0.113.7 , ,", ""}, "203.0.113.7:0"},
		{proxy, []string{"10.0.0.3, 10.0.0.2"}, "10.0.0.3:0"},
		{proxy, []string{"198.51.100.1, unknown"}, proxy},
		{proxy, []string{"198.51.100.1, unknown, 10.0.0.2"}, "10.0.0.2:0"},
		{proxy, []string{"203.0.113.7:4711"}, "203.0.113.7:0"},
		{proxy, []string{"::ffff:203.0.113.7"}, "203.0.113.7:0"},
		{proxy, []string{"2001:db8::7%zone"}, "[2001:db8::7]:0"},
		{proxy, []string{"[2001:db8::7]"}, "[2001:db8::7]:0"},
		{proxy, []string{"[2001:db8::7]:4711"}, "[2001:db8::7]:0"},
		{"[::ffff:10.0.0.1]:5", []string{"203.0.113.7"}, "203.0.113.7:0"},
		{"[fe80::1%lo]:5", []string{"203.0.113.7"}, "203.0.113.7:0"},
		{"172.16.3.4:5", []string{"203.0.113.7"}, "203.0.113.7:0"},
	} {
		request, got := httptest.NewRequest("GET", "/", nil), ""
		request.RemoteAddr, request.Header["X-Forwarded-For"] = c.peer, c.lines
		TrustProxies(proxies, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = r.RemoteAddr })).
			ServeHTTP(nil, request)
		if got != c.want {
			t.Errorf("%q from %s: found %s, expected %s", c.lines, c.peer, got, c.want)
		}
	}
}

// proxied serves a handler with per-client limits, and trusts this machine as a proxy. It returns a function that opens
// a connection.
func proxied(t *testing.T, byFront bool, config Config, next http.HandlerFunc) (dial func() net.Conn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	config.TrustedProxies = mustParseProxies(t, "127.0.0.1")
	service := &Service{Config: config, Metrics: metrics.New(), clients: startClientLimits(config)}

	handler, log := TrustProxies(config.TrustedProxies, LimitRequests(service, next)), slog.New(slog.DiscardHandler)
	rest, stopping, server := LimitConnections(service, listener), make(chan struct{}), front.NewHTTPServer(handler, log)
	if byFront {
		rest, _ = front.New(handler, rest, log, stopping)
	}
	go func() { _ = server.Serve(rest) }()
	t.Cleanup(func() { close(stopping); server.Close() })

	return func() net.Conn {
		conn, err := net.Dial("tcp", listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
}

// sendForwarded sends a request for a client, as a proxy would.
func sendForwarded(conn net.Conn, client string) {
	fmt.Fprintf(conn, "GET /api/user/a HTTP/1.1\r\nHost: x\r\nX-Forwarded-For: %s\r\n\r\n", client)
}

// receive reads a response and its body.
func receive(t *testing.T, conn net.Conn) (*http.Response, string) {
	t.Helper()
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer, string(body)
}

// The front reuses its http.Request if the headers repeat. One client's address must not leak into the next request.
func TestClientsShareAProxysConnection(t *testing.T) {
	for _, byFront := range []bool{true, false} {
		conn := proxied(t, byFront, Config{}, func(w http.ResponseWriter, r *http.Request) {
			writeResponse(w, r, "id", &response{status: 200, body: []byte(r.RemoteAddr)})
		})()

		for _, client := range []string{"203.0.113.7", "203.0.113.7", "203.0.113.8", "unknown", "203.0.113.7"} {
			want := client + ":0"
			if client == "unknown" {
				want = conn.LocalAddr().String()
			}
			sendForwarded(conn, client)
			if _, got := receive(t, conn); got != want {
				t.Errorf("by the front %t: found %s, expected %s", byFront, got, want)
			}
		}
	}
}

func TestRateLimitBehindAProxy(t *testing.T) {
	for _, byFront := range []bool{true, false} {
		conn := proxied(t, byFront, Config{ClientRate: 1}, func(w http.ResponseWriter, r *http.Request) {
			writeResponse(w, r, "id", &response{status: 204})
		})()

		detail := ""
		for i := 0; i < 100 && detail == ""; i++ { // forging the first address does not evade the limit
			sendForwarded(conn, fmt.Sprintf("198.51.100.%d, 203.0.113.7", i))
			_, detail = receive(t, conn)
		}
		sendForwarded(conn, "203.0.113.8")
		if other, _ := receive(t, conn); other.StatusCode != 204 || !strings.Contains(detail, "from 203.0.113.7") {
			t.Errorf("by the front %t: one client gets %q, the other %d", byFront, detail, other.StatusCode)
		}
	}
}

func TestConnectionLimitBehindAProxy(t *testing.T) {
	for _, byFront := range []bool{true, false} {
		entered, release := make(chan struct{}, 100), make(chan struct{})
		dial := proxied(t, byFront, Config{ClientConnections: 1}, func(w http.ResponseWriter, r *http.Request) {
			entered <- struct{}{}
			<-release
			writeResponse(w, r, "id", &response{status: 204})
		})

		var conns []net.Conn
		for i := range 2 + maxExcessConnections { // more connections than an ordinary client may open
			conns = append(conns, dial())
			sendForwarded(conns[i], fmt.Sprint("203.0.113.", i))
			<-entered
		}

		second := dial()
		sendForwarded(second, "203.0.113.0")
		if got, body := receive(t, second); got.StatusCode != 429 || got.Close || !strings.Contains(body, "203.0.113.0") {
			t.Errorf("by the front %t: %d %s, closed %t", byFront, got.StatusCode, body, got.Close)
		}

		close(release)
		receive(t, conns[0])
		sendForwarded(conns[0], "203.0.113.0")
		if got, body := receive(t, conns[0]); got.StatusCode != 204 {
			t.Errorf("by the front %t, a finished request still counts: %s", byFront, body)
		}
	}
}

func TestOriginBehindAProxy(t *testing.T) {
	const own, other = "http://console.example:81", "http://other.example"

	for _, c := range []struct {
		isCrossOrigin bool
		headers       []string
	}{
		{true, []string{"Origin", own}},
		{false, []string{"Origin", own, ownPageHeader, "console"}},
		{false, []string{"Origin", own, "X-Forwarded-Host", "Console.example:81, inner.example"}},
		{true, []string{"Origin", own, "X-Forwarded-Host", "console.example"}},
		{true, []string{"Origin", other, "X-Forwarded-Host", "console.example:81"}},
		{true, []string{"Origin", "null"}},
		{true, []string{"Origin", "null", "X-Forwarded-Host", "null"}},
		{true, []string{"Origin", other, "Sec-Fetch-Site", "cross-site", ownPageHeader, "console"}},
		{true, []string{"Origin", own, "Sec-Fetch-Site", "same-site", "X-Forwarded-Host", "console.example:81"}},
	} {
		request := httptest.NewRequest("POST", "http://127.0.0.1:8080/api/user", nil)
		for pair := range slices.Chunk(c.headers, 2) {
			request.Header.Set(pair[0], pair[1])
		}
		if got := isCrossOriginWrite(http.NewCrossOriginProtection(), request); got != c.isCrossOrigin {
			t.Errorf("%q: cross-origin %t", c.headers, got)
		}
	}
}

// If a CORS preflight allowed credentials, a page of another origin could forge ownPageHeader.
func TestPreflightsAllowNoCredentials(t *testing.T) {
	request, answer := httptest.NewRequest("OPTIONS", "/api/user", nil), httptest.NewRecorder()
	request.Header.Set("Origin", "http://other.example")
	request.Header.Set("Access-Control-Request-Method", "POST")
	request.Header.Set("Access-Control-Request-Headers", strings.ToLower(ownPageHeader))
	AllowOrigins([]string{"http://other.example"}, http.NotFoundHandler()).ServeHTTP(answer, request)

	if h := answer.Header(); h.Get("Access-Control-Allow-Origin") == "" || h.Get("Access-Control-Allow-Credentials") != "" {
		t.Error(h)
	}
}

func TestTagsSurviveACompressingProxy(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user", ada)

	conn, err := net.Dial("tcp", strings.TrimPrefix(r.URL, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "GET /api/user/13AE742 HTTP/1.0\r\nAccept-Encoding: gzip\r\n\r\n")
	answer, body := receive(t, conn)
	if _, err := gzip.NewReader(strings.NewReader(body)); err != nil || answer.Header.Get("Content-Encoding") != "gzip" {
		t.Fatalf("nginx would compress this: %v, %v", answer.Header, err)
	}

	tag := answer.Header.Get("ETag")
	r.Must(304, "GET", "/api/user/13AE742", "", "If-None-Match", `"9-9", W/`+tag)
	if got := r.Must(412, "DELETE", "/api/user/13AE742", "", "If-Match", "W/"+tag); !strings.Contains(got.Body, "remove the W/") {
		t.Errorf("the cause is not named: %s", got.Body)
	}
	r.Must(204, "DELETE", "/api/user/13AE742", "", "If-Match", "W/"+tag+", "+tag)
}
