package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/cli/dev"
	"tandem/internal/slow"
)

// restClient reads and writes users through a gateway until it is stopped, then sends its failures on wrong.
type restClient struct {
	url   string
	name  string // prefix of its user ids
	http  *http.Client
	wrong chan []string
}

// useUntil creates users and reads them back until stop is closed.
func useUntil(stop <-chan struct{}, c restClient) {
	wrong := []string{}
	defer func() { c.wrong <- wrong }()
	for i := 0; ; i++ {
		select {
		case <-stop:
			return
		case <-time.After(5 * time.Millisecond):
		}
		body := fmt.Sprintf(`{"id":"%s%d","name":"n","email":"e","group":1}`, c.name, i)
		made, err := c.http.Post(c.url+"/api/user/", "application/json", strings.NewReader(body))
		if err == nil {
			_, _ = io.Copy(io.Discard, made.Body)
			made.Body.Close()
			var got *http.Response
			if got, err = c.http.Get(fmt.Sprint(c.url, "/api/user/", c.name, i)); err == nil {
				_, _ = io.Copy(io.Discard, got.Body)
				got.Body.Close()
			}
			if err == nil && (made.StatusCode != 201 || got.StatusCode != 200) {
				err = fmt.Errorf("got %s for the create and %s for the get, want 201 and 200", made.Status, got.Status)
			}
		}
		if err != nil {
			wrong = append(wrong, fmt.Sprintf("user %s%d: %v", c.name, i, err))
		}
	}
}

// TestCertificatesAreReplacedUnderLoad replaces the node, gateway and REST certificates and the CA while clients write
// and read users over both existing and new connections. No request may fail.
func TestCertificatesAreReplacedUnderLoad(t *testing.T) {
	slow.Test(t, "waits 5 s after each of four renewals")
	if ranInOwnProcess(t) {
		return
	}

	succeed(t, buildAll())
	dir := filepath.Join(t.TempDir(), "certs")
	run := func(words ...string) {
		t.Helper()
		words = append([]string{"certs"}, append(words, "--dir", dir)...)
		if out, err := exec.Command(filepath.Join(binaries, "node"), words...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v: %s", words, err, out)
		}
	}
	run("init")
	t.Setenv(dev.CertsVariable, dir)
	c := startTest(t, 3)
	secured, rest := fmt.Sprint("127.0.0.1:", freePorts(t, 1)), filepath.Join(dir, "rest")
	args := dev.Commands(c.plan)[c.plan.Nodes] // the last occurrence of a flag wins
	args = append(args, "--listen", secured, "--https-cert", filepath.Join(rest, "tls.crt"), "--https-key",
		filepath.Join(rest, "tls.key"))
	gateway := exec.Command(args[0], args[1:]...)
	succeed(t, gateway.Start())
	defer func() { _ = gateway.Process.Kill(); _ = gateway.Wait() }()
	awaitPort(t, secured)
	trust := func() *tls.Config { // uses the current contents of the CA file
		text, err := os.ReadFile(filepath.Join(rest, "ca.crt"))
		if err != nil {
			t.Error(err)
		}
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(text)
		return &tls.Config{RootCAs: roots}
	}
	fresh := func(_ context.Context, network, address string) (net.Conn, error) {
		return tls.Dial(network, address, trust())
	}
	// This client trusts only the first CA, so it must keep its connection. Over HTTP/1, net/http would give that up
	// after a stall of 50 ms.
	lasting := &http.Transport{TLSClientConfig: trust(), ForceAttemptHTTP2: true}
	clients := []restClient{{url: "http://" + c.plan.HTTP, name: "a", http: c.client},
		{url: "https://" + secured, name: "b", http: &http.Client{Transport: lasting}},
		{url: "https://" + secured, name: "c", http: &http.Client{Transport: &http.Transport{DisableKeepAlives: true,
			DialTLSContext: fresh}}}}
	serials := func() string {
		line, err := dev.Query(c.plan.Addrs[0], "STATUS")
		_, after, found := strings.Cut(line, `"serial":"`)
		conn, bad := tls.Dial("tcp", secured, trust())
		if err != nil || bad != nil || !found {
			t.Fatalf("cannot read the certificates' serial numbers: STATUS %s, query error %v, TLS error %v", line, err, bad)
		}
		defer conn.Close()
		return strings.SplitN(after, `"`, 2)[0] + " " + conn.ConnectionState().PeerCertificates[0].SerialNumber.Text(16)
	}
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		if response, err := clients[1].http.Get(clients[1].url + "/readyz"); err == nil {
			response.Body.Close()
			if response.StatusCode == 200 {
				break
			}
		}
		if time.Now().After(end) {
			t.Fatal("the gateway with HTTPS is not ready")
		}
	}
	awaitText(t, "tandem status with TLS", func() (string, error) {
		code, text := runGatewayStatus(t, c.plan.HTTP)
		return fmt.Sprintf("code %d, suspect: %t\n%s", code, strings.Contains(text, "suspect"), text), nil
	}, "code 0, suspect: false")
	stop, known := make(chan struct{}), map[string]bool{}
	for i := range clients {
		clients[i].wrong = make(chan []string, 1)
		go useUntil(stop, clients[i])
	}
	for _, serial := range strings.Fields(serials()) {
		known[serial] = true
	}
	for _, step := range [][]string{{"renew"}, {"renew", "--new-ca"}, {"renew"}, {"renew", "--drop-old"}} {
		run(step...)
		time.Sleep(5 * time.Second) // new certificates take effect within 2 s
		for _, serial := range strings.Fields(serials()) {
			if isNew := len(step) == 1; known[serial] == isNew {
				t.Errorf("after %v: got certificate %s, want a new one only after a plain renew; earlier ones: %v",
					step, serial, known)
			}
			known[serial] = true
		}
	}
	close(stop)
	for _, c := range clients {
		if wrong := <-c.wrong; len(wrong) > 0 {
			t.Errorf("%d requests failed; the first: %s", len(wrong), wrong[0])
		}
	}
}
