package auth

import (
	"cmp"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"log/slog"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"tandem/gateway/gatewaytest"
)

// openKeys returns a Lookup for the JWTs that issue makes.
func openKeys(t *testing.T, source string, log *slog.Logger) Lookup {
	t.Helper()
	c := Config{JWTKeys: source, JWTAudience: "tandem", JWTIssuer: "https://login.example", JWTRoles: "roles"}
	find, err := Open(c, make(chan struct{}), log)
	if err != nil {
		t.Fatal(err)
	}
	return find
}

// keyFile saves a JWK Set with a byte order mark.
func keyFile(t *testing.T, set string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "keys.json")
	if err := os.WriteFile(path, []byte("\ufeff"+set), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestKeysAsProvidersPublishThem(t *testing.T) {
	private, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private)
	if err != nil {
		t.Fatal(err)
	}

	text, padded := base64.RawURLEncoding.EncodeToString, base64.StdEncoding.EncodeToString
	sum := sha1.Sum(der)
	start := `{"kty":"RSA","kid":"k/1=","e":"AQAB",`
	plain := start + `"n":"` + text(private.N.Bytes()) + `"`
	certified := plain + `,"x5c":["` + padded(der) + `"]`
	sent := issue(t, private, "k/1=", jwt.SigningMethodRS256, nil)

	for form, keys := range map[string]string{
		"no certificate":             plain + `,"use":"sig","alg":"RS256"}`,
		"a thumbprint of hex digits": certified + `,"x5t":"` + text(fmt.Appendf(nil, "%X", sum)) + `"}`,
		"a wrong SHA-256 thumbprint": certified + `,"x5t#S256":"` + text(sum[:]) + `"}`,
		"no alg, and an issuer":      certified + `,"x5t":"` + text(sum[:]) + `","issuer":"https://login.example"}`,
		"a sign byte and padding":    start + `"n":"` + padded(append([]byte{0}, private.N.Bytes()...)) + `"}`,
		"an encryption key first":    plain + `,"use":"enc","alg":"RSA-OAEP"},` + certified + `}`,
		"one id for each algorithm":  plain + `,"alg":"PS256"},` + plain + `,"alg":"RS256"},` + plain + `,"alg":"RS512"}`,
	} {
		find := openKeys(t, keyFile(t, `{"keys":[`+keys+`]}`), slog.New(slog.DiscardHandler))
		if _, err := find(sent); err != nil {
			t.Errorf("%s: %v", form, err)
		}
	}
}

func TestSkippedKeysAreLoggedOnce(t *testing.T) {
	private, set := signer(t, "k1")
	unusable := `[{"kty":"AKP","kid":"future"},{"kty":"RSA","kid":"sealing","use":"enc"},{"kty":"RSA","kid":"broken"},`
	logger, logged := gatewaytest.Log(t)
	find := openKeys(t, keyFile(t, strings.Replace(set, "[", unusable, 1)), logger)

	// The unknown key k2 triggers a reload.
	if _, err := find(issue(t, private, "k2", jwt.SigningMethodES256, nil)); err == nil {
		t.Error("a JWT with an unknown key id was accepted")
	}
	log := logged()
	for _, id := range []string{"future", "sealing", "broken"} {
		if strings.Count(log, id) != 1 {
			t.Errorf("expected %s once in:\n%s", id, log)
		}
	}
}

// A JWT with a newly published key is accepted on its first request, even amid JWTs with nonexistent keys. Those JWTs
// cannot make the gateway fetch the keys more often.
func TestNewKeyWorksAtOnce(t *testing.T) {
	t.Parallel()
	_, oldSet := signer(t, "old")
	private, newSet := signer(t, "new")
	var fetches atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if fetches.Add(1) == 1 {
			fmt.Fprint(w, oldSet)
		} else {
			fmt.Fprint(w, newSet)
		}
	}))
	defer server.Close()

	began := time.Now()
	find := openKeys(t, server.URL, slog.New(slog.DiscardHandler))

	_, err := find(issue(t, private, "new", jwt.SigningMethodES256, jwt.MapClaims{"aud": "shop"}))
	if err == nil || fetches.Load() != 1 {
		t.Errorf("a JWT for another service: %v, %d fetches", err, fetches.Load())
	}

	const count = 40
	wrong := make(chan bool)
	for i := range count {
		id := []string{"new", fmt.Sprint(i)}[i%2]
		sent := issue(t, private, id, jwt.SigningMethodES256, nil)
		go func() {
			_, err := find(sent)
			wrong <- (err == nil) != (id == "new")
		}()
	}
	for range count {
		if <-wrong {
			t.Error("expected only the JWTs of the new key to be accepted")
		}
	}

	if n, most := fetches.Load(), 1+int64(time.Since(began)/minFetchInterval); n > most {
		t.Errorf("%d fetches, expected at most %d", n, most)
	}
}

func TestKeyReplacedUnderItsID(t *testing.T) {
	_, oldSet := signer(t, "k1")
	private, newSet := signer(t, "k1")
	path := keyFile(t, oldSet)
	find := openKeys(t, path, slog.New(slog.DiscardHandler))

	if err := os.WriteFile(path, []byte(newSet), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := find(issue(t, private, "k1", jwt.SigningMethodES256, nil)); err != nil {
		t.Error(err)
	}
}

func TestCriticalExtensionsAreRejected(t *testing.T) {
	private, set := signer(t, "k1")
	find := openKeys(t, keyFile(t, set), slog.New(slog.DiscardHandler))

	for _, critical := range []any{[]string{"x"}, []string{}, "x", nil} {
		token, _, _ := jwt.NewParser().ParseUnverified(issue(t, private, "k1", jwt.SigningMethodES256, nil), jwt.MapClaims{})
		token.Header["crit"] = critical
		sent, _ := token.SignedString(private)
		if _, err := find(sent); err == nil || !strings.Contains(err.Error(), "crit") {
			t.Errorf("%v: %v", critical, err)
		}
	}
}

func TestScopesMapToRoles(t *testing.T) {
	roleMap := map[string]string{"read:users": "read", "write:users": "write", "User Admins": "admin"}
	claims := map[string]any{"scope": "openid write:users read:users", "permissions": []any{"read:users", "read:orders"},
		"groups": []any{"User Admins"}, "roles": []any{"admin", 7.0}}
	for name, want := range map[string]int{"scope": Write, "permissions": Read, "groups": Admin, "roles": -1} {
		if got := parseGrant(roleWords(claims, name, roleMap)...).role; got != want {
			t.Errorf("%s: role %d, expected %d", name, got, want)
		}
	}

	if CheckRoleMap(roleMap) != nil || CheckRoleMap(map[string]string{"read": "read:users"}) == nil {
		t.Error("expected a role after the equals sign, and only there")
	}
}

func TestOnlyTheChosenClaimNamesTheAudience(t *testing.T) {
	private, set := signer(t, "k1")
	for _, claim := range []string{"", "aud", "client_id"} {
		c := Config{JWTKeys: keyFile(t, set), JWTAudience: "tandem", JWTIssuer: "https://login.example",
			JWTAudienceClaim: claim}
		find, err := Open(c, make(chan struct{}), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}

		values := []any{nil, "", "shop", true, "tandem"}
		for _, audience := range values {
			for _, client := range values {
				claims := jwt.MapClaims{"aud": audience, "client_id": client}
				_, err := find(issue(t, private, "k1", jwt.SigningMethodES256, claims))
				if valid := claims[cmp.Or(claim, "aud")] == "tandem"; valid != (err == nil) {
					t.Errorf("the claim %q of %v: %v", claim, claims, err)
				}
			}
		}

		null, _ := jwt.NewWithClaims(jwt.SigningMethodES256, jwt.MapClaims(nil)).SignedString(private)
		if _, err := find(null); err == nil {
			t.Error("a JWT without claims was accepted")
		}
	}
}

func TestOnlyZITADELsObjectGrantsRoles(t *testing.T) {
	type object = map[string]any
	const zitadel = "urn:zitadel:iam:org:project:7:roles"
	granted := object{"1": "org.example"}

	for _, c := range []struct {
		name  string
		value object
		want  grant
	}{
		{zitadel, object{"read": granted, "private": granted}, grant{Read, true, false}},
		{"urn:zitadel:iam:org:project:roles", object{"write": granted}, grant{Write, false, false}},
		{zitadel, object{"admin": false, "write": object{}, "read": nil}, noGrant},
		{"roles", object{"admin": false, "write": true, "read": object{"enabled": "no"}}, noGrant},
		{"resource_access", object{"admin": object{"roles": []any{"read"}}}, noGrant},
	} {
		if got := parseGrant(roleWords(object{c.name: c.value}, c.name, nil)...); got != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestCallerSurvivesARefresh(t *testing.T) {
	type claims = map[string]any
	callers := map[string]bool{}
	for _, pair := range [][2]claims{
		{{"sub": "ada", "exp": 1.0, "jti": "a"}, {"sub": "ada", "exp": 2.0, "uti": "b", "scope": "read"}},
		{{"sub": "bob"}, {"sub": "bob"}},
		{{"sub": "ada", "iss": "other"}, {"sub": "ada", "iss": "other"}},
		{{"sub": "ada", "azp": "shop"}, {"sub": "ada", "client_id": "shop"}},
		{{"client_id": "shop", "exp": 1.0, "jti": "a"}, {"client_id": "shop", "exp": 2.0, "jti": "b"}},
		{{"email": "ada@example.org", "iat": 1.0}, {"email": "ada@example.org", "iat": 2.0}},
	} {
		caller := callerOf(pair[0])
		if caller != callerOf(pair[1]) || callers[caller] {
			t.Errorf("%v: %s, then %s", pair, caller, callerOf(pair[1]))
		}
		callers[caller] = true
	}
}

func TestPlainHTTPIsExposedBeyondLoopback(t *testing.T) {
	for source, want := range map[string]bool{"http://login.example/keys": true, "http://192.0.2.1:81/": true,
		"http://localhost.example/": true, "http://localhost/keys": false, "http://127.0.0.1:81/": false,
		"http://[::1]/": false, "https://login.example/keys": false, "keys.json": false} {
		if err := CheckKeySource(source, false); (err != nil) != want {
			t.Errorf("%s: got %v, want a refusal: %t", source, err, want)
		}
		if err := CheckKeySource(source, true); err != nil {
			t.Errorf("%s with --insecure: %v", source, err)
		}
	}
}
