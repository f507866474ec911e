package rest

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/gateway/auth"
	"tandem/gateway/front"
	"tandem/gateway/gatewaytest/fake"
	"tandem/wire/certs"
)

// securedGateway is a rig with the address and the files of its HTTPS server.
type securedGateway struct {
	*rig
	listen, tokenFile, certFile, keyFile string
}

// securedRig starts a gateway with HTTPS and tokens, as main does, and prepares its files and a trusting client
// configuration.
func securedRig(t *testing.T) (r *securedGateway, client *tls.Config, dir string) {
	t.Helper()
	r, dir = &securedGateway{rig: newRig(t, ample, ample/2)}, t.TempDir()
	r.tokenFile = filepath.Join(dir, "tokens")
	r.certFile, r.keyFile = filepath.Join(dir, "crt"), filepath.Join(dir, "key")
	ca, err := certs.NewAuthority("test", time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	client = &tls.Config{RootCAs: x509.NewCertPool()}
	client.RootCAs.AppendCertsFromPEM(ca.Cert)
	r.certify(ca)
	if err = os.WriteFile(filepath.Join(dir, "ca"), ca.Cert, 0o600); err != nil {
		t.Fatal(err)
	}
	tokens := hashed("r") + " read reader\n" + hashed("w") + " write shop\n"
	if err = os.WriteFile(r.tokenFile, []byte(tokens), 0o600); err != nil {
		t.Fatal(err)
	}
	handler := guarded(t, r.service, auth.Config{Tokens: r.tokenFile}, Routes(r.service))
	plain, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r.listen = plain.Addr().String()
	secured, err := certs.Server(r.certFile, r.keyFile, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	listener := tls.NewListener(plain, secured)
	stopping, server := make(chan struct{}), front.NewHTTPServer(handler, slog.New(slog.DiscardHandler))
	rest, over := front.New(handler, listener, slog.New(slog.DiscardHandler), stopping)
	go func() { _ = server.Serve(front.WithProblemResponses(rest, r.service.Metrics)) }()
	t.Cleanup(func() { close(stopping); server.Close(); <-over })
	return r, client, dir
}

// certify writes a new certificate for the gateway.
func (r *securedGateway) certify(ca certs.Pair) {
	r.T.Helper()
	pair, err := certs.Issue(ca, certs.Wanted{Hosts: []string{"127.0.0.1"}, Life: time.Hour}, time.Now())
	if err == nil {
		err = errors.Join(os.WriteFile(r.keyFile, pair.Key, 0o600),
			os.WriteFile(r.certFile, pair.Cert, 0o600))
	}
	if err != nil {
		r.T.Fatal(err)
	}
}

// TestTokensAndHTTPS checks that the same rules apply to requests through the front and over HTTP/2.
func TestTokensAndHTTPS(t *testing.T) {
	t.Parallel()
	r, trust, _ := securedRig(t)
	url := "https://" + r.listen
	for _, version := range []int{1, 2} {
		transport := &http.Transport{TLSClientConfig: trust.Clone(), ForceAttemptHTTP2: version == 2}
		defer transport.CloseIdleConnections()
		call := func(method, path, token, body string) (*http.Response, string) {
			request, err := http.NewRequest(method, url+path, strings.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			request.Header.Set("Content-Type", "application/json")
			if token != "" {
				request.Header.Set("Authorization", "Bearer "+token)
			}
			answer, err := transport.RoundTrip(request)
			if err != nil {
				t.Fatal(err)
			}
			defer answer.Body.Close()
			text, err := io.ReadAll(answer.Body)
			if err != nil || answer.ProtoMajor != version {
				t.Fatalf("%s: HTTP/%d, %v", text, answer.ProtoMajor, err)
			}
			return answer, string(text)
		}
		user := fmt.Sprintf(`{"id":"u%d","name":"n","email":"e","group":1}`, version)
		for _, c := range []struct {
			method, path, token, body string
			want                      int
		}{
			{"POST", "/api/user/", "w", user, 201},
			{"GET", fmt.Sprint("/api/user/u", version), "r", "", 200},
			{"POST", "/api/user/", "r", user, 403},
			{"DELETE", fmt.Sprint("/api/user/u", version), "r", "", 403},
			{"GET", fmt.Sprint("/api/user/u", version), "", "", 401},
			{"GET", fmt.Sprint("/api/user/u", version), "other", "", 401},
			{"POST", "/api/user/", "", user, 401},
			{"GET", "/readyz", "", "", 200},
			{"GET", "/metrics", "", "", 401},
		} {
			answer, text := call(c.method, c.path, c.token, c.body)
			if answer.StatusCode != c.want {
				t.Errorf("HTTP/%d %s %s with %q: %d %s", version, c.method, c.path, c.token, answer.StatusCode, text)
			}
			if isRefused := c.want == 401 || c.want == 403; isRefused != (answer.Header.Get("WWW-Authenticate") != "") {
				t.Errorf("%s %s: headers %v", c.method, c.path, answer.Header)
			}
		}
	}
	answer, err := http.Get("http://" + r.listen + "/readyz")
	if err != nil || answer.StatusCode != 400 {
		t.Errorf("without TLS: %v, %v", answer, err)
	} else {
		answer.Body.Close()
	}
}

// A proxy may share one HTTP/2 connection among its callers, so a refusal of one must not end it.
func TestRefusalOverHTTP2EndsOnlyItsStream(t *testing.T) {
	t.Parallel()
	r, trust, _ := securedRig(t)
	transport := &http.Transport{TLSClientConfig: trust, ForceAttemptHTTP2: true}
	conn, err := transport.NewClientConn(t.Context(), "https", r.listen)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	for _, c := range []struct {
		method, path, token, contentType string
		want                             int
	}{
		{"POST", "/api/user", "other", jsonType, 401},
		{"POST", "/api/user", "r", jsonType, 403},
		{"POST", "/api/user", "w", "text/plain", 415},
		{"POST", "/api/user?colour=red", "w", jsonType, 400},
		{"POST", "/api/users", "w", jsonType, 404},
		{"GET", "/openapi.yaml", "r", jsonType, 200}, // its handler writes its own response
		{"POST", "/api/user", "w", jsonType, 201},
	} {
		request, _ := http.NewRequest(c.method, "https://"+r.listen+c.path, strings.NewReader(ada))
		request.Header.Set("Authorization", "Bearer "+c.token)
		request.Header.Set("Content-Type", c.contentType)
		got, err := conn.RoundTrip(request)
		if err != nil {
			t.Fatalf("%+v: the connection has not outlasted the previous request: %v", c, err)
		}
		_, err = io.Copy(io.Discard, got.Body)
		got.Body.Close()
		if err != nil || got.ProtoMajor != 2 || got.StatusCode != c.want {
			t.Errorf("%+v: got %s over %s, and the error %v", c, got.Status, got.Proto, err)
		}
	}
}

// TestCertificateAndTokensAreReloaded keeps a connection open during the reload.
func TestCertificateAndTokensAreReloaded(t *testing.T) {
	t.Parallel()
	r, trust, _ := securedRig(t)
	next, err := certs.NewAuthority("next", time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	old, renewed := &http.Transport{TLSClientConfig: trust}, &http.Transport{DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{RootCAs: x509.NewCertPool()}}
	renewed.TLSClientConfig.RootCAs.AppendCertsFromPEM(next.Cert)
	defer old.CloseIdleConnections()
	get := func(by *http.Transport, token string) int {
		request, _ := http.NewRequest("GET", "https://"+r.listen+"/api/user/nobody", nil)
		request.Header.Set("Authorization", "Bearer "+token)
		answer, err := by.RoundTrip(request)
		if err != nil {
			return 0
		}
		_, _ = io.Copy(io.Discard, answer.Body)
		answer.Body.Close()
		return answer.StatusCode
	}
	if got := get(old, "r"); got != 404 {
		t.Fatal(got)
	}
	r.certify(next)
	if err = os.WriteFile(r.tokenFile, []byte(hashed("new")+" read reader\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if !fake.Eventually(func() bool { return get(renewed, "new") == 404 }) {
		t.Fatal("the files are not read anew")
	}
	if was, now := get(old, "r"), get(old, "new"); was != 401 || now != 404 {
		t.Errorf("by the connection that stands: %d with the old token, %d with the new one", was, now)
	}
}
