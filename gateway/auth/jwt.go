package auth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/MicahParks/keyfunc/v3"
	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/time/rate"
)

const (
	keysEvery = 5 * time.Minute  // between two looks at the URL of keys
	keysAgain = 10 * time.Second // after one that failed, and before one that a JWT by an unknown key asks for
	keysFor   = 5 * time.Second  // one may take
	jwtLeeway = 10 * time.Second // by which the clock of who issues a JWT may differ
	jwtNames  = 128              // bytes of a subject that are kept as the name

	maxKeySetBytes = 1 << 20
	jwtLogBurst    = 10 // log lines about rejected JWTs, before the limit of one a second applies
)

// jwtMethods are the algorithms that a JWT may be signed with: those whose keys for checking sign nothing. The list
// never changes.
var jwtMethods = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"}

// jwtReason is what the log and the caller are told of a class of errors.
type jwtReason struct {
	class error
	name  string
}

// jwtReasons name what is wrong with a JWT; the first that fits counts. The table never changes.
var jwtReasons = []jwtReason{{jwt.ErrTokenMalformed, "malformed"}, {jwt.ErrTokenUnverifiable, "unknown key"},
	{jwt.ErrTokenSignatureInvalid, "wrong signature"}, {jwt.ErrTokenExpired, "expired"},
	{jwt.ErrTokenNotValidYet, "not valid yet"}, {jwt.ErrTokenInvalidAudience, "wrong audience"},
	{jwt.ErrTokenInvalidIssuer, "wrong issuer"}, {jwt.ErrTokenRequiredClaimMissing, "a claim is missing"}}

// readKeys reads the text of a set of keys from a file or a URL.
func readKeys(source string) ([]byte, error) {
	if !isURL(source) {
		return os.ReadFile(source)
	}
	client := http.Client{Timeout: keysFor, CheckRedirect: staySecure}
	answer, err := client.Get(source)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("it answers %s", answer.Status)
	}
	return io.ReadAll(io.LimitReader(answer.Body, maxKeySetBytes))
}

// staySecure refuses to be led from https to http, where anybody on the way could put keys of their own.
func staySecure(next *http.Request, before []*http.Request) error {
	if len(before) > 3 || before[0].URL.Scheme == "https" && next.URL.Scheme != "https" {
		return fmt.Errorf("it leads on to %s", next.URL.Redacted())
	}
	return nil
}

// parseKeys makes keys of a JWK Set (RFC 7517), and passes an error on that is there already. Keys of kinds that are
// not known are left out, as its section 5 has it; a text without any key that checks signatures is none, such as an
// error in JSON. Error: errTokens.
func parseKeys(text []byte, err error) (keyfunc.Keyfunc, error) {
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errTokens, err)
	}
	set := struct {
		Keys []json.RawMessage `json:"keys"`
	}{}
	if err = json.Unmarshal(text, &set); err != nil {
		return nil, fmt.Errorf("%w: it is no JWK Set: %w", errTokens, err)
	}
	wrong := []error{fmt.Errorf("%w: it has no key that checks signatures", errTokens)}
	set.Keys = slices.DeleteFunc(set.Keys, func(key json.RawMessage) bool {
		about := struct{ Kty, Use string }{}
		_ = json.Unmarshal(key, &about) // what is wrong with it the next one says
		_, err := keyfunc.NewJWKJSON(key)
		if err != nil {
			wrong = append(wrong, err)
		}
		return err != nil || about.Kty == "oct" || about.Use == "enc"
	})
	if len(set.Keys) == 0 {
		return nil, errors.Join(wrong...)
	}
	usable, err := json.Marshal(set)
	if err != nil {
		return nil, err
	}
	return keyfunc.NewJWKSetJSON(usable)
}

// isURL tells a URL from the name of a file.
func isURL(source string) bool {
	return strings.HasPrefix(source, "https://") || strings.HasPrefix(source, "http://")
}

// watchKeys is the loop that reads the keys of JWTs anew, again and again, and soon when a JWT is by one that is not
// known. Those that cannot be read change nothing. It closes hasKeys at the first success, and retries sooner until
// then, because the gateway is not ready without keys.
func watchKeys(source string, failed error, k jwtKeys, hasKeys chan struct{}, log *slog.Logger) {
	for told := ""; ; {
		least, most := keysAgain, keysEvery
		if failed == nil {
			told = ""
		} else if most = keysAgain; failed.Error() != told {
			told = failed.Error()
			log.Error("the keys of JWTs cannot be read; those read before still count", "from", source, "error", failed)
		}
		if !isURL(source) || !signaled(hasKeys) {
			least, most = tokensEvery, tokensEvery
		}
		time.Sleep(least)
		select {
		case <-k.unknown:
		case <-time.After(most - least):
		}
		next, err := parseKeys(readKeys(source))
		if failed = err; err == nil {
			<-k.cell
			k.cell <- next
			if !signaled(hasKeys) {
				close(hasKeys)
			}
		}
	}
}

// jwtKeys are the keys of JWTs: a cell, and what gets an element when a JWT is by a key that is not among them.
type jwtKeys struct {
	cell    chan keyfunc.Keyfunc
	unknown chan struct{}
}

// findJWT makes what finds out whose a JWT is, by the settings and the keys in a cell.
func findJWT(c Config, k jwtKeys, log *slog.Logger) Lookup {
	parser := jwt.NewParser(jwt.WithValidMethods(jwtMethods), jwt.WithAudience(c.JWTAudience), jwt.WithIssuer(c.JWTIssuer),
		jwt.WithExpirationRequired(), jwt.WithLeeway(jwtLeeway))
	lines := rate.NewLimiter(1, jwtLogBurst)
	return func(sent string) (Token, error) {
		claims, keys := jwt.MapClaims{}, <-k.cell
		k.cell <- keys
		_, err := parser.ParseWithClaims(sent, claims, keys.KeyfuncCtx(context.Background()))
		subject, _ := claims.GetSubject()
		if err == nil {
			return Token{role: roleOf(claims, c.JWTRoles), Name: subject[:min(len(subject), jwtNames)]}, nil
		}
		if errors.Is(err, jwt.ErrTokenUnverifiable) {
			select {
			case k.unknown <- struct{}{}:
			default:
			}
		}
		reason := "not valid"
		if i := slices.IndexFunc(jwtReasons, func(r jwtReason) bool { return errors.Is(err, r.class) }); i >= 0 {
			reason = jwtReasons[i].name
		}
		if lines.Allow() {
			log.Warn("a JWT was refused", "reason", reason, "error", err)
		}
		return Token{}, fmt.Errorf("the JWT does not hold: %s", reason)
	}
}

// roleOf returns the greatest of Roles that a claim names, -1 for none. The claim is a text of words or a list, by
// its name or by the names on the way to it, with dots between them.
func roleOf(claims map[string]any, name string) int {
	value, there := claims[name]
	if !there {
		value = claims
		for part := range strings.SplitSeq(name, ".") {
			within, _ := value.(map[string]any)
			value = within[part]
		}
	}
	words, role := []string(nil), -1
	switch named := value.(type) {
	case string:
		words = strings.Fields(named)
	case []any:
		for _, word := range named {
			text, _ := word.(string)
			words = append(words, text)
		}
	}
	for _, word := range words {
		role = max(role, slices.Index(Roles, word))
	}
	return role
}

// signaled reports whether a channel that is only ever closed has been.
func signaled(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}
