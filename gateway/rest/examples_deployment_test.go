package rest

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"tandem/wire/api"
)

// This file has the scenarios of TestTheExampleClients that need no write.

// threeUsers returns a gateway's routes for mustCount. They require the token "secret".
func threeUsers(t *testing.T) http.HandlerFunc {
	r := newRig(t, ample, ample/2)
	r.store.Fill(3)
	routes := Routes(r.service)

	return func(w http.ResponseWriter, q *http.Request) {
		if q.Header.Get("Authorization") != "Bearer secret" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		routes.ServeHTTP(w, q)
	}
}

func mustCount(t *testing.T, client exampleClient, gateway string, env ...string) {
	t.Helper()
	out, err := runExample(t, gateway, client.interpreter, client.count, env...)
	if err != nil || !strings.HasSuffix(out, "3 users\n") {
		t.Errorf("%q: got %v, want 3 users:\n%s", gateway, err, out)
	}
}

func mustFail(t *testing.T, client exampleClient, gateway, want string) {
	t.Helper()
	out, err := runExample(t, gateway, client.interpreter, client.count)
	if err == nil || !strings.Contains(out, want) {
		t.Errorf("%q: got %v, want a failure with %q:\n%s", gateway, err, want, out)
	}
}

// refusingAddress returns an address that refuses connections. It stays bound, so that no other test can get it.
func refusingAddress(t *testing.T) string {
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Close(socket) })
	if err := syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	bound, err := syscall.Getsockname(socket)
	if err != nil {
		t.Fatal(err)
	}

	return fmt.Sprint("127.0.0.1:", bound.(*syscall.SockaddrInet4).Port)
}

// respond503 returns a handler that responds with 503 and one more header.
func respond503(header, value string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(header, value)
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// refusesLateRetry fails the test if a request comes after the 15 s of retries and a last pause. It then also ends the
// client, which might never end by itself.
func refusesLateRetry(t *testing.T, w http.ResponseWriter, q *http.Request) bool {
	now, err := strconv.ParseFloat(q.Header.Get(clockHeader), 64)
	if err == nil && now <= 16 {
		return false
	}
	t.Errorf("got a request after %q s", q.Header.Get(clockHeader))
	w.WriteHeader(http.StatusBadRequest)

	return true
}

// usesAdminEnv has HTTPS, a token in a file, and two gateways of which one is down.
func usesAdminEnv(t *testing.T, client exampleClient) {
	server := httptest.NewTLSServer(threeUsers(t))
	defer server.Close()
	ca, token := filepath.Join(t.TempDir(), "ca.crt"), filepath.Join(t.TempDir(), "admin.token")
	writeExampleFile(t, ca, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	writeExampleFile(t, token, "secret\n")

	up, down := server.URL, "https://"+refusingAddress(t)
	for _, list := range []string{up + "," + down, " " + down + "/ , " + up + "/,\n"} {
		mustCount(t, client, list, "TANDEM_TOKEN=", "TANDEM_TOKEN_FILE="+token, "SSL_CERT_FILE="+ca, "NODE_EXTRA_CA_CERTS="+ca)
	}
}

// prefersTheToken expects the precedence of the tandem command.
func prefersTheToken(t *testing.T, client exampleClient) {
	token := filepath.Join(t.TempDir(), "admin.token")
	writeExampleFile(t, token, "another\n")
	mustCount(t, client, serveExample(t, threeUsers(t)), "TANDEM_TOKEN_FILE="+token)
}

// rereadsTheTokenFile rotates the token during a first response, which is an empty page or a feed that breaks off.
func rereadsTheTokenFile(t *testing.T, client exampleClient) {
	routes, token := threeUsers(t), filepath.Join(t.TempDir(), "admin.token")
	writeExampleFile(t, token, "earlier\n")
	var rotated atomic.Bool
	mustCount(t, client, serveExample(t, func(w http.ResponseWriter, q *http.Request) {
		if rotated.Swap(true) {
			routes(w, q)
			return
		}
		writeExampleFile(t, token, "secret\n")
		if q.URL.Path != api.FeedPath {
			w.Header().Set("Link", `<?after=>; rel="next"`)
			fmt.Fprint(w, "[]")
		}
	}), "TANDEM_TOKEN=", "TANDEM_TOKEN_FILE="+token)
}

func refusesABareAddress(t *testing.T, client exampleClient) {
	mustFail(t, client, serveExample(t, threeUsers(t))+","+refusingAddress(t), "must begin with http://")
}

func leavesAFailedGateway(t *testing.T, client exampleClient) {
	hangsUp := serveExample(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	silent := serveExample(t, respond503(tookHeader, "3600"))
	inMaintenance := serveExample(t, respond503("Retry-After", "3600"))
	mustCount(t, client, strings.Join([]string{hangsUp, silent, inMaintenance, serveExample(t, threeUsers(t))}, ","))
}

// namesTheInvalidField responds to any request as the gateway does to an invalid user.
func namesTheInvalidField(t *testing.T, client exampleClient) {
	routes := Routes(newRig(t, ample, ample/2).service)
	mustFail(t, client, serveExample(t, func(w http.ResponseWriter, _ *http.Request) {
		create := httptest.NewRequest("POST", "/api/user", strings.NewReader(`{"name":"Ada","email":"","group":"seven"}`))
		create.Header.Set("Content-Type", "application/json")
		routes.ServeHTTP(w, create)
	}), "group")
}

func waitsAsLongAsTheGateway(t *testing.T, client exampleClient) {
	routes := threeUsers(t)
	var requests atomic.Int32
	mustCount(t, client, serveExample(t, func(w http.ResponseWriter, q *http.Request) {
		requests.Add(1)
		w.Header().Set(tookHeader, "30") // the default of --scan-deadline
		if q.URL.Path == api.FeedPath {
			w.Header().Set(tookHeader, "5") // the longest silence of a feed
		}
		routes(w, q)
	}))
	if requests.Load() != 1 {
		t.Errorf("got %d requests, want 1", requests.Load())
	}
}

func boundsItsRetries(t *testing.T, client exampleClient) {
	for _, pause := range []string{"1", "3600", "Fri, 31 Dec 2100 23:59:59 GMT"} {
		var requests atomic.Int32
		mustFail(t, client, serveExample(t, func(w http.ResponseWriter, q *http.Request) {
			requests.Add(1)
			if !refusesLateRetry(t, w, q) {
				respond503("Retry-After", pause)(w, q)
			}
		}), "503")
		if pause == "1" && requests.Load() < 15 {
			t.Errorf("got %d requests, want one in each of 15 s", requests.Load())
		}
	}
}

func sendsNoTokenAfterARedirect(t *testing.T, client exampleClient) {
	other := serveExample(t, func(w http.ResponseWriter, q *http.Request) {
		if token := q.Header.Get("Authorization"); token != "" {
			t.Errorf("another server got %q", token)
		}
		w.WriteHeader(http.StatusUnauthorized)
	})
	mustFail(t, client, serveExample(t, http.RedirectHandler(other, http.StatusFound).ServeHTTP), "")
}

func TestAFollowingMirrorOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	follower := exampleClient{interpreter: "python3", count: []string{"mirror.py", "--follow"}}
	var requests atomic.Int32
	mustFail(t, follower, serveExample(t, func(w http.ResponseWriter, q *http.Request) {
		if requests.Add(1) < 60 {
			respond503("Retry-After", "1")(w, q)
			return
		}
		http.Error(w, "the outage is over", http.StatusGone)
	}), "the outage is over")
}
