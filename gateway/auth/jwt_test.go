package auth

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"tandem/gateway/gatewaytest"
)

// signer returns a new key and a JWK Set that contains it.
func signer(t testing.TB, id string) (*ecdsa.PrivateKey, string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	point, err := key.PublicKey.Bytes() // uncompressed point: 0x04, x, y
	if err != nil {
		t.Fatal(err)
	}
	text := base64.RawURLEncoding.EncodeToString
	return key, fmt.Sprintf(`{"keys":[{"kty":"EC","crv":"P-256","kid":%q,"x":%q,"y":%q}]}`, id, text(point[1:33]),
		text(point[33:]))
}

// issue signs a JWT with valid default claims. The claims in other override them, and a nil value removes a claim.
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

func TestEachInvalidJWTHasItsReason(t *testing.T) {
	key, set := signer(t, "k1")
	otherKey, _ := signer(t, "k1")
	logger, logged := gatewaytest.Log(t)
	find := openKeys(t, keyFile(t, set), logger)

	hour, es := time.Hour, jwt.SigningMethodES256
	for i, c := range []struct{ sent, reason string }{
		{issue(t, key, "k1", es, jwt.MapClaims{"exp": time.Now().Add(-hour).Unix()}), "expired"},
		{issue(t, key, "k1", es, jwt.MapClaims{"exp": nil}), "a claim is missing"},
		{issue(t, key, "k1", es, jwt.MapClaims{"nbf": time.Now().Add(hour).Unix()}), "not valid yet"},
		{issue(t, key, "k1", es, jwt.MapClaims{"aud": "shop"}), "wrong audience"},
		{issue(t, key, "k1", es, jwt.MapClaims{"iss": "https://elsewhere"}), "wrong issuer"},
		{issue(t, key, "k2", es, nil), "unknown key"},
		{issue(t, otherKey, "k1", es, nil), "wrong signature"},
		{issue(t, []byte(set), "k1", jwt.SigningMethodHS256, nil), "wrong signature"},
		{issue(t, jwt.UnsafeAllowNoneSignatureType, "k1", jwt.SigningMethodNone, nil), "wrong signature"},
	} {
		_, err := find(c.sent)
		log := logged()
		isLogged := strings.Contains(log, c.reason) && !strings.Contains(log, c.sent)
		if err == nil || !strings.Contains(err.Error(), c.reason) || !isLogged {
			t.Errorf("%d: got %v, want %q; the log has %s", i, err, c.reason, log)
		}
	}
}

func TestBothNamesOfEd25519(t *testing.T) {
	public, key, _ := ed25519.GenerateKey(nil)
	_, otherKey, _ := ed25519.GenerateKey(nil)

	for _, c := range []struct {
		keyAlg, alg string
		key         ed25519.PrivateKey
		reason      string
	}{
		{"", "EdDSA", key, ""},
		{"", "Ed25519", key, ""},
		{"EdDSA", "EdDSA", key, ""},
		{"Ed25519", "Ed25519", key, ""},
		{"", "Ed25519", otherKey, "wrong signature"},
	} {
		set := fmt.Sprintf(`{"keys":[{"kty":"OKP","crv":"Ed25519","alg":%q,"x":%q}]}`, c.keyAlg,
			base64.RawURLEncoding.EncodeToString(public))
		find := openKeys(t, keyFile(t, set), slog.New(slog.DiscardHandler))

		_, err := find(issue(t, c.key, "", namedMethod{jwt.SigningMethodEdDSA, c.alg}, nil))
		if (err == nil) != (c.reason == "") || err != nil && !strings.Contains(err.Error(), c.reason) {
			t.Errorf("%s with a key for %q: got the error %v, want %q", c.alg, c.keyAlg, err, c.reason)
		}
	}
}

// namedMethod signs like another method, but puts its own name in the JWT.
type namedMethod struct {
	jwt.SigningMethod
	name string
}

func (m namedMethod) Alg() string { return m.name }

// Open succeeds even if the key server fails.
func TestKeysFromURL(t *testing.T) {
	key, set := signer(t, "k1")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/keys" {
			http.NotFound(w, r)
			return
		}
		fmt.Fprint(w, set)
	}))
	defer server.Close()
	for path, valid := range map[string]bool{"/keys": true, "/away": false} {
		c := Config{JWTKeys: server.URL + path, JWTAudience: "tandem", JWTIssuer: "https://login.example",
			JWTRoles: "roles"}
		find, err := Open(c, make(chan struct{}), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		got, err := find(issue(t, key, "k1", jwt.SigningMethodES256, nil))
		if (err == nil) != valid || valid && got.Name != "ada" {
			t.Errorf("%s: %+v, %v", path, got, err)
		}
	}
	if _, err := Open(Config{JWTKeys: "none"}, nil, nil); !errors.Is(err, errTokens) {
		t.Errorf("a file that is not there: %v", err)
	}
}

func TestPipedKeysAreNotReadAgain(t *testing.T) {
	key, set := signer(t, "k1")
	log, logged := gatewaytest.Log(t)
	find, err := Open(Config{JWTKeys: gatewaytest.Pipe(t, set), JWTAudience: "tandem", JWTRoles: "roles"},
		make(chan struct{}), log)
	if err != nil {
		t.Fatal(err)
	}

	for _, id := range []string{"k2", "k3", "k1"} { // an unknown key waits for a reload
		if _, err := find(issue(t, key, id, jwt.SigningMethodES256, nil)); (err == nil) != (id == "k1") {
			t.Errorf("%s: got the error %v", id, err)
		}
	}
	if text := logged(); strings.Contains(text, "cannot load") {
		t.Errorf("got the log %q", text)
	}
}

// A key of an unknown type is skipped, and a set without usable keys is an error.
func TestParseKeys(t *testing.T) {
	key, set := signer(t, "k1")
	one := strings.TrimSuffix(strings.TrimPrefix(set, `{"keys":[`), `]}`)
	for text, valid := range map[string]bool{
		set: true, `{"keys":[{"kty":"AKP","kid":"a"},` + one + `]}`: true,
		`{"keys":[{"kty":"EC","crv":"X"},7,` + one + `]}`: true, `{"keys":[]}`: false, `{}`: false, `null`: false,
		`{"error":"try later"}`: false, `<html>`: false, set[:len(set)-9]: false,
		`{"keys":[{"kty":"oct","k":"AAAA","kid":"k1"}]}`:      false,
		strings.Replace(set, `"kty"`, `"use":"enc","kty"`, 1): false,
	} {
		keys, err := parseKeys([]byte(text), nil)
		if (err == nil) != valid {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if err == nil {
			_, err = jwt.Parse(issue(t, key, "k1", jwt.SigningMethodES256, nil), keys.keysFor)
		}
		if valid && err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestNoRedirectFromHTTPSToHTTP(t *testing.T) {
	for path, ok := range map[string]bool{"https://a https://b": true, "http://a https://b": true,
		"http://a http://b": true, "https://a http://b": false, "https://a https://b http://c": false,
		"http://localhost http://127.0.0.1:81": true, "http://localhost https://b": true, "http://localhost http://b": false} {
		asked := []*http.Request{}
		for at := range strings.FieldsSeq(path) {
			asked = append(asked, httptest.NewRequest("GET", at, nil))
		}
		last := len(asked) - 1
		if err := checkRedirect(asked[last], asked[:last]); (err == nil) != ok {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestRolesOfClaims(t *testing.T) {
	claims := map[string]any{"scope": "openid read write", "https://x.y/roles": []any{"admin", 7}, "odd": 7.0,
		"realm_access": map[string]any{"roles": []any{"other", "read"}}}
	for name, want := range map[string]int{"scope": Write, "https://x.y/roles": Admin, "realm_access.roles": Read, "odd": -1,
		"none":    -1,
		"scope.x": -1, "realm_access": -1} {
		if got := parseGrant(roleWords(claims, name, nil)...).role; got != want {
			t.Errorf("%s: role %d, expected %d", name, got, want)
		}
	}
}

func TestClaimNamesWithDots(t *testing.T) {
	type object = map[string]any
	claims := object{"https://x.y/app": object{"roles": "write"}, "clients": object{
		"a.b": object{"roles": "read"}, "a": object{"b": object{"roles": "admin"}, "c": object{"roles": "admin"}},
		"c.d": object{"roles": "admin"}, `"e"`: object{"": "read"}}}

	for name, want := range map[string]int{`clients."a.b".roles`: Read, `clients.a.b.roles`: Admin,
		`"https://x.y/app".roles`: Write, `clients."e".`: Read,
		`clients."a.c".roles`: None, `clients.c.d.roles`: None, `clients."a.b.roles`: None, `clients."a.b"roles`: None} {
		if got := parseGrant(roleWords(claims, name, nil)...).role; got != want {
			t.Errorf("%s: role %d, expected %d", name, got, want)
		}
	}
}

// Only an issued token or JWT authenticates, and only as its own identity.
func FuzzAuthorization(f *testing.F) {
	key, set := signer(f, "k1")
	keys, err := parseKeys([]byte(set), nil)
	if err != nil {
		f.Fatal(err)
	}
	k := newKeySource(keys)
	k.current.Store(&fetched{keySet: keys, began: time.Now().AddDate(1, 0, 0)}) // so that no JWT waits for a fetch
	byJWT := newJWTLookup(Config{JWTAudience: "tandem", JWTIssuer: "https://login.example", JWTRoles: "roles"}, k,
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
		sent, found, isBasic := ParseHeader(header)
		if !found && isBasic {
			t.Errorf("%q: %q", header, sent)
		}
		got, err := findToken(all, sent, time.Now())
		if (err == nil) != (sent == "secret") || err == nil && got.Name != "reader" {
			t.Errorf("%q: %+v, %v", header, got, err)
		}
		got, err = byJWT(sent)
		if err == nil && (got.Name != "ada" || got.role != Write || !strings.HasPrefix(sent, good[:len(good)-1])) {
			t.Errorf("%q: %+v", header, got)
		}
	})
}
