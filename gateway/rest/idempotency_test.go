package rest

import (
	"encoding/hex"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"tandem/gateway/admission"
	"tandem/gateway/auth"
	"tandem/gateway/front"
	"tandem/gateway/gatewaytest"
)

// TestWritesWithAKey checks that a write repeated with the same idempotency key is applied once and gets the same
// response, and that a different write with that key is rejected.
func TestWritesWithAKey(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	const bare = "8e03978e-40d5-43e8-bc93-6894a57f9324"
	const quoted = `"` + bare + `"`

	made := r.Must(201, "POST", "/api/user/", ada, "Idempotency-Key", quoted)
	changed := r.Must(200, "PUT", "/api/user/", `{"id":"13AE742","group":8}`, "Idempotency-Key", "other")
	for _, key := range []string{quoted, bare} {
		again := r.Must(201, "POST", "/api/user/", ada, "Idempotency-Key", key)
		if again.Body != made.Body {
			t.Errorf("create repeated with %s: got %q, want %q", key, again.Body, made.Body)
		}
		for _, name := range []string{"ETag", "Location"} {
			if got, want := again.Header.Get(name), made.Header.Get(name); got != want {
				t.Errorf("create repeated with %s: got the %s %s, want %s", key, name, got, want)
			}
		}
	}

	patched := r.Must(200, "PATCH", "/api/user/13AE742", `{"group":8}`, "Idempotency-Key", "other")
	if got, want := patched.Header.Get("ETag"), changed.Header.Get("ETag"); got != want {
		t.Errorf("update repeated as a PATCH: got the ETag %s, want %s", got, want)
	}
	r.Must(422, "DELETE", "/api/user/13AE742", "", "Idempotency-Key", quoted)

	const withoutID = `{"name":"n","email":"e","group":1}`
	first := r.Must(201, "POST", "/api/user/", withoutID, "Idempotency-Key", quoted)
	if again := r.Must(201, "POST", "/api/user/", withoutID, "Idempotency-Key", quoted); again.Body != first.Body {
		t.Errorf("create without an id, repeated: got %s, want %s", again.Body, first.Body)
	}
	if other := r.Must(201, "POST", "/api/user/", withoutID, "Idempotency-Key", "another"); other.Body == first.Body {
		t.Errorf("create without an id, with another key: got %s again, want a new user", other.Body)
	}

	r.Must(204, "DELETE", "/api/user/13AE742", "", "Idempotency-Key", "gone")
	r.Must(204, "DELETE", "/api/user/13AE742", "", "Idempotency-Key", "gone")
	r.Must(404, "DELETE", "/api/user/13AE742", "", "Idempotency-Key", "later")
}

func TestInvalidKeysAreRejected(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)

	for _, bad := range []string{"", `""`, "a b", strings.Repeat("x", 256), "é"} {
		r.Must(400, "POST", "/api/user/", ada, "Idempotency-Key", bad)
		r.Must(400, "DELETE", "/api/user/a", "", "Idempotency-Key", bad)
	}
	r.Must(400, "PUT", "/api/user/", ada, "Idempotency-Key", "a", "Idempotency-Key", "b")
}

// TestBatchWithAKeyIsRejected checks that an idempotency key on a batch is not silently ignored. The client relies on
// the key, so ignoring it would create the user once per attempt.
func TestBatchWithAKeyIsRejected(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	got := r.Must(400, "POST", "/api/user/batch", `{"op":"create","user":{"name":"n","email":"e","group":1}}`,
		"Idempotency-Key", "k")
	if !strings.Contains(got.Body, "Idempotency-Key") {
		t.Errorf("got %s, want a problem that names the header", got.Body)
	}
	if count := r.Must(200, "GET", "/api/user/count", "").Body; count != "{\"count\":0}\n" {
		t.Errorf("got %s, want no users", count)
	}
}

// withLookup returns a client of a second gateway on a rig's nodes, which requires tokens.
func withLookup(t *testing.T, r *rig, lookup auth.Lookup) gatewaytest.Client {
	handler, stopping := Authorize(r.service, lookup, Routes(r.service)), make(chan struct{})
	server := httptest.NewUnstartedServer(front.Linger(handler))
	server.Listener = frontUnlessByLibrary(t, handler, admission.Listener{Listener: server.Listener}, stopping)
	server.Start()
	t.Cleanup(func() {
		close(stopping)
		server.Close()
	})
	return gatewaytest.Client{T: t, URL: server.URL}
}

// openLookup returns a Lookup for the tokens shop, shop-next and billing, and for the JWTs of signJWT.
func openLookup(t *testing.T, r *rig) auth.Lookup {
	c := auth.Config{Tokens: filepath.Join(t.TempDir(), "tokens"), JWTKeys: filepath.Join(t.TempDir(), "keys"),
		JWTAudience: "tandem", JWTIssuer: "https://login.example", JWTRoles: "roles"}
	tokens := fmt.Sprintf("%s write shop\n%s write shop\n%s write billing\n",
		hashed("shop"), hashed("shop-next"), hashed("billing"))
	for path, text := range map[string]string{c.Tokens: tokens, c.JWTKeys: loginKeys} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	lookup, err := auth.Open(c, make(chan struct{}), r.service.Log)
	if err != nil {
		t.Fatal(err)
	}
	return lookup
}

func TestIdempotencyKeysBelongToTheCaller(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	gateway := withLookup(t, r, openLookup(t, r))
	signed := func(subject, id string) string {
		return signJWT(t, jwt.MapClaims{"roles": "write", "sub": subject, "jti": id})
	}

	r.Must(201, "POST", "/api/user/", ada)
	seen := map[string]bool{}
	for i, tokens := range [][2]string{{"shop", "shop-next"}, {"billing", "billing"},
		{signed("shop", "1"), signed("shop", "2")}, {signed("ada", "1"), signed("ada", "2")}} {
		var results [2]string
		for attempt, token := range tokens {
			header := []string{"Authorization", "Bearer " + token, "Idempotency-Key", "order-1"}
			created := gateway.Must(201, "POST", "/api/user/", `{"name":"n","email":"e","group":1}`, header...)
			changed := gateway.Must(200, "PATCH", "/api/user/13AE742", fmt.Sprintf(`{"group":%d}`, i), header...)
			results[attempt] = created.Body + changed.Header.Get("ETag")
			seen[created.Body] = true
		}

		if results[1] != results[0] {
			t.Errorf("caller %d: the retry got %q, want %q", i, results[1], results[0])
		}
		if len(seen) != i+1 {
			t.Errorf("caller %d: got %d users in all, want %d", i, len(seen), i+1)
		}
	}
}

// The user id and request id derived from an idempotency key must not change between releases, because a retry may
// reach a gateway of another release.
func TestIDsWithoutAuthenticationAreAsReleased(t *testing.T) {
	request := httptest.NewRequest("POST", "/api/user", nil)
	request.Header.Set("Idempotency-Key", "k")
	key, _ := parseIdempotencyKey(request)

	id := idempotentRequestID("a", key)
	const want = "567b73b8-cef0-87a0-83a9-96e6acb6442f 9a2a77afb0d50c76464e852f250f1799"
	if got := newUserID(key) + " " + hex.EncodeToString(id[:]); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestWaitForAKeyIsNotPartOfTheDeadline(t *testing.T) {
	t.Parallel()
	checkDeadlineBeginsAfterPause(t, func(r *rig, pause func()) {
		lookup := openLookup(t, r)
		gateway := withLookup(t, r, func(sent string) (auth.Token, error) {
			pause()
			token, err := lookup(sent)
			token.Waited = true
			return token, err
		})
		gateway.Must(201, "POST", "/api/user/", ada, "Authorization", "Bearer shop")
	})
}
