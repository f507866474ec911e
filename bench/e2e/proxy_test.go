package e2e

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"tandem/cli/dev"
)

// Proxy configurations that use the proxy's defaults, except that they compress JSON. They use the same placeholder
// addresses as the files in deployDir, which startProxy replaces.
const (
	plainNginx = `server { listen 80; gzip on; gzip_types application/json;
	location / { proxy_pass http://10.0.0.1:8080; } }`

	plainHAProxy = `listen tandem
	mode http
	bind :80
	compression algo gzip
	compression offload
	server a 10.0.0.1:8080
`
)

// nginxMain is the main configuration around a site, with which nginx runs without root.
const nginxMain = `daemon off; master_process off; pid nginx.pid; events {}
http { access_log off; client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi;
uwsgi_temp_path uwsgi; scgi_temp_path scgi;
%s
}`

// proxyToken is the token that has write access on a gateway with guardedSettings.
const proxyToken = "made-up"

// guardedSettings returns the environment of a gateway that needs proxyToken, and trusts 127.0.0.1 as a proxy.
func guardedSettings(t *testing.T) []string {
	t.Helper()
	tokens := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(tokens, fmt.Appendf(nil, "%x write desk\n", sha256.Sum256([]byte(proxyToken))), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"TANDEM_TOKENS=" + tokens, "TANDEM_TRUSTED_PROXIES=127.0.0.1/32"}
}

// startGuarded is like startTest, but adds guardedSettings and the settings in more to the gateway's environment.
func startGuarded(t *testing.T, more ...string) *testCluster {
	t.Helper()
	plan := planTest(t, 3)
	plan.Wraps = [][]string{3: slices.Concat([]string{"env"}, guardedSettings(t), more)}
	return startPlan(t, plan)
}

// startProxy runs nginx or haproxy in front of a gateway until the test ends, and returns the proxy's address. If the
// configuration lists a second gateway, that one is down.
func startProxy(t *testing.T, program, config, gateway string) string {
	t.Helper()
	address, _ := launchProxy(t, program, config, gateway)
	return address
}

// launchProxy is like startProxy, and also returns the proxy's process id.
func launchProxy(t *testing.T, program, config, gateway string) (string, int) {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		path, err = exec.LookPath("/usr/sbin/" + program)
	}
	if err != nil {
		t.Skip(program + " is not installed; run make test-deps")
	}

	port, dir := freePorts(t, 2), t.TempDir()
	address, file := fmt.Sprint("127.0.0.1:", port), filepath.Join(dir, "config")
	config = strings.NewReplacer("listen 80;", "listen "+address+";", "bind :80\n", "bind "+address+"\n",
		"10.0.0.1:8080", gateway, "10.0.0.2:8080", fmt.Sprint("127.0.0.1:", port+1)).Replace(config)
	if !strings.Contains(config, address) || strings.Contains(config, "10.0.0.") {
		t.Fatalf("the addresses were not replaced:\n%s", config)
	}

	argv := []string{"-db", "-f", file}
	if program == "nginx" {
		argv, config = []string{"-e", "stderr", "-p", dir, "-c", file}, fmt.Sprintf(nginxMain, config)
	}
	succeed(t, os.WriteFile(file, []byte(config), 0o600))

	proxy := exec.CommandContext(t.Context(), path, argv...)
	proxy.Stderr, proxy.SysProcAttr = t.Output(), &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	succeed(t, proxy.Start())
	t.Cleanup(func() { _ = proxy.Wait() })

	for end := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			conn.Close()
			return address, proxy.Process.Pid
		}
		if time.Now().After(end) {
			t.Fatal(err)
		}
	}
}

func documentedProxy(t *testing.T, name string) string {
	text, err := os.ReadFile(filepath.Join(deployDir, "proxies", name))
	succeed(t, err)
	return string(text)
}

func TestProxiesDoNotRepeatWrites(t *testing.T) {
	t.Parallel()
	var writes atomic.Int64
	dying := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			writes.Add(1)
			panic(http.ErrAbortHandler)
		}
	}))
	defer dying.Close()
	gateway := dying.Listener.Addr().String()

	for program, file := range map[string]string{"nginx": "nginx.conf", "haproxy": "haproxy.cfg"} {
		for _, method := range []string{"PUT", "DELETE", "POST", "PATCH"} {
			config := strings.ReplaceAll(documentedProxy(t, file), "10.0.0.2:8080", gateway)
			r, _ := http.NewRequest(method, "http://"+startProxy(t, program, config, gateway)+"/api/user/a", nil)
			response, err := http.DefaultClient.Do(r)
			succeed(t, err)
			response.Body.Close()

			if n := writes.Swap(0); n != 1 || response.StatusCode != http.StatusBadGateway {
				t.Errorf("%s sent a %s %d times, and returned %s", program, method, n, response.Status)
			}
		}
	}
}

// A gateway stops a write when its client has left, which a proxy must not hide.
func TestProxiesPassOnAHangUp(t *testing.T) {
	t.Parallel()
	for program, file := range map[string]string{"nginx": "nginx.conf", "haproxy": "haproxy.cfg"} {
		arrived, noticed := make(chan struct{}), make(chan bool, 1)
		stalled := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet { // a health check
				return
			}
			close(arrived)
			select {
			case <-r.Context().Done():
				noticed <- true
			case <-time.After(20 * time.Second): // before HAProxy's own timeout
				noticed <- false
			}
		}))
		defer stalled.Close()

		conn, err := net.Dial("tcp", startProxy(t, program, documentedProxy(t, file), stalled.Listener.Addr().String()))
		succeed(t, err)
		_, err = io.WriteString(conn, "DELETE /api/user/a HTTP/1.1\r\nHost: a\r\n\r\n")
		succeed(t, err)
		select {
		case <-arrived:
		case <-time.After(patience):
			t.Fatalf("%s did not forward the write", program)
		}
		conn.Close()

		if !<-noticed {
			t.Errorf("%s kept the request open after its client had left", program)
		}
	}
}

// TestProxies runs the documented configurations, and the proxies' defaults with compression.
func TestProxies(t *testing.T) {
	t.Parallel()
	audit := filepath.Join(t.TempDir(), "audit")
	c := startGuarded(t, "TANDEM_AUDIT_LOG="+audit)

	for _, p := range []struct {
		name, program, config string
		isDocumented          bool
	}{
		{"nginx", "nginx", documentedProxy(t, "nginx.conf"), true},
		{"haproxy", "haproxy", documentedProxy(t, "haproxy.cfg"), true},
		{"plain-nginx", "nginx", plainNginx, false},
		{"plain-haproxy", "haproxy", plainHAProxy, false},
	} {
		t.Run(p.name, func(t *testing.T) {
			// The client connects from a different IP address than the proxy does, and accepts gzip.
			dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 7)}}
			via := &testCluster{t: t, plan: dev.Plan{HTTP: startProxy(t, p.program, p.config, c.plan.HTTP)},
				client: &http.Client{Timeout: patience, Transport: &http.Transport{DialContext: dialer.DialContext}}}
			const auth, bearer = "Authorization", "Bearer " + proxyToken
			const basic = "Basic Om1hZGUtdXA=" // an empty user name, and proxyToken as the password
			path := "/api/user/" + p.name

			via.must(201, "POST", "/api/user", `{"id":"`+p.name+`","name":"Ada","email":"ada@example.org","group":7}`, auth, bearer)
			tag := via.must(200, "GET", path, "", auth, bearer).header.Get("ETag")
			via.must(304, "GET", path, "", auth, bearer, "If-None-Match", tag)
			update := `{"id":"` + p.name + `","group":8}`
			via.must(200, "PUT", "/api/user", update, auth, bearer, "If-Match", tag)
			via.must(412, "PUT", "/api/user", update, auth, bearer, "If-Match", tag)

			own := "http://" + via.plan.HTTP
			via.must(200, "PUT", "/api/user", update, auth, basic, "Origin", own, "Tandem-Page", "console")
			via.must(403, "PUT", "/api/user", update, auth, basic, "Origin", "http://other.example")
			checkEventsArrive(via)
			if !p.isDocumented {
				return
			}

			via.must(200, "PUT", "/api/user", update, auth, basic, "Origin", own)
			largest := `{"op":"update","user":` + update + "}"
			largest += strings.Repeat("\n", 4<<20-len(largest))
			via.must(200, "POST", "/api/user/batch", largest, auth, bearer, "Content-Type", "application/x-ndjson")

			via.must(204, "DELETE", path, "", auth, bearer, "X-Forwarded-For", "198.51.100.1")
			awaitText(t, "the audit log", func() (string, error) {
				text, err := os.ReadFile(audit)
				return string(text), err
			}, `"from":"127.0.0.7:0","method":"DELETE","path":"`+path+`"`)
		})
	}
}

// checkEventsArrive checks that a complete event arrives through the proxy. A proxy that buffers the stream would hold
// the event back until its buffer is full.
func checkEventsArrive(via *testCluster) {
	via.t.Helper()
	answer, err := via.client.Get("http://:" + proxyToken + "@" + via.plan.HTTP + "/status/events")
	if err != nil {
		via.t.Fatal(err)
	}
	defer answer.Body.Close()

	for text, buffer := "", make([]byte, 64<<10); !strings.HasSuffix(text, "}\n\n"); {
		n, err := io.ReadAtLeast(answer.Body, buffer, 1)
		if text += string(buffer[:n]); err != nil {
			via.t.Fatalf("%v after %.200q", err, text)
		}
	}
}
