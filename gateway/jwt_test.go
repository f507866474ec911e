package main

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/MicahParks/keyfunc/v3"
	"github.com/golang-jwt/jwt/v5"
)

// signer makes a key and the JWK Set that has it.
func signer(t testing.TB, id string) (*ecdsa.PrivateKey, string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	point, err := key.PublicKey.Bytes() // 4, x, y
	if err != nil {
		t.Fatal(err)
	}
	text := base64.RawURLEncoding.EncodeToString
	return key, fmt.Sprintf(`{"keys":[{"kty":"EC","crv":"P-256","kid":%q,"x":%q,"y":%q}]}`, id, text(point[1:33]),
		text(point[33:]))
}

// issue signs a JWT with claims that hold, but for those that are given; nil takes one away.
func issue(t testing.TB, key any, id string, method jwt.SigningMethod, other jwt.MapClaims) string {
	t.Helper()
	claims := jwt.MapClaims{"aud": "tandem", "iss": "https://login.example", "sub": "ada", "roles": []string{"write"},
		"exp": time.Now().Add(time.Hour).Unix()}
	for name, value := range other {
		if claims[name] = value; value == nil {
			delete(claims, name)
		}
	}
	made := jwt.NewWithClaims(method, claims)
	made.Header["kid"] = id
	text, err := made.SignedString(key)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// TestJWTs: each thing that can be wrong has its own reason in the log, and 401 for the caller.
func TestJWTs(t *testing.T) {
	key, set := signer(t, "k1")
	stranger, _ := signer(t, "k1")
	file, log := filepath.Join(t.TempDir(), "jwks"), bytes.Buffer{}
	if err := os.WriteFile(file, []byte(set), 0o600); err != nil {
		t.Fatal(err)
	}
	w := &wiring{Config: config{JWTKeys: file, JWTAudience: "tandem", JWTIssuer: "https://login.example",
		JWTRoles: "roles"}, HasKeys: make(chan struct{}), Metrics: newMetrics(), Log: slog.New(slog.NewTextHandler(&log, nil))}
	handler := guarded(t, w, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(299) }))
	hour, es := time.Hour, jwt.SigningMethodES256
	for i, c := range []struct {
		sent   string
		want   int
		reason string
	}{
		{issue(t, key, "k1", es, nil), 299, ""},
		{issue(t, key, "k1", es, jwt.MapClaims{"roles": "read"}), 403, ""},
		{issue(t, key, "k1", es, jwt.MapClaims{"roles": nil}), 403, ""},
		{issue(t, key, "k1", es, jwt.MapClaims{"exp": time.Now().Add(-hour).Unix()}), 401, "expired"},
		{issue(t, key, "k1", es, jwt.MapClaims{"exp": nil}), 401, "a claim is missing"},
		{issue(t, key, "k1", es, jwt.MapClaims{"nbf": time.Now().Add(hour).Unix()}), 401, "not valid yet"},
		{issue(t, key, "k1", es, jwt.MapClaims{"aud": "shop"}), 401, "wrong audience"},
		{issue(t, key, "k1", es, jwt.MapClaims{"iss": "https://elsewhere"}), 401, "wrong issuer"},
		{issue(t, key, "k2", es, nil), 401, "unknown key"},
		{issue(t, stranger, "k1", es, nil), 401, "wrong signature"},
		{issue(t, []byte(set), "k1", jwt.SigningMethodHS256, nil), 401, "wrong signature"},
		{issue(t, jwt.UnsafeAllowNoneSignatureType, "k1", jwt.SigningMethodNone, nil), 401, "wrong signature"},
		{"a.b.c", 401, "malformed"},
	} {
		log.Reset()
		request, answer := httptest.NewRequest("POST", "/api/user", nil), httptest.NewRecorder()
		request.RemoteAddr = fmt.Sprintf("10.0.0.%d:1", i) // or they would be slowed down
		request.Header.Set("Authorization", "Bearer "+c.sent)
		handler.ServeHTTP(answer, request)
		isNamed := c.reason == "" && log.Len() == 0 || c.reason != "" && strings.Contains(log.String(), "reason=") &&
			strings.Contains(log.String(), c.reason) && strings.Contains(answer.Body.String(), c.reason)
		if answer.Code != c.want || !isNamed || strings.Contains(log.String(), c.sent) {
			t.Errorf("%d: %d %s, expected %d for %q; the log has %s", i, answer.Code, answer.Body, c.want, c.reason,
				&log)
		}
	}
}

// TestKeysOfAURL that is away when the gateway starts, and of one that is there.
func TestKeysOfAURL(t *testing.T) {
	key, set := signer(t, "k1")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/keys" {
			http.NotFound(w, r)
			return
		}
		fmt.Fprint(w, set)
	}))
	defer server.Close()
	for path, holds := range map[string]bool{"/keys": true, "/away": false} {
		w := &wiring{Config: config{JWTKeys: server.URL + path, JWTAudience: "tandem", JWTIssuer: "https://login.example",
			JWTRoles: "roles"}, HasKeys: make(chan struct{}), Log: slog.New(slog.DiscardHandler)}
		find, err := openTokens(w)
		if err != nil {
			t.Fatal(err)
		}
		got, err := find(issue(t, key, "k1", jwt.SigningMethodES256, nil))
		if (err == nil) != holds || holds && got.name != "ada" {
			t.Errorf("%s: %+v, %v", path, got, err)
		}
	}
	if _, err := openTokens(&wiring{Config: config{JWTKeys: "none"}}); !errors.Is(err, errTokens) {
		t.Errorf("a file that is not there: %v", err)
	}
}

// TestSetsOfKeys: a key of a kind that is not known does not take the others along, and an answer without keys is none.
func TestSetsOfKeys(t *testing.T) {
	key, set := signer(t, "k1")
	one := strings.TrimSuffix(strings.TrimPrefix(set, `{"keys":[`), `]}`)
	for text, holds := range map[string]bool{
		set: true, `{"keys":[{"kty":"AKP","kid":"a"},` + one + `]}`: true,
		`{"keys":[{"kty":"EC","crv":"X"},7,` + one + `]}`: true, `{"keys":[]}`: false, `{}`: false, `null`: false,
		`{"error":"try later"}`: false, `<html>`: false, set[:len(set)-9]: false,
		`{"keys":[{"kty":"oct","k":"AAAA","kid":"k1"}]}`:      false,
		strings.Replace(set, `"kty"`, `"use":"enc","kty"`, 1): false,
	} {
		keys, err := parseKeys([]byte(text), nil)
		if (err == nil) != holds {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if err == nil {
			_, err = jwt.Parse(issue(t, key, "k1", jwt.SigningMethodES256, nil), keys.Keyfunc)
		}
		if holds && err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// TestKeysComeSafely: https does not lead on to http.
func TestKeysComeSafely(t *testing.T) {
	for path, ok := range map[string]bool{"https://a https://b": true, "http://a https://b": true,
		"http://a http://b": true, "https://a http://b": false, "https://a https://b http://c": false} {
		asked := []*http.Request{}
		for at := range strings.FieldsSeq(path) {
			asked = append(asked, httptest.NewRequest("GET", at, nil))
		}
		last := len(asked) - 1
		if err := staySecure(asked[last], asked[:last]); (err == nil) != ok {
			t.Errorf("%s: %v", path, err)
		}
	}
}

// TestANewKeyIsAskedFor when a JWT is by it, before the time for the next look has come.
func TestANewKeyIsAskedFor(t *testing.T) {
	key, set := signer(t, "k1")
	keys, err := parseKeys([]byte(set), nil)
	if err != nil {
		t.Fatal(err)
	}
	k := jwtKeys{make(chan keyfunc.Keyfunc, 1), make(chan struct{}, 1)}
	k.cell <- keys
	find := findJWT(config{JWTAudience: "tandem", JWTIssuer: "https://login.example"}, k, slog.New(slog.DiscardHandler))
	for _, id := range []string{"k1", "k2", "k2"} {
		_, err = find(issue(t, key, id, jwt.SigningMethodES256, nil))
		if isKnown := id == "k1"; (err == nil) != isKnown || len(k.unknown) == 1 == isKnown {
			t.Errorf("%s: %v, asked %d", id, err, len(k.unknown))
		}
	}
}

func TestRolesOfClaims(t *testing.T) {
	claims := map[string]any{"scope": "openid read write", "https://x.y/roles": []any{"admin", 7}, "odd": 7.0,
		"realm_access": map[string]any{"roles": []any{"other", "read"}}}
	for name, want := range map[string]int{"scope": 1, "https://x.y/roles": 2, "realm_access.roles": 0, "odd": -1,
		"none":    -1,
		"scope.x": -1, "realm_access": -1} {
		if got := roleOf(claims, name); got != want {
			t.Errorf("%s: role %d, expected %d", name, got, want)
		}
	}
}

// FuzzAuthorization: whatever the header says, only who shows a token or a JWT that was given away is let in, as who it
// was given to.
func FuzzAuthorization(f *testing.F) {
	key, set := signer(f, "k1")
	keys, err := parseKeys([]byte(set), nil)
	if err != nil {
		f.Fatal(err)
	}
	k := jwtKeys{make(chan keyfunc.Keyfunc, 1), make(chan struct{}, 1)}
	k.cell <- keys
	byJWT := findJWT(config{JWTAudience: "tandem", JWTIssuer: "https://login.example", JWTRoles: "roles"}, k,
		slog.New(slog.DiscardHandler))
	all, err := parseTokens(hashed("secret") + " read reader\n")
	if err != nil {
		f.Fatal(err)
	}
	good := issue(f, key, "k1", jwt.SigningMethodES256, nil)
	unsigned := issue(f, jwt.UnsafeAllowNoneSignatureType, "k1", jwt.SigningMethodNone, nil)
	for _, text := range []string{"Bearer secret", "Basic " + base64.StdEncoding.EncodeToString([]byte("x:secret")),
		"Bearer ", "Basic Og==", "Bearer " + good, "bearer\t" + good + ".", "Bearer " + unsigned, "Bearer e30.e30.",
		"Bearer " + issue(f, []byte(set), "k1", jwt.SigningMethodHS256, nil), "Bearer " + good[:len(good)-9],
		"Digest secret"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, header string) {
		sent, isThere, isBasic := readToken(header)
		if !isThere && isBasic {
			t.Errorf("%q: %q", header, sent)
		}
		got, err := findToken(all, sent, time.Now())
		if (err == nil) != (sent == "secret") || err == nil && got.name != "reader" {
			t.Errorf("%q: %+v, %v", header, got, err)
		}
		got, err = byJWT(sent)
		if err == nil && (got.name != "ada" || got.role != 1 || !strings.HasPrefix(sent, good[:len(good)-1])) {
			t.Errorf("%q: %+v", header, got)
		}
	})
}

// TestNotReadyWithoutKeys: such a gateway would answer every JWT with 401.
func TestNotReadyWithoutKeys(t *testing.T) {
	_, set := signer(t, "k1")
	available := atomic.Bool{}
	login := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !available.Load() {
			http.NotFound(w, r)
			return
		}
		fmt.Fprint(w, set)
	}))
	defer login.Close()

	r := newRig(t, ample, ample/2)
	w := *r.wiring
	w.Config.JWTKeys = login.URL
	if _, err := openTokens(&w); err != nil {
		t.Fatal(err)
	}
	r.url, r.handler = "", routes(&w)

	for _, path := range []string{"/readyz", "/healthz"} {
		if got := r.ask("GET", path, ""); got.status != 503 || !strings.Contains(got.body, `{"name":"keys","ok":false`) {
			t.Error(path, got)
		}
	}

	available.Store(true)
	select {
	case <-w.HasKeys:
	case <-time.After(patience):
		t.Fatal("the keys were not read again")
	}
	r.must(200, "GET", "/readyz", "")
}
