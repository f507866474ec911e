package rest

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"tandem/gateway/front"
	"tandem/gateway/gatewaytest"
	"tandem/gateway/gatewaytest/fake"
	"tandem/gateway/metrics"
	"tandem/router"
	"tandem/shard"
	"tandem/wire/api"
)

// serveAsMain starts the gateway's real server and listener, and returns the address. readTimeout limits the time to
// read a request.
func (r *rig) serveAsMain(readTimeout time.Duration) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		r.T.Fatal(err)
	}
	handler, stopping := Routes(r.service), make(chan struct{})
	server := front.NewHTTPServer(handler, slog.New(slog.DiscardHandler))
	server.ReadTimeout, server.ReadHeaderTimeout = readTimeout, readTimeout
	go server.Serve(front.WithProblemResponses(frontUnlessByLibrary(r.T, handler, listener, stopping), r.service.Metrics))
	r.T.Cleanup(func() { close(stopping); server.Close() })
	return listener.Addr().String()
}

// talk sends raw bytes, and reads responses until there is one for each method or the server closes the connection.
func talk(t *testing.T, address, text string, methods ...string) []gatewaytest.Result {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	return converse(t, conn, text, methods...)
}

// converse is like talk, but uses an open connection and closes it.
func converse(t *testing.T, conn net.Conn, text string, methods ...string) []gatewaytest.Result {
	t.Helper()
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(fake.MaxWait))
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
	in, all := bufio.NewReader(conn), []gatewaytest.Result{}
	for {
		method := "GET"
		if len(all) < len(methods) {
			method = methods[len(all)]
		}
		answer, err := http.ReadResponse(in, &http.Request{Method: method})
		if err != nil {
			if ne, ok := err.(net.Error); ok && ne.Timeout() {
				t.Errorf("%.60q: the connection stays open", text)
			}
			return all
		}
		body, err := io.ReadAll(answer.Body)
		if err != nil {
			t.Errorf("%.60q: %v", text, err)
		}
		header := answer.Header
		if answer.Close {
			header.Set("Connection", "close") // net/http's parser removed this header, so put it back
		}
		all = append(all, gatewaytest.Result{Status: answer.StatusCode, Header: header, Body: string(body)})
		if len(all) == len(methods) {
			return all
		}
	}
}

// TestNetHTTPErrorsAreProblems covers the errors that net/http sends without calling a handler. They must be problem
// responses with a request id, and must close the connection.
func TestNetHTTPErrorsAreProblems(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	address := r.serveAsMain(ample)
	const host = "Host: x\r\n"
	const get, post = "GET /api/user HTTP/1.1\r\n" + host, "POST /api/user HTTP/1.1\r\n" + host
	var cases sync.WaitGroup // the gateway lingers for a second before it closes each connection
	for name, k := range map[string]struct {
		text   string
		status int
		says   string
	}{
		"no host":              {"GET /api/user HTTP/1.1\r\n\r\n", 400, "Host"},
		"two hosts":            {"GET /api/user HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n", 400, "malformed"},
		"bad host":             {"GET /api/user HTTP/1.1\r\nHost: a b\r\n\r\n", 400, "Host"},
		"no request line":      {"nonsense\r\n\r\n", 400, "malformed"},
		"bad method":           {"G T /api/user HTTP/1.1\r\n" + host + "\r\n", 400, ""},
		"bad URL":              {"GET /api/user/%zz HTTP/1.1\r\n" + host + "\r\n", 400, "malformed"},
		"bad version":          {"GET /api/user HTTP/x\r\n" + host + "\r\n", 400, ""},
		"HTTP/3.0":             {"GET /api/user HTTP/3.0\r\n" + host + "\r\n", 505, "version"},
		"TLS":                  {"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n", 400, ""},
		"space before colon":   {get + "If-Match : *\r\n\r\n", 400, ""},
		"NUL in a header":      {get + "If-Match: \x00\r\n\r\n", 400, "malformed"},
		"header without colon": {get + "If-Match\r\n\r\n", 400, "malformed"},
		"long header":          {get + "X: " + strings.Repeat("x", 64<<10) + "\r\n\r\n", 431, "16384"},
		"long request line":    {"GET /" + strings.Repeat("x", 64<<10) + " HTTP/1.1\r\n" + host + "\r\n", 431, "16384"},
		"unknown Expect": {"PUT /api/user/ HTTP/1.1\r\n" + host + "Expect: miracles\r\nContent-Length: 2\r\n\r\n{}",
			417, "Expect"},
		"length below zero":   {post + "Content-Length: -1\r\n\r\n", 400, ""},
		"length of text":      {post + "Content-Length: 0x2\r\n\r\n{}", 400, ""},
		"length with sign":    {post + "Content-Length: +2\r\n\r\n{}", 400, ""},
		"two lengths":         {post + "Content-Length: 2\r\nContent-Length: 3\r\n\r\n{}", 400, ""},
		"length of 20 digits": {post + "Content-Length: 99999999999999999999\r\n\r\n{}", 400, ""},
		"gzip and chunked":    {post + "Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n", 501, "transfer encoding"},
		"chunked twice": {post + "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
			501, "transfer encoding"},
		"identity": {post + "Transfer-Encoding: identity\r\nContent-Length: 2\r\n\r\n{}", 501, "transfer encoding"},
	} {
		runBeside(t, &cases, name, func(t *testing.T) {
			all := talk(t, address, k.text)
			if len(all) != 1 || all[0].Status != k.status {
				t.Fatalf("%d answers, %+v, expected %d", len(all), all, k.status)
			}
			got := all[0]
			gatewaytest.CheckProblem(t, got)
			h := got.Header
			if len(h.Get("X-Request-Id")) != 36 || h.Get("Tandem-Nodes-Touched") != "0" || h.Get("Connection") != "close" ||
				h.Get("Date") == "" || !strings.Contains(got.Body, k.says) {
				t.Errorf("%v %s, expected %q", h, got.Body, k.says)
			}
		})
	}
	cases.Wait()

	text := r.Must(200, "GET", "/metrics", "").Body
	for _, want := range []string{`{operation="unparsed",status="431"} 2`, `{operation="unparsed",status="417"} 1`,
		`{operation="unparsed",status="501"} 3`} {
		if !strings.Contains(text, "tandem_requests_total"+want) {
			t.Errorf("the metrics do not have %s", want)
		}
	}
	for _, n := range r.nodes {
		for _, m := range n.Requests() {
			t.Errorf("a node was asked %+v", m)
		}
	}
}

// TestHTTPEdgeCases sends unusual requests that net/http accepts. None may allow request smuggling.
func TestHTTPEdgeCases(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	address := r.serveAsMain(ample)
	const host, end = "Host: x\r\n", "Connection: close\r\n\r\n"
	const post = "POST /api/user/ HTTP/1.1\r\n" + host
	hidden := "DELETE /api/user/13AE742 HTTP/1.1\r\nHost: x\r\n\r\n"
	for name, k := range map[string]struct {
		text     string
		statuses []int
	}{
		"HTTP/1.0":               {"GET /api/user/13AE742 HTTP/1.0\r\n\r\n", []int{200}},
		"absolute form":          {"GET http://elsewhere/api/user/13AE742 HTTP/1.1\r\n" + host + end, []int{200}},
		"absolute form, no path": {"GET http://elsewhere HTTP/1.1\r\n" + host + end, []int{404}},
		"OPTIONS *":              {"OPTIONS * HTTP/1.1\r\n" + host + end, []int{204}},
		"GET *":                  {"GET * HTTP/1.1\r\n" + host + end, []int{405}},
		"HTTP/2 unasked":         {"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", []int{405}},
		"CONNECT":                {"CONNECT x:80 HTTP/1.1\r\n" + host + end, []int{404}},
		"TRACE":                  {"TRACE /api/user HTTP/1.1\r\n" + host + end, []int{405}},
		"an unknown method":      {"BREW /api/user HTTP/1.1\r\n" + host + end, []int{405}},
		"a lower-case method":    {"get /api/user HTTP/1.1\r\n" + host + end, []int{405}},
		"bare line feeds":        {"GET /api/user/13AE742 HTTP/1.1\nHost: x\nConnection: close\n\n", []int{200}},
		"a body of a get": {"GET /api/user/13AE742 HTTP/1.1\r\n" + host +
			fmt.Sprintf("Content-Length: %d\r\n\r\n", len(hidden)) + hidden, []int{200}},
		"a body of a delete": {"DELETE /api/user/nobody HTTP/1.1\r\n" + host +
			fmt.Sprintf("Content-Length: %d\r\n\r\n", len(hidden)) + hidden, []int{404}},
		"length and chunked": {post + "Content-Length: 4\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n" +
			hidden, []int{422}},
		"equal lengths":        {post + "Content-Length: 2\r\nContent-Length: 2\r\n" + end + "{}", []int{422}},
		"chunks that are none": {post + "Transfer-Encoding: chunked\r\n\r\nzz\r\n" + hidden, []int{400}},
		"a chunk that is too long": {post + "Transfer-Encoding: chunked\r\n\r\n2\r\n{}garbage\r\n0\r\n\r\n" + hidden,
			[]int{400}},
		"a trailer": {post + "Transfer-Encoding: chunked\r\n" + end +
			"2\r\n{}\r\n0\r\nIf-Match: *\r\n\r\n", []int{422}},
		"an early refusal": {post + "Content-Type: text/plain\r\nContent-Length: 200\r\n\r\n" + hidden, []int{415}},
		"an early refusal by a query": {"POST /api/user/?x=1 HTTP/1.1\r\n" + host + "Content-Length: 200\r\n\r\n" + hidden,
			[]int{400}},
		"a body that nobody reads": {"PATCH /api/user/ HTTP/1.1\r\n" + host + "Content-Length: 200\r\n\r\n" + hidden,
			[]int{405}},
		"a body too large": {post + "Content-Length: 1000000\r\n\r\n" + hidden, []int{413}},
		"Expect, refused early": {post + "Expect: 100-continue\r\nContent-Type: text/plain\r\nContent-Length: 200\r\n\r\n",
			[]int{415}},
	} {
		r.store.Mutex.Lock()
		r.store.Users["13AE742"] = shard.Record{ID: "13AE742", Name: "n", Epoch: 1, LSN: 1}
		r.store.Mutex.Unlock()
		methods := []string{"GET", "GET"}
		all := talk(t, address, k.text, methods[:len(k.statuses)]...)
		got := []int{}
		for _, a := range all {
			got = append(got, a.Status)
			if a.Status >= 400 {
				gatewaytest.CheckProblem(t, a)
			}
			if a.Header.Get("X-Request-Id") == "" || a.Header.Get("Tandem-Nodes-Touched") == "" {
				t.Errorf("%s: %v", name, a.Header)
			}
		}
		if fmt.Sprint(got) != fmt.Sprint(k.statuses) {
			t.Errorf("%s: %v, expected %v", name, got, k.statuses)
		}
		r.Must(200, "GET", "/api/user/13AE742", "") // the request hidden in the body was not executed
	}
}

// TestASlowUploadIsARequestTimeout expects a 408 problem and a closed connection. If even the headers do not arrive,
// the connection is closed without a response.
func TestASlowUploadIsARequestTimeout(t *testing.T) {
	synctest.Test(t, testSlowUpload)
}

func testSlowUpload(t *testing.T) {
	m := metrics.New()
	service := &Service{Config: Config{Deadline: ample}, Router: &router.Router{Views: router.NewViews(router.ViewSet{})},
		Metrics: m, Log: slog.New(slog.DiscardHandler), bodies: make(chan struct{}, maxLargeBodies),
		failureLog: rate.NewLimiter(1, logBurst), slowLog: rate.NewLimiter(1, logBurst)}
	r := &rig{Client: gatewaytest.Client{T: t, Handler: Routes(service)}, service: service}
	connect := serveVirtual(t, r.Handler, r.service.Metrics)
	for name, text := range map[string]string{
		"of known length": "POST /api/user/ HTTP/1.1\r\nHost: x\r\nContent-Length: 200\r\n\r\n" + ada[:20],
		"in chunks": "PUT /api/user HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n14\r\n" +
			ada[:20] + "\r\n",
		"without a byte": "PUT /api/user HTTP/1.1\r\nHost: x\r\nContent-Length: 200\r\n\r\n",
		"a large one": "POST /api/user/ HTTP/1.1\r\nHost: x\r\nContent-Length: 100000\r\n\r\n" +
			strings.Repeat(" ", 20<<10),
		"on HTTP/1.0": "POST /api/user/ HTTP/1.0\r\nContent-Length: 200\r\n\r\n" + ada[:20],
	} {
		all := converse(t, connect(), text)
		if len(all) != 1 || all[0].Status != 408 || all[0].Header.Get("Connection") != "close" ||
			all[0].Header.Get("X-Request-Id") == "" {
			t.Errorf("%s: %+v", name, all)
			continue
		}
		gatewaytest.CheckProblem(t, all[0])
	}
	if all := converse(t, connect(), "POST /api/user/ HTTP/1.1\r\nHost: x\r\n"); len(all) != 0 {
		t.Errorf("half a head: %+v", all)
	}
	if n := len(r.service.bodies); n != 0 {
		t.Errorf("%d places of large bodies are held", n)
	}
	got := r.Must(200, "GET", "/metrics", "").Body
	if !strings.Contains(got, `tandem_requests_total{operation="create",status="408"} 3`) {
		t.Error("the metrics do not count them")
	}
}

// TestUnreadBodyDoesNotDelayResponse never sends the body, and expects an immediate response.
func TestUnreadBodyDoesNotDelayResponse(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	address := r.serveAsMain(time.Hour)
	for _, text := range []string{"DELETE /api/user/a", "GET /api/user/a", "PATCH /api/user", "POST /nowhere",
		"POST /api/user?x=1", "OPTIONS /api/user", "GET /metrics"} {
		all := talk(t, address, text+" HTTP/1.1\r\nHost: x\r\nContent-Length: 200\r\n\r\n", "GET")
		if len(all) != 1 || all[0].Header.Get("Connection") != "close" {
			t.Errorf("%s: %+v", text, all)
		}
	}
	for _, more := range []string{"Content-Type: text/plain\r\nContent-Length: 200\r\n",
		"Content-Encoding: br\r\nContent-Length: 200\r\n", "Content-Length: 200000\r\n"} {
		all := talk(t, address, "PUT /api/user HTTP/1.1\r\nHost: x\r\n"+more+"\r\n", "PUT")
		if len(all) != 1 || all[0].Status/100 != 4 || all[0].Header.Get("Connection") != "close" {
			t.Errorf("%s: %+v", more, all)
		}
	}
}

// TestARefusalReachesAClientThatIsStillSending sends more than the sockets buffer, and reads only afterwards.
func TestARefusalReachesAClientThatIsStillSending(t *testing.T) {
	t.Parallel()
	address := newRig(t, ample, ample/2).serveAsMain(ample)
	const batch = "POST /api/user/batch HTTP/1.1\r\nHost: x\r\n"
	body := bytes.Repeat([]byte("x"), 3*api.MaxBatchBytes)
	length := fmt.Sprintf("Content-Length: %d\r\n\r\n", len(body))
	chunk := fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n", len(body))

	for head, want := range map[string]int{
		batch + length:                                    413,
		batch + chunk:                                     413,
		batch + "Connection: close\r\n" + length:          413,
		batch + "Expect: 100-continue\r\n" + length:       413,
		batch + "Content-Type: text/plain\r\n" + length:   415,
		batch + "Expect: more\r\n" + length:               417,
		batch + "X: ":                                     431,
		"POST /api/user HTTP/1.1\r\nHost: x\r\n" + length: 413,
		"POST /nowhere HTTP/1.1\r\nHost: x\r\n" + length:  404,
	} {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(fake.MaxWait))
		if _, err := (&net.Buffers{[]byte(head), body}).WriteTo(conn); err != nil {
			t.Fatalf("%q: %v", head, err)
		}
		if all := converse(t, conn, "", "POST"); len(all) != 1 || all[0].Status != want {
			t.Errorf("%q: got %+v, want %d", head, all, want)
		}
	}
}

// pipeListener is a listener whose connections are pipes.
type pipeListener struct {
	conns chan net.Conn
	over  chan struct{}
}

func (l pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.over:
		return nil, net.ErrClosed
	}
}

func (l pipeListener) Close() error {
	close(l.over)
	return nil
}

func (l pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe"} }

// serveVirtual starts the gateway's real server inside a synctest bubble, and returns a function that connects to it.
func serveVirtual(t *testing.T, handler http.Handler, m metrics.Metrics) (connect func() net.Conn) {
	listener := pipeListener{make(chan net.Conn), make(chan struct{})}
	server := front.NewHTTPServer(handler, slog.New(slog.DiscardHandler))
	go server.Serve(front.WithProblemResponses(listener, m))
	t.Cleanup(func() { server.Close() })
	return func() net.Conn {
		ours, theirs := net.Pipe()
		listener.conns <- theirs
		return ours
	}
}

func TestAmbiguousFramingEndsTheConnection(t *testing.T) {
	t.Parallel()
	address := newRig(t, ample, ample/2).serveAsMain(fake.MaxWait)
	const (
		post, oldPost = "POST /api/user HTTP/1.1\r\nHost: x\r\n", "POST /api/user HTTP/1.0\r\nConnection: keep-alive\r\n"
		length        = "content-LENGTH: 2\r\n"
		encoding      = "Transfer-encoding:chunked\r\n"
		sized, chunks = "\r\n{}", "\r\n2\r\n{}\r\n0\r\n\r\n"
		last          = "GET /livez HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
	)
	padding := "X-Padding: " + strings.Repeat("x", 4030) + "\r\n" // puts the end of a read inside a later header

	for text, want := range map[string]int{
		post + length + encoding + chunks:                                           1,
		post + encoding + length + chunks:                                           1,
		post + padding + length + encoding + chunks:                                 1,
		post + length + sized + post + length + encoding + chunks:                   2,
		oldPost + encoding + chunks:                                                 1,
		oldPost + length + encoding + sized:                                         1,
		oldPost + length + sized:                                                    2,
		post + encoding + chunks + post + length + sized + post + encoding + chunks: 4,
	} {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(fake.MaxWait))
		_, _ = io.WriteString(conn, text+last)
		responses, _ := io.ReadAll(conn)
		conn.Close()

		if got := strings.Count(string(responses), "X-Request-Id"); got != want {
			t.Errorf("%.200q: got %d responses, want %d", text, got, want)
		}
	}
}
