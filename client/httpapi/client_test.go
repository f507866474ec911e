package httpapi

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tandem/gateway/gatewaytest/fake"
)

func TestInvalidGatewayURL(t *testing.T) {
	for gateway, right := range map[string]bool{"http://127.0.0.1:8080": true, "https://users.example.org/": true,
		"http://[::1]:8080/tandem": true, "127.0.0.1:8080": true, "localhost:8080": true, "": false, "ftp://a:1": false,
		"[::1]:8080/tandem": true, "gateway": true, "8080": false, ":8080": false, "https:/a": false, "a:b": false,
		"http://": false, "http://127.0.0.1:8080/api/user/": false} {
		_, err := New(Flags{Gateway: gateway}, fake.MaxWait)
		if right != (err == nil) || !right && !strings.Contains(err.Error(), "expected http://host:port") {
			t.Errorf("%q: %v", gateway, err)
		}
	}
}

func TestCAFileNeedsAScheme(t *testing.T) {
	_, err := New(Flags{Gateway: "localhost:8443", CA: "ca.pem"}, fake.MaxWait)
	if err == nil || !strings.Contains(err.Error(), "https://host:port") {
		t.Errorf("got %v", err)
	}
}

func TestErrorsNameTheFlag(t *testing.T) {
	refuse := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"detail":"unknown token"}`, http.StatusUnauthorized)
	})
	plain, secure := httptest.NewServer(refuse), httptest.NewTLSServer(refuse)
	defer plain.Close()
	defer secure.Close()

	file := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(file, []byte("secret read a\nsecret write b\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	for want, flags := range map[string]Flags{
		"certificate with --ca":                  {Gateway: secure.URL},
		"use http:// in --gateway":               {Gateway: "https://" + plain.Listener.Addr().String()},
		"--ca: open":                             {Gateway: secure.URL, CA: file + ".gone"},
		"--token-file: open":                     {Gateway: plain.URL, TokenFile: file + ".gone"},
		file + ": expected only the token":       {Gateway: plain.URL, TokenFile: file},
		"TANDEM_TOKEN): expected only the token": {Gateway: plain.URL, Token: "secret\nsecret"},
		"401 Unauthorized: unknown token":        {Gateway: plain.URL, Token: "secret\r"},
	} {
		c, err := New(flags, fake.MaxWait)
		if err == nil {
			_, _, err = Status(c)
		}
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestTokenDoesNotFollowRedirects(t *testing.T) {
	sent := make(chan string, 2)
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		sent <- r.Header.Get("Authorization")
	}))
	defer other.Close()
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent <- r.Header.Get("Authorization")
		http.Redirect(w, r, other.URL, http.StatusFound)
	}))
	defer gateway.Close()
	client, err := New(Flags{Gateway: gateway.URL, Token: "secret"}, fake.MaxWait)
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.http.Get(gateway.URL)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	if first, second := <-sent, <-sent; first != "Bearer secret" || second != "" {
		t.Errorf("sent were %q, then %q", first, second)
	}
}

func save(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// echoToken responds to Status with the Authorization header as the cluster's health.
func echoToken(w http.ResponseWriter, r *http.Request) {
	fmt.Fprintf(w, `{"health":"<%s>"}`, r.Header.Get("Authorization"))
}

func expectToken(t *testing.T, c Client, want string) {
	t.Helper()
	if _, got, err := Status(c); got.Health != "<Bearer "+want+">" {
		t.Errorf("sent %s (%v), want the token %s", got.Health, err, want)
	}
}

func TestTokenFileIsReloaded(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(echoToken))
	defer server.Close()
	path := filepath.Join(t.TempDir(), "token")
	save(t, path, "old\n")
	c, err := New(Flags{Gateway: server.URL, TokenFile: path}, fake.MaxWait)
	if err != nil {
		t.Fatal(err)
	}

	expectToken(t, c, "old")
	for _, text := range []string{"new\n", "", "two\nlines"} { // an unusable file leaves the last token in use
		save(t, path, text)
		expectToken(t, c, "new")
	}
	os.Remove(path)
	expectToken(t, c, "new")
}

func TestTokenFromAPipeIsReadOnce(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(echoToken))
	defer server.Close()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	fmt.Fprintln(w, "piped")
	w.Close()

	c, err := New(Flags{Gateway: server.URL, TokenFile: fmt.Sprint("/dev/fd/", r.Fd())}, fake.MaxWait)
	if err != nil {
		t.Fatal(err)
	}
	expectToken(t, c, "piped")
}

func TestCAFileIsReloaded(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(echoToken))
	defer server.Close()
	encode := func(der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	right, wrong := encode(server.Certificate().Raw), encode(otherCertificate(t))

	path := filepath.Join(t.TempDir(), "ca.pem")
	save(t, path, wrong)
	c, err := NewBulk(Flags{Gateway: server.URL, CA: path}, fake.MaxWait)
	if err != nil {
		t.Fatal(err)
	}

	for i, step := range []struct {
		text string
		want error
	}{{wrong, ErrPermanent}, {right, nil}, {right[:100], nil}, {wrong, ErrPermanent}} {
		save(t, path, step.text)
		if _, _, err := Status(c); !errors.Is(err, step.want) {
			t.Errorf("step %d: got %v, want %v", i, err, step.want)
		}
	}
}

func otherCertificate(t *testing.T) []byte {
	public, private, _ := ed25519.GenerateKey(nil)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

func TestOnlyAStalledTransferTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		go func() {
			for range 100 {
				time.Sleep(9 * time.Second)
				_, _ = far.Write([]byte("x"))
			}
		}()

		text, err := io.ReadAll(progressConn{near, 10 * time.Second})
		if len(text) != 100 || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%d bytes, then %v", len(text), err)
		}
	})
}

func TestTokenFileAsWindowsSavesIt(t *testing.T) {
	sent := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		sent <- r.Header.Get("Authorization")
	}))
	defer server.Close()

	for _, text := range []string{"\ufeffab\r\n", "\xff\xfea\x00b\x00\r\x00\n\x00"} {
		path := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := New(Flags{Gateway: server.URL, TokenFile: path}, time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		response, err := c.http.Get(server.URL)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if got := <-sent; got != "Bearer ab" {
			t.Errorf("%q: sent %q", text, got)
		}
	}
}

func TestCodeOfAProblemOverridesItsDetail(t *testing.T) {
	for problem, want := range map[*Problem]bool{
		{Code: "uncertain", Detail: "in other words"}:                   true,
		{Code: "unavailable", Detail: "the node may still be starting"}: false,
	} {
		if MayBeApplied(failure{status: http.StatusServiceUnavailable, byGateway: true, problem: *problem}) != want {
			t.Errorf("%+v: want %v", *problem, want)
		}
	}
}

func TestAListOfGatewaysIsTriedInOrder(t *testing.T) {
	wrong, right := httptest.NewServer(http.NotFoundHandler()), httptest.NewServer(http.HandlerFunc(echoToken))
	defer wrong.Close()
	defer right.Close()

	c, err := New(Flags{Gateway: wrong.URL + ", " + right.URL + "/a,b", Token: "t"}, fake.MaxWait)
	if err != nil {
		t.Fatal(err)
	}
	expectToken(t, c, "t")
}

func TestASilentHTTP2ConnectionIsNotUsedAgain(t *testing.T) {
	t.Parallel()
	var first atomic.Value
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		first.CompareAndSwap(nil, r.RemoteAddr)
		if first.Load() == r.RemoteAddr || r.ProtoMajor != 2 {
			<-r.Context().Done()
		}
		echoToken(w, r)
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()

	path := filepath.Join(t.TempDir(), "ca.pem")
	save(t, path, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	c, err := New(Flags{Gateway: server.URL, CA: path}, time.Second)
	if err != nil || !fake.Eventually(func() bool {
		_, _, err = Status(c)
		return err == nil
	}) {
		t.Error(err)
	}
}

func TestTokenForAnotherMachineNeedsAScheme(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, nil, 0o600); err != nil { // it may get a token later
		t.Fatal(err)
	}
	source := Hooks{Token: func(context.Context) (string, error) { return "secret", nil }}

	for gateway, refused := range map[string]bool{"gateway": true, "192.0.2.1:8080": true, "[2001:db8::1]:1/a": true,
		"localhost.example": true, "gateway:8080,https://other": true, "http://gateway": false, "https://gateway": false,
		"localhost:8080": false, "127.0.0.2": false, "[::1]:8080": false, "localhost,https://other": false} {
		_, withToken := New(Flags{Gateway: gateway, Token: "secret"}, 0)
		_, withFile := NewBulk(Flags{Gateway: gateway, TokenFile: file}, 0)
		_, withSource := NewWithHooks(Flags{Gateway: gateway}, 0, source)
		for _, err := range []error{withToken, withFile, withSource} {
			if (err != nil) != refused || refused && !strings.Contains(err.Error(), "write https://") {
				t.Errorf("%s: got %v", gateway, err)
			}
		}

		if _, err := New(Flags{Gateway: gateway}, 0); err != nil {
			t.Errorf("%s without a token: %v", gateway, err)
		}
	}
}

func TestErrorsNameTheProxy(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Host == "reached.invalid" {
			http.Error(w, `{"detail":"wrong role"}`, http.StatusForbidden)
			return
		}
		http.Error(w, "denied", http.StatusForbidden)
	}))
	defer proxy.Close()
	template := newTemplate(fake.MaxWait)
	template.Proxy = http.ProxyURL(&url.URL{Scheme: "http", Host: proxy.Listener.Addr().String()})

	for gateway, want := range map[string]bool{"http://gateway.invalid": true, "https://gateway.invalid": true,
		"http://reached.invalid": false} {
		c, err := newClient(Flags{Gateway: gateway}, fake.MaxWait, template, Hooks{})
		if err == nil {
			_, err = open(t.Context(), c, request{method: http.MethodGet, path: "/status"})
		}
		if err == nil || strings.Contains(err.Error(), "no_proxy") != want {
			t.Errorf("%s: got %v", gateway, err)
		}
	}
}
