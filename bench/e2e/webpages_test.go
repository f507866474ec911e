package e2e

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestWebPagesAreRefused sends what browsers and other clients send to a gateway without tokens. It has no nodes, so a
// request that it admits gets some other error.
func TestWebPagesAreRefused(t *testing.T) {
	t.Parallel()
	succeed(t, buildAll())
	address, dir := fmt.Sprintf("127.0.0.1:%d", freePorts(t, 1)), t.TempDir()
	succeed(t, exec.Command(filepath.Join(binaries, "node"), "certs", "init", "--dir", dir).Run())

	gateway := exec.Command(filepath.Join(binaries, "gateway"), "--listen", address, "--insecure", "--deadline=50ms",
		"--nodes=db-0=127.0.0.1:1,db-1=127.0.0.1:2,db-2=127.0.0.1:3", "--console-url=https://console.example:8443/",
		"--allowed-hosts=Users.example", "--cors-origins=https://app.example,https://*.apps.example",
		"--https-cert", dir+"/rest/tls.crt", "--https-key", dir+"/rest/tls.key")
	succeed(t, gateway.Start())
	defer func() { _ = gateway.Process.Kill(); _ = gateway.Wait() }()
	awaitPort(t, address)

	const get, remove, badHost, badOrigin = "GET /api/user/a", "DELETE /api/user/a", "--allowed-hosts", "--cors-origins"
	cases := []struct{ request, headers, refusal string }{
		// These come first, because the front keeps a connection only until its first request that is not plain.
		{get, "", ""},
		{get, "Host=other.example", badHost},
		{get, "Host=users.example:8080", ""},
		{get, "Host=console.example", ""},
		{get, "Host=tandem X-Forwarded-Host=other.example", badHost},
		{get, "Sec-Fetch-Site=cross-site", ""},
		{remove, "Sec-Fetch-Site=cross-site", badOrigin}, // has the cached head of the previous one
		{remove, "Sec-Fetch-Site=same-origin", ""},
		{remove, "", ""},
		{"POST /api/user/batch", "Sec-Fetch-Site=same-site", badOrigin},

		{"POST /api/user/batch", "Origin=https://other.example", badOrigin},
		{"POST /api/user/batch", "Origin=null", badOrigin},
		{"POST /admin/nodes", "Origin=http://127.0.0.1:3000 Sec-Fetch-Site=same-site", badOrigin},
		{remove, "Origin=https://" + address, ""},
		{remove, "Origin=https://app.example Sec-Fetch-Site=cross-site", ""},
		{remove, "Origin=https://a.apps.example Sec-Fetch-Site=cross-site", ""},
		{remove, "Origin=http://users.example Host=tandem X-Forwarded-Host=users.example", ""},
		{remove, "Origin=https://other.example Host=other.example Sec-Fetch-Site=same-origin", badHost},
		{"GET /api/user/changes", "Host=other.example", badHost},
		{"GET /admin/private", "Host=other.example", badHost},
		{"GET /status/events", "Host=other.example", badHost},
		{"GET /", "Host=other.example", badHost},
		{"GET /readyz", "Host=other.example", ""},
		{"GET /livez", "Host=other.example", ""},
		{"GET /metrics", "Host=other.example", ""},
	}

	for way, transport := range map[string]*http.Transport{"the front": {}, "net/http": {DisableKeepAlives: true},
		"HTTP/2": {ForceAttemptHTTP2: true}} {
		transport.TLSClientConfig = &tls.Config{InsecureSkipVerify: true}
		defer transport.CloseIdleConnections()

		for _, c := range cases {
			method, path, _ := strings.Cut(c.request, " ")
			body := map[string]string{"POST": "{}"}[method]
			request, err := http.NewRequest(method, "https://"+address+path, strings.NewReader(body))
			succeed(t, err)
			for header := range strings.FieldsSeq(c.headers) {
				name, value, _ := strings.Cut(header, "=")
				request.Header.Set(name, value)
			}
			request.Host = request.Header.Get("Host")

			response, err := transport.RoundTrip(request)
			succeed(t, err)
			text, _ := io.ReadAll(response.Body)
			response.Body.Close()

			isRefused := response.StatusCode == http.StatusForbidden
			if isRefused != (c.refusal != "") || !strings.Contains(string(text), c.refusal) {
				t.Errorf("%s: %+v: got %s %.300s", way, c, response.Status, text)
			}
			if (response.ProtoMajor == 2) != transport.ForceAttemptHTTP2 {
				t.Fatalf("%s: got %s", way, response.Proto)
			}
		}
	}
}
