package rest

import (
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"tandem/gateway/auth"
	"tandem/gateway/gatewaytest"
	"tandem/gateway/gatewaytest/fake"
	"tandem/gateway/metrics"
)

// The login service's key, and the JWK Set that publishes it.
var (
	loginPublic, loginKey, _ = ed25519.GenerateKey(nil)
	loginKeys                = fmt.Sprintf(`{"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`,
		base64.RawURLEncoding.EncodeToString(loginPublic))
)

// signJWT adds the required claims, and signs them all.
func signJWT(t *testing.T, claims jwt.MapClaims) string {
	claims["aud"], claims["iss"], claims["exp"] = "tandem", "https://login.example", time.Now().Add(time.Hour).Unix()
	text, err := jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims).SignedString(loginKey)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// TestJWTs checks that a JWT's role applies, and that an invalid one gets a 401 with its reason. Package auth tests
// the other reasons.
func TestJWTs(t *testing.T) {
	file := filepath.Join(t.TempDir(), "jwks")
	logger, logged := gatewaytest.Log(t)
	if err := os.WriteFile(file, []byte(loginKeys), 0o600); err != nil {
		t.Fatal(err)
	}
	sources := auth.Config{JWTKeys: file, JWTAudience: "tandem", JWTIssuer: "https://login.example", JWTRoles: "roles"}
	w := &Service{HasKeys: make(chan struct{}), Metrics: metrics.New(), Log: logger}
	handler := guarded(t, w, sources, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(299) }))
	for roles, want := range map[string]int{"write erase": 299, "admin": 299, "write private": 403, "read erase": 403} {
		request, answer := httptest.NewRequest("PUT", "/admin/erasures/ada", nil), httptest.NewRecorder()
		request.Header.Set("Authorization", "Bearer "+signJWT(t, jwt.MapClaims{"roles": roles}))
		handler.ServeHTTP(answer, request)
		if answer.Code != want || want == 403 && !strings.Contains(answer.Body.String(), "needs write+erase") {
			t.Errorf("an erasure with the roles %s: %d %s, expected %d", roles, answer.Code, answer.Body, want)
		}
	}
	for i, c := range []struct {
		sent   string
		want   int
		reason string
	}{
		{signJWT(t, jwt.MapClaims{"roles": []string{"write"}}), 299, ""},
		{signJWT(t, jwt.MapClaims{"roles": "read"}), 403, ""},
		{signJWT(t, jwt.MapClaims{}), 403, ""},
		{signJWT(t, jwt.MapClaims{"roles": "write", "nbf": time.Now().Add(time.Hour).Unix()}), 401, "not valid yet"},
		{"a.b.c", 401, "malformed"},
	} {
		request, answer := httptest.NewRequest("POST", "/api/user", nil), httptest.NewRecorder()
		request.RemoteAddr = fmt.Sprintf("10.0.0.%d:1", i) // to avoid the throttling of failed attempts
		request.Header.Set("Authorization", "Bearer "+c.sent)
		handler.ServeHTTP(answer, request)
		log := logged()
		isNamed := c.reason == "" && log == "" || c.reason != "" && strings.Contains(log, "reason=") &&
			strings.Contains(log, c.reason) && strings.Contains(answer.Body.String(), c.reason)
		if answer.Code != c.want || !isNamed || strings.Contains(log, c.sent) {
			t.Errorf("%d: %d %s, expected %d for %q; the log has %s", i, answer.Code, answer.Body, c.want, c.reason, log)
		}
	}
}

// TestNotReadyWithoutKeys checks that a gateway is not ready until it has the JWT keys, since it would reject every
// JWT.
func TestNotReadyWithoutKeys(t *testing.T) {
	t.Parallel()
	available := atomic.Bool{}
	login := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !available.Load() {
			http.NotFound(w, r)
			return
		}
		fmt.Fprint(w, loginKeys)
	}))
	defer login.Close()

	r := newRig(t, ample, ample/2)
	w := *r.service
	w.HasKeys = make(chan struct{})
	if _, err := auth.Open(auth.Config{JWTKeys: login.URL}, w.HasKeys, w.Log); err != nil {
		t.Fatal(err)
	}
	r.URL, r.Handler = "", Routes(&w)

	for _, path := range []string{"/readyz", "/healthz"} {
		if got := r.Do("GET", path, ""); got.Status != 503 || !strings.Contains(got.Body, `{"name":"keys","ok":false`) {
			t.Error(path, got)
		}
	}

	available.Store(true)
	select {
	case <-w.HasKeys:
	case <-time.After(fake.MaxWait):
		t.Fatal("the keys were not read again")
	}
	r.Must(200, "GET", "/readyz", "")
}

// guarded returns a handler that requires the tokens configured in c.
func guarded(t *testing.T, w *Service, c auth.Config, handler http.Handler) http.Handler {
	t.Helper()
	find, err := auth.Open(c, w.HasKeys, w.Log)
	if err != nil {
		t.Fatal(err)
	}
	return Authorize(w, find, handler)
}

// minRoles is the minimum role for each route, as documented in SECURITY.md. "" means that no token is required.
var minRoles = map[string]string{
	"GET /livez": "", "GET /readyz": "", "GET /healthz": "", "GET /docs": "", "GET /docs/{file}": "",
	"GET /openapi.yaml": "", "GET /openapi.json": "", "OPTIONS /api/user": "",
	"GET /metrics": "monitor", "GET /status": "monitor", "GET /api/user": "read", "GET /api/user/count": "read", "GET /api/user/changes": "read",
	"GET /api/user/{id}": "read", "GET /": "monitor", "GET /console.js": "monitor", "GET /status/events": "monitor",
	"HEAD /api/user/{id}": "read", "GET /console.css": "monitor", "GET /icon.svg": "monitor", "GET /modules/{file}": "monitor",
	"POST /api/user": "write", "PUT /api/user": "write", "POST /api/user/batch": "write", "PATCH /api/user/{id}": "write",
	"PUT /api/user/{id}": "write", "DELETE /api/user/{id}": "write",
	"PUT /purge/{id}": "admin", "GET /admin/nodes": "admin", "POST /admin/nodes": "admin", "POST /admin/loss": "admin",
	"GET /admin/indexes": "admin", "PUT /admin/indexes/{name}": "admin", "DELETE /admin/indexes/{name}": "admin",
	"PUT /admin/unique/{field}": "admin", "DELETE /admin/unique/{field}": "admin",
	"GET /admin/private": "read", "PUT /admin/private/{key}": "admin", "DELETE /admin/private/{key}": "admin",
	"GET /admin/erasures": "read", "PUT /admin/erasures/{id}": "write", "POST /admin/erasures": "admin",
	"PUT /admin/erasures": "admin", "DELETE /admin/erasures/{id}": "admin", "DELETE /admin/nodes/{name}": "admin",
	"GET /api/users-by-id":            "read",
	"POST /admin/init":                "admin",
	"POST /admin/one-disk":            "admin",
	"DELETE /admin/token-requirement": "admin", "GET /session.json": "monitor", "GET /anything": "admin", "POST /": "admin", "DELETE /status": "admin", "POST /metrics": "admin",
}

// opened maps routes to the setting that makes them public.
var opened = map[string]Config{"GET /metrics": {OpenMetrics: true}, "GET /status": {OpenConsole: true},
	"GET /status/events": {OpenConsole: true}, "GET /": {OpenConsole: true}, "GET /console.js": {OpenConsole: true},
	"GET /console.css": {OpenConsole: true}, "GET /icon.svg": {OpenConsole: true}, "GET /modules/{file}": {OpenConsole: true}}

// TestSettingsOpenOnlyDocumentedRoutes compares the routes that settings make public with SECURITY.md.
func TestSettingsOpenOnlyDocumentedRoutes(t *testing.T) {
	for route, least := range minRoles {
		method, path, _ := strings.Cut(route, " ")
		for _, c := range []Config{{OpenMetrics: true}, {OpenConsole: true}} {
			want := slices.Index(auth.Roles, least)
			if setting, there := opened[route]; there && setting.OpenMetrics == c.OpenMetrics {
				want = -1
			}
			if got := requiredRole(c, method, path); got != want {
				t.Errorf("%s with metrics open %t, console open %t: role %d, expected %d", route, c.OpenMetrics,
					c.OpenConsole, got, want)
			}
		}
	}
}

// TestWhoMayCallWhat calls each route with each token, and compares the result with the table in SECURITY.md.
func TestWhoMayCallWhat(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "tokens")
	text := hashed("r") + " read reader\n" + hashed("w") + " write shop 9999-12-31\n" + hashed("a") + " admin ada\n" +
		hashed("old") + " admin bob 2020-01-01\n" + hashed("m") + " monitor prometheus\n" +
		hashed("e") + " write+erase accounts\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	w := &Service{Metrics: metrics.New(), Log: slog.New(slog.DiscardHandler)}
	handler := guarded(t, w, auth.Config{Tokens: file}, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(299) }))
	for path, methods := range readDescription(t).Paths {
		for method, operation := range methods {
			route := strings.ToUpper(method) + " " + path
			least, there := minRoles[route]
			_, has401 := operation.Responses["401"]
			_, has403 := operation.Responses["403"]
			if !there || has401 != (least != "") || has403 != (least != "" && least != "monitor") {
				t.Errorf("%s needs %q, and is described with 401 %t, with 403 %t", route, least, has401, has403)
			}
		}
	}
	asked := 0
	for route, least := range minRoles {
		method, path, _ := strings.Cut(route, " ")
		for token, has := range map[string]int{"": -1, "wrong": -1, "old": -1, "m": 0, "r": 1, "w": 2, "e": 2, "a": 3} {
			for _, scheme := range []string{"Bearer", "Basic"} {
				request, answer := httptest.NewRequest(method, path, nil), httptest.NewRecorder()
				asked++ // a new address each time, to avoid the throttling of failed attempts
				request.RemoteAddr = fmt.Sprintf("10.0.%d.%d:1", asked>>8, asked&255)
				if request.SetBasicAuth("anyone", token); scheme == "Bearer" {
					request.Header.Set("Authorization", "Bearer "+token)
				}
				if token == "" {
					request.Header.Del("Authorization")
				}
				want, needs := 299, slices.Index(auth.Roles, least)
				if needs >= 0 && has < 0 {
					want = 401
				} else if has < needs || token == "w" && route == "PUT /admin/erasures/{id}" {
					want = 403
				}
				handler.ServeHTTP(answer, request)
				spelled := map[string][]string(answer.Header()) // the gateway's spelling is not Go's canonical one
				challenges := fmt.Sprint(spelled["WWW-Authenticate"])
				if answer.Code != want || strings.Contains(challenges, "Basic realm=") != (want == 401) ||
					strings.Contains(challenges, "Bearer realm=") != (want != 299) {
					t.Errorf("%s with %s %q: %d %s, expected %d", route, scheme, token, answer.Code, challenges, want)
				}
			}
		}
	}
}

// TestCrossOriginWritesAreRejected checks that only the gateway's own pages and non-browser clients can write with
// Basic credentials.
func TestCrossOriginWritesAreRejected(t *testing.T) {
	t.Parallel()
	r, trust, _ := securedRig(t)
	transport := &http.Transport{TLSClientConfig: trust}
	defer transport.CloseIdleConnections()
	for i, c := range []struct {
		method, scheme, header, value string
		want                          int
	}{
		{"POST", "Basic", "Sec-Fetch-Site", "cross-site", 403}, {"POST", "Basic", "Sec-Fetch-Site", "same-site", 403},
		{"POST", "Basic", "Sec-Fetch-Site", "same-origin", 201}, {"POST", "Basic", "Origin", "https://elsewhere", 403},
		{"POST", "Basic", "Origin", "null", 403}, {"POST", "Basic", "Origin", "https://" + r.listen, 201},
		{"POST", "Basic", "X-None", "", 201}, {"POST", "Bearer", "Sec-Fetch-Site", "cross-site", 201},
		{"GET", "Basic", "Sec-Fetch-Site", "cross-site", 200},
	} {
		body := fmt.Sprintf(`{"id":"u%d","name":"n","email":"e","group":1}`, i)
		request, err := http.NewRequest(c.method, "https://"+r.listen+"/api/user", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		if request.SetBasicAuth("", "w"); c.scheme == "Bearer" {
			request.Header.Set("Authorization", "Bearer w")
		}
		request.Header.Set(c.header, c.value)
		answer, err := transport.RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != c.want {
			t.Errorf("%+v: %d", c, answer.StatusCode)
		}
	}
}

// TestFailedAttemptsAreSlowedDown checks that each address is throttled separately.
func TestFailedAttemptsAreSlowedDown(t *testing.T) {
	failures := make(chan auth.Failure)
	defer close(failures)
	go auth.ThrottleFailures(failures)
	fail := func(host string) time.Duration {
		wait := make(chan time.Duration, 1)
		failures <- auth.Failure{Client: clientKey(parseRemoteAddr(host + ":1")), Wait: wait}
		return <-wait
	}
	if a, b, c := fail("192.0.2.1"), fail("192.0.2.1"), fail("192.0.2.2"); a != auth.MinDelay || b != 2*auth.MinDelay || c != auth.MinDelay {
		t.Errorf("%v, %v, and %v of another", a, b, c)
	}
	for range 20 {
		fail("[2001:db8::1]")
	}
	if got := fail("[2001:db8::2]"); got != auth.MaxDelay {
		t.Errorf("after many: %v", got)
	}
}

func TestAStreamEndsWithItsToken(t *testing.T) {
	t.Parallel()
	holds := make(chan error, 2)
	holds <- nil
	holds <- errors.New("revoked")
	find := func(string) (auth.Token, error) { return auth.Token{}, <-holds }
	request := httptest.NewRequest("GET", eventsPath, nil)
	request.Header.Set("Authorization", "Bearer r")
	Authorize(&Service{}, find, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-r.Context().Done():
		case <-time.After(fake.MaxWait):
			t.Error("the stream goes on")
		}
	})).ServeHTTP(httptest.NewRecorder(), request)
}
