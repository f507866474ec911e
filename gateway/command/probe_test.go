package command

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/ports"
)

// A wildcard address is probed on loopback.
func TestProbeUsesListenAddress(t *testing.T) {
	t.Parallel()
	for _, address := range []string{"127.0.0.2:0", "0.0.0.0:0", "127.0.0.1:0"} {
		listener, err := net.Listen("tcp4", address)
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/readyz" {
				fmt.Fprint(w, `{"ready":true,"checks":[{"name":"peers","reason":"db-1 is another"}],"nodes":{"db-1":{}}}`)
			}
		})}
		go server.Serve(listener)
		probe := func(at string) int {
			r, err := Probe(at, false)
			return ReportProbe(r, err, io.Discard)
		}
		if code := probe(listener.Addr().String()); code != 0 {
			t.Errorf("%s: code %d", address, code)
		}
		_, port, _ := net.SplitHostPort(listener.Addr().String())
		if wild := strings.HasPrefix(address, "0"); wild && (probe(":"+port) != 0 || probe("[::]:"+port) != 0) {
			t.Error("a wildcard is not requests at 127.0.0.1")
		}
		server.Close()
	}
}

func TestProbeWaitsForASlowGateway(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(2100 * time.Millisecond)
		fmt.Fprint(w, `{"ready":true,"nodes":{"db-0":{}}}`)
	}))
	defer server.Close()

	if _, err := Probe(server.Listener.Addr().String(), false); err != nil {
		t.Error(err)
	}
}

// A nonzero exit code always comes with a reason.
func TestProbeReportsFailures(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		status       int
		body, output string
		code         int
	}{
		"a gateway":             {200, `{"ready":true,"nodes":{"db-0":{"up":true}}}`, "", 0},
		"one that is not ready": {503, `{"checks":[{"name":"shards","reason":"away"}],"nodes":{"a":{}}}`, "shards: away", 1},
		"another server":        {404, `{"status":404}`, "is not a gateway: /readyz returned 404 Not Found", 1},
		"one that is ready":     {200, `{"ready":true}`, "is not a gateway: /readyz returned 200 OK", 1},
		"a page":                {200, `<html>`, "is not a gateway", 1},
		"nothing":               {200, ``, "is not a gateway", 1},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		}))
		out, address := bytes.Buffer{}, server.Listener.Addr().String()
		r, err := Probe(address, false)
		code := ReportProbe(r, err, &out)
		server.Close()
		if code != c.code || !strings.Contains(out.String(), c.output) || (out.Len() > 0) != (code > 0) {
			t.Errorf("%s: code %d and %q, expected %d and %q", name, code, out.String(), c.code, c.output)
		}
		r, err = Probe(ports.Reserve(t), false)
		if code = ReportProbe(r, err, &out); code != 1 || !strings.Contains(out.String(), "health check failed") {
			t.Errorf("nothing listens: code %d and %q", code, out.String())
		}
	}
}
