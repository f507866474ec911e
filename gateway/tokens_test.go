package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// hashed is a token as its file has it.
func hashed(token string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(token))) }

func TestAFileOfTokens(t *testing.T) {
	all, err := parseTokens("# tokens\n" + hashed("r") + " read reader\n" + hashed("w") + " write shop 2030-01-01 # until\n\n" +
		hashed("a") + "\tadmin ada\n")
	if err != nil || len(all) != 3 {
		t.Fatal(all, err)
	}
	for text, want := range map[string]string{"Bearer r": "r", "bearer  r": "r", "Bearer": "", "Basic eDpy": "r",
		"basic OmE6Yg==": "a:b", "Basic x": "", "Basic eA==": ""} {
		if got, isThere, isBasic := readToken(text); got != want || !isThere || isBasic != (text[1] == 'a') {
			t.Errorf("%s: %q %t %t", text, got, isThere, isBasic)
		}
	}
	if _, isThere, _ := readToken("Digest r"); isThere {
		t.Error("a token of an unknown scheme")
	}
	for _, text := range []string{hashed("") + " read a", hashed("a") + " read a\n" + hashed("a") + " read a",
		"x read a", hashed("a") + " none a", hashed("a") + " read", hashed("a") +
			" read a tomorrow", hashed("a")[:62] + " read a"} {
		if _, err := parseTokens("\n" + text); !errors.Is(err, errTokens) ||
			!strings.Contains(err.Error(), fmt.Sprint("line ", 2+strings.Count(text, "\n"))) {
			t.Errorf("%.70q: %v", text, err)
		}
	}
}

// guarded is a handler for who has a token, as the wiring's settings have them.
func guarded(t *testing.T, w *wiring, handler http.Handler) http.Handler {
	t.Helper()
	find, err := openTokens(w)
	if err != nil {
		t.Fatal(err)
	}
	return authorize(w, find, handler)
}

// leastRoles are what the routes of the description need, and the console, as SECURITY.md has it: "" for no token.
var leastRoles = map[string]string{
	"GET /livez": "", "GET /readyz": "", "GET /healthz": "", "GET /docs": "", "GET /docs/{file}": "",
	"GET /openapi.yaml": "", "GET /openapi.json": "", "OPTIONS /api/user": "",
	"GET /metrics": "read", "GET /status": "read", "GET /api/user": "read", "GET /api/user/count": "read",
	"GET /api/user/{id}": "read", "GET /": "read", "GET /console.js": "read", "GET /status/events": "read",
	"HEAD /api/user/{id}": "read", "GET /console.css": "read", "GET /icon.svg": "read",
	"POST /api/user": "write", "PUT /api/user": "write", "POST /api/user/batch": "write", "PATCH /api/user/{id}": "write",
	"DELETE /api/user/{id}": "write",
	"PUT /purge/{id}":       "admin",
	"GET /anything":         "admin", "POST /": "admin", "DELETE /status": "admin", "POST /metrics": "admin",
}

// opened are the settings that show some of them to everybody.
var opened = map[string]config{"GET /metrics": {OpenMetrics: true}, "GET /status": {OpenConsole: true},
	"GET /status/events": {OpenConsole: true}, "GET /": {OpenConsole: true}, "GET /console.js": {OpenConsole: true},
	"GET /console.css": {OpenConsole: true}, "GET /icon.svg": {OpenConsole: true}}

// TestWhatSettingsOpen to everybody is what SECURITY.md says, and nothing else.
func TestWhatSettingsOpen(t *testing.T) {
	for route, least := range leastRoles {
		method, path, _ := strings.Cut(route, " ")
		for _, c := range []config{{OpenMetrics: true}, {OpenConsole: true}} {
			want := slices.Index(tokenRoles, least)
			if setting, there := opened[route]; there && setting.OpenMetrics == c.OpenMetrics {
				want = -1
			}
			if got := neededRole(c, method, path); got != want {
				t.Errorf("%s with metrics open %t, console open %t: role %d, expected %d", route, c.OpenMetrics,
					c.OpenConsole, got, want)
			}
		}
	}
}

// TestWhoMayCallWhat is the table of SECURITY.md: each route with each token.
func TestWhoMayCallWhat(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tokens")
	text := hashed("r") + " read reader\n" + hashed("w") + " write shop 9999-12-31\n" + hashed("a") + " admin ada\n" +
		hashed("old") + " admin bob 2020-01-01\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	w := &wiring{Config: config{Tokens: file}, Metrics: newMetrics(), Log: slog.New(slog.DiscardHandler)}
	handler := guarded(t, w, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(299) }))
	for path, methods := range readDescription(t).Paths {
		for method, operation := range methods {
			route := strings.ToUpper(method) + " " + path
			least, there := leastRoles[route]
			_, has401 := operation.Responses["401"]
			_, has403 := operation.Responses["403"]
			if !there || has401 != (least != "") || has403 != (least == "write" || least == "admin") {
				t.Errorf("%s needs %q, and is described with 401 %t, with 403 %t", route, least, has401, has403)
			}
		}
	}
	asked := 0
	for route, least := range leastRoles {
		method, path, _ := strings.Cut(route, " ")
		for token, has := range map[string]int{"": -1, "wrong": -1, "old": -1, "r": 0, "w": 1, "a": 2} {
			for _, scheme := range []string{"Bearer", "Basic"} {
				request, answer := httptest.NewRequest(method, path, nil), httptest.NewRecorder()
				asked++ // each from another address, or they would be slowed down
				request.RemoteAddr = fmt.Sprintf("10.0.%d.%d:1", asked>>8, asked&255)
				if request.SetBasicAuth("anyone", token); scheme == "Bearer" {
					request.Header.Set("Authorization", "Bearer "+token)
				}
				if token == "" {
					request.Header.Del("Authorization")
				}
				want, needs := 299, slices.Index(tokenRoles, least)
				if needs >= 0 && has < 0 {
					want = 401
				} else if has < needs {
					want = 403
				}
				handler.ServeHTTP(answer, request)
				challenges := fmt.Sprint(answer.Header()["Www-Authenticate"])
				if answer.Code != want || strings.Contains(challenges, "Basic realm=") != (want == 401) ||
					strings.Contains(challenges, "Bearer realm=") != (want != 299) {
					t.Errorf("%s with %s %q: %d %s, expected %d", route, scheme, token, answer.Code, challenges, want)
				}
			}
		}
	}
}

// TestOtherPagesDoNotWrite with the token that a browser knows; those of the gateway do, and programs.
func TestOtherPagesDoNotWrite(t *testing.T) {
	r, trust, _ := securedRig(t)
	transport := &http.Transport{TLSClientConfig: trust}
	defer transport.CloseIdleConnections()
	for i, c := range []struct {
		method, scheme, header, value string
		want                          int
	}{
		{"POST", "Basic", "Sec-Fetch-Site", "cross-site", 403}, {"POST", "Basic", "Sec-Fetch-Site", "same-site", 403},
		{"POST", "Basic", "Sec-Fetch-Site", "same-origin", 201}, {"POST", "Basic", "Origin", "https://elsewhere", 403},
		{"POST", "Basic", "Origin", "null", 403}, {"POST", "Basic", "Origin", "https://" + r.wiring.Config.Listen, 201},
		{"POST", "Basic", "X-None", "", 201}, {"POST", "Bearer", "Sec-Fetch-Site", "cross-site", 201},
		{"GET", "Basic", "Sec-Fetch-Site", "cross-site", 200},
	} {
		body := fmt.Sprintf(`{"id":"u%d","name":"n","email":"e","group":1}`, i)
		request, err := http.NewRequest(c.method, "https://"+r.wiring.Config.Listen+"/api/user", strings.NewReader(body))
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

// TestCommandsShowAToken, and end at once without one that allows what they do.
func TestCommandsShowAToken(t *testing.T) {
	r, _, dir := securedRig(t)
	users, token := filepath.Join(dir, "users.ndjson"), filepath.Join(dir, "token")
	if err := errors.Join(os.WriteFile(users, []byte(ada), 0o600), os.WriteFile(token, []byte("w\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	access := []string{"--gateway", "https://" + r.wiring.Config.Listen, "--ca", filepath.Join(dir, "ca")}
	plain := "http://" + r.wiring.Config.Listen
	t.Setenv("TANDEM_TOKEN", "")
	for _, c := range []struct {
		run   func([]string, io.Reader, io.Writer, io.Writer) int
		args  []string
		token string // in the environment
		want  int
		says  string
	}{
		{runImport, []string{users}, "", exitEndedEarly, "401"},
		{runImport, []string{users}, "r", exitEndedEarly, "403"},
		{runImport, []string{users, "--token-file", token}, "", 0, ""},
		{runExport, nil, "", exitEndedEarly, "401"},
		{runExport, []string{"--token", "r"}, "", 0, "13AE742"},
		{runStatus, []string{"-o", "json"}, "", exitUnasked, "401"},
		{runStatus, []string{"-o", "json", "--token-file", filepath.Join(dir, "none")}, "r", exitUnasked, "no such file"},
		{runStatus, []string{"-o", "json", "--gateway", plain}, "r", exitUnasked, "HTTPS"},
		{runExport, []string{"--gateway", plain}, "r", exitEndedEarly, "HTTPS"},
		{runImport, []string{users, "--gateway", plain}, "w", exitEndedEarly, "HTTPS"},
	} {
		t.Setenv("TANDEM_TOKEN", c.token)
		out := bytes.Buffer{}
		got := c.run(append(slices.Clone(access), c.args...), nil, &out, &out) // the last --gateway counts
		if got != c.want || !strings.Contains(out.String(), c.says) {
			t.Errorf("%v with %q: %d, expected %d and %q: %s", c.args, c.token, got, c.want, c.says, out.String())
		}
	}
	t.Setenv("TANDEM_TOKEN", "r")
	out := bytes.Buffer{}
	if got := runStatus(append(access, "-o", "json"), nil, &out, &out); got == exitUnasked {
		t.Errorf("status: %s", out.String())
	}
}

// TestATokenIsShownToItsGatewayOnly, wherever an answer leads.
func TestATokenIsShownToItsGatewayOnly(t *testing.T) {
	shown := make(chan string, 2)
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		shown <- r.Header.Get("Authorization")
	}))
	defer other.Close()
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		shown <- r.Header.Get("Authorization")
		http.Redirect(w, r, other.URL, http.StatusFound)
	}))
	defer gateway.Close()
	client, err := newClient(accessFlags{Gateway: gateway.URL, Token: "secret"}, patience)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := client.Get(gateway.URL)
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	if first, second := <-shown, <-shown; first != "Bearer secret" || second != "" {
		t.Errorf("shown were %q, then %q", first, second)
	}
}

// TestAHalfWrittenFileOfTokensDoesNotCount: a token without its date would hold, and others would not.
func TestAHalfWrittenFileOfTokensDoesNotCount(t *testing.T) {
	was := hashed("r") + " read reader\n"
	known := tokensText{was, was}
	for i, look := range []struct {
		text string
		want int // tokens that are taken, -1 for none, -2 for an error
	}{
		{was, -1}, {"", -1}, {was + hashed("x") + " read old", -1}, {was + hashed("x") + " read old 2020-01-01", -1},
		{was + hashed("x") + " read old 2020-01-01", 2}, {was + hashed("x") + " read old 2020-01-01", -1}, {"broken", -1},
		{"broken", -2}, {"broken", -2}, {was, -1}, {was, 1}, {"", -1}, {was, -1}, {"", -1}, {"", 0},
	} {
		got, all, err := -1, tokens(nil), error(nil)
		if known, all, err = takeTokens(known, look.text); err != nil {
			got = -2
		} else if all != nil {
			got = len(all)
		}
		if got != look.want {
			t.Errorf("look %d finds %q: %d, expected %d", i, look.text, got, look.want)
		}
	}
}

// TestFailedAttemptsAreSlowedDown, of each address by itself.
func TestFailedAttemptsAreSlowedDown(t *testing.T) {
	failures := make(chan failure401)
	defer close(failures)
	go countFailures(failures)
	fail := func(host string) time.Duration {
		wait := make(chan time.Duration, 1)
		failures <- failure401{siteOf(addressOf(host + ":1")), wait}
		return <-wait
	}
	if a, b, c := fail("192.0.2.1"), fail("192.0.2.1"), fail("192.0.2.2"); a != slowLeast || b != 2*slowLeast || c != slowLeast {
		t.Errorf("%v, %v, and %v of another", a, b, c)
	}
	for range 20 {
		fail("[2001:db8::1]")
	}
	if got := fail("[2001:db8::2]"); got != slowMost {
		t.Errorf("after many: %v", got)
	}
}

func TestAStreamEndsWithItsToken(t *testing.T) {
	holds := make(chan error, 2)
	holds <- nil
	holds <- errUnknown
	find := func(string) (token, error) { return token{}, <-holds }
	request := httptest.NewRequest("GET", eventsPath, nil)
	request.Header.Set("Authorization", "Bearer r")
	authorize(&wiring{}, find, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-r.Context().Done():
		case <-time.After(patience):
			t.Error("the stream goes on")
		}
	})).ServeHTTP(httptest.NewRecorder(), request)
}
