package rest

import (
	"bufio"
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"tandem/gateway/front"
	"tandem/gateway/gatewaytest"
	"tandem/wire/api"
)

// TestConsoleIsSelfContained checks that all assets of the page are served, and that its policy forbids other origins.
func TestConsoleIsSelfContained(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	page := r.Must(200, "GET", "/?from=mail", "")
	if page.Status != 200 || !strings.HasPrefix(page.Header.Get("Content-Type"), "text/html") ||
		!strings.HasPrefix(page.Header.Get("Content-Security-Policy"), "default-src 'self'") {
		t.Fatalf("found %d, %v", page.Status, page.Header)
	}
	named := regexp.MustCompile(`(?:src|href)="([^#"]+)"`).FindAllStringSubmatch(page.Body, -1)
	for _, m := range named {
		if got := r.Do("GET", "/"+m[1], ""); got.Status != 200 || len(got.Body) == 0 {
			t.Errorf("%s: status %d", m[1], got.Status)
		}
	}
	r.Must(200, "GET", "/modules/users.js", "")
	r.Must(404, "GET", "/modules/none.js", "")
	if len(named) < 3 {
		t.Errorf("the page names %v", named)
	}
}

// TestStatusEvents checks that the first event arrives immediately, and that a stream does not delay shutdown.
func TestStatusEvents(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, over := front.NewHTTPServer(Routes(r.service), slog.New(slog.DiscardHandler)), make(chan error, 1)
	go func() { over <- server.Serve(listener) }()
	answer, err := http.Get("http://" + listener.Addr().String() + "/status/events")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	line, err := bufio.NewReader(answer.Body).ReadString('\n')
	text, told := strings.CutPrefix(line, "data: ")
	o := api.Overview{}
	if err != nil || !told || json.Unmarshal([]byte(text), &o) != nil || len(o.Nodes) != 3 || len(o.Shards) != 24 {
		t.Errorf("%v: found %q", err, line)
	}
	gatewaytest.CheckDescribed(t, answer.Request, "", gatewaytest.Result{Status: answer.StatusCode, Header: answer.Header, Body: line})
	late, cancel := context.WithTimeout(t.Context(), ample)
	defer cancel()
	close(r.service.Draining)
	if err = server.Shutdown(late); err != nil {
		t.Error("the console holds the gateway up: ", err)
	}
	<-over
}
