package auth

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/MicahParks/jwkset"

	"tandem/internal/host"
	"tandem/internal/textfile"
)

const (
	fetchTimeout   = 5 * time.Second
	maxKeySetBytes = 1 << 20
	maxRedirects   = 3
)

// key is a public key that verifies JWTs.
type key struct {
	id, alg string // the key's kid and alg; each is "" if the JWK Set omits it
	public  any    // an RSA, ECDSA or Ed25519 key
}

// keySet is the content of a JWK Set.
type keySet struct {
	keys    []key    // several may have the same id
	skipped []string // one description for each unusable key, with the reason
}

// jwk holds the members of a JWK that verification needs. Certificates and their thumbprints are left out. They are not
// needed, since every key in the set is trusted, and Auth0 and WSO2 publish thumbprints that a strict parser rejects.
type jwk struct{ Kty, Kid, Use, Alg, Crv, N, E, X, Y string }

// readKeys reads a JWK Set from a file or URL.
func readKeys(source string, pipes textfile.Pipes) ([]byte, error) {
	if !isURL(source) {
		return textfile.Read(source, pipes)
	}

	client := http.Client{Timeout: fetchTimeout, CheckRedirect: checkRedirect}
	response, err := client.Get(source)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the server returned %s", response.Status)
	}

	text, err := io.ReadAll(io.LimitReader(response.Body, maxKeySetBytes+1))
	if len(text) > maxKeySetBytes {
		return nil, fmt.Errorf("expected a JWK Set of at most %d bytes", maxKeySetBytes)
	}
	return bytes.TrimPrefix(text, []byte("\ufeff")), err // without a byte order mark
}

// checkRedirect limits redirects, and rejects those that would let an attacker on the network substitute keys.
func checkRedirect(next *http.Request, before []*http.Request) error {
	first := before[0].URL
	leavesHTTPS := first.Scheme == "https" && next.URL.Scheme != "https"
	isExposed := next.URL.Scheme == "http" && !host.IsLoopback(next.URL.Hostname())
	leavesLoopback := isExposed && host.IsLoopback(first.Hostname())
	if len(before) > maxRedirects || leavesHTTPS || leavesLoopback {
		return fmt.Errorf("not following the redirect to %s: too many redirects, or one to http from https or loopback",
			next.URL.Redacted())
	}
	return nil
}

// parseKeys parses the result of readKeys as a JWK Set (RFC 7517). It skips the keys that it cannot use, as section 5
// recommends. It fails if none remains, so that a JSON error page does not replace good keys.
func parseKeys(text []byte, err error) (keySet, error) {
	if err != nil {
		return keySet{}, fmt.Errorf("%w: %w", errTokens, err)
	}

	var document struct {
		Keys    []json.RawMessage `json:"keys"`
		KeysURL string            `json:"jwks_uri"`
	}
	if err = json.Unmarshal(text, &document); err != nil {
		return keySet{}, fmt.Errorf("%w: invalid JWK Set: %w", errTokens, err)
	}
	if len(document.Keys) == 0 && document.KeysURL != "" {
		return keySet{}, fmt.Errorf("%w: this is a discovery document; set --jwt-jwks to its jwks_uri, %.200q",
			errTokens, document.KeysURL)
	}

	var set keySet
	for i, raw := range document.Keys {
		k, err := parseKey(raw)
		if err != nil {
			set.skipped = append(set.skipped, fmt.Sprintf("key %d (kid %.100q): %v", i+1, k.id, err))
		} else {
			set.keys = append(set.keys, k)
		}
	}

	if len(set.keys) == 0 {
		reasons := append([]string{"the JWK Set has no key for verifying signatures"}, set.skipped...)
		return keySet{}, fmt.Errorf("%w: %s", errTokens, strings.Join(reasons, "; "))
	}

	return set, nil
}

// parseKey parses a JWK. Even with an error, the returned key has its id set.
func parseKey(raw json.RawMessage) (key, error) {
	var j jwk
	err := json.Unmarshal(raw, &j)
	k := key{id: j.Kid, alg: j.Alg}

	switch {
	case err != nil:
		return k, errors.New("expected an object whose key parameters are strings")
	case j.Use == "enc":
		return k, errors.New("the key is for encryption, not for signatures")
	case j.Kty == "oct":
		return k, errors.New("the key is a shared secret; only public keys are accepted")
	case j.Alg != "" && !slices.Contains(jwtMethods, j.Alg):
		return k, fmt.Errorf("the key's algorithm %.40q is not accepted for signatures", j.Alg)
	}

	toURL := strings.NewReplacer("+", "-", "/", "_").Replace // some providers use standard base64, not base64url
	numbers := jwkset.JWKMarshal{KTY: jwkset.Kty(j.Kty), CRV: jwkset.Crv(j.Crv),
		N: toURL(j.N), E: toURL(j.E), X: toURL(j.X), Y: toURL(j.Y)}
	parsed, err := jwkset.NewJWKFromMarshal(numbers, jwkset.JWKReadOptions{})
	if err != nil {
		return k, err
	}

	k.public = parsed.Key()
	switch k.public.(type) {
	case *rsa.PublicKey, *ecdsa.PublicKey, ed25519.PublicKey:
		return k, nil
	}
	return k, errors.New("the key is for key agreement, not for signatures")
}

func isURL(source string) bool {
	return strings.HasPrefix(source, "https://") || strings.HasPrefix(source, "http://")
}

// CheckKeySource rejects a --jwt-jwks whose keys would cross a network without TLS, unless insecure is set. The error
// wraps host.ErrSettings.
func CheckKeySource(source string, insecure bool) error {
	u, err := url.Parse(source)
	isExposed := err == nil && u.Scheme == "http" && !host.IsLoopback(u.Hostname())
	if isExposed && !insecure {
		return fmt.Errorf("%w: --jwt-jwks %s: anyone on the network path could substitute keys and forge JWTs; use "+
			"https://, or pass --insecure (TANDEM_INSECURE=true) if the network is trusted", host.ErrSettings, u.Redacted())
	}
	return nil
}
