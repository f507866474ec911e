package auth

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/time/rate"
)

const (
	jwtLeeway       = 10 * time.Second // tolerated clock skew of the issuer
	maxSubjectBytes = 128              // how much of a JWT's subject is kept as the token's name
	jwtLogBurst     = 10               // how many rejected JWTs are logged in a burst; then one per second
)

// jwtMethods are the accepted algorithms. All are asymmetric, so the published keys cannot be used to forge a JWT.
var jwtMethods = []string{
	"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA", "Ed25519",
}

// ed25519Method is EdDSA under the name that RFC 9864 replaces it with, which the JWT library does not know.
type ed25519Method struct{ *jwt.SigningMethodEd25519 }

// Alg implements jwt.SigningMethod.
func (ed25519Method) Alg() string { return "Ed25519" }

var (
	errNoKey = errors.New("the JWK Set has no key")

	// errCritical rejects every extension that a JWT marks as critical, since we implement none (RFC 7515, 4.1.11).
	errCritical = errors.New("the JWT's crit header requires an unsupported extension")
)

// jwtReasons describe JWT errors for the log and the client. The first match applies.
var jwtReasons = []struct {
	err  error
	text string
}{
	{jwt.ErrTokenMalformed, "malformed"},
	{errCritical, "unsupported crit header"},
	{jwt.ErrTokenUnverifiable, "unknown key"},
	{jwt.ErrTokenSignatureInvalid, "wrong signature"},
	{jwt.ErrTokenExpired, "expired"},
	{jwt.ErrTokenNotValidYet, "not valid yet"},
	{jwt.ErrTokenInvalidAudience, "wrong audience"},
	{jwt.ErrTokenInvalidIssuer, "wrong issuer"},
	{jwt.ErrTokenRequiredClaimMissing, "a claim is missing"},
}

// newJWTLookup returns a Lookup that verifies JWTs. If no current key verifies a JWT, the lookup waits until the keys
// have been fetched again, because the JWT's key may have just been published.
func newJWTLookup(c Config, keys keySource, log *slog.Logger) Lookup {
	renamed := ed25519Method{jwt.SigningMethodEdDSA}
	jwt.RegisterSigningMethod(renamed.Alg(), func() jwt.SigningMethod { return renamed })

	options := []jwt.ParserOption{jwt.WithValidMethods(jwtMethods), jwt.WithAudience(c.JWTAudience),
		jwt.WithIssuer(c.JWTIssuer), jwt.WithExpirationRequired(), jwt.WithLeeway(jwtLeeway)}
	parser := jwt.NewParser(options...)
	validator := jwt.NewValidator(options...)
	logLimit := rate.NewLimiter(1, jwtLogBurst)

	return func(sent string) (Token, error) {
		arrived := time.Now()

		for waited := false; ; waited = true {
			seen := keys.current.Load()
			claims := jwt.MapClaims{}
			checked := &audienceClaims{MapClaims: claims, name: cmp.Or(c.JWTAudienceClaim, "aud")}
			parsed, err := parser.ParseWithClaims(sent, checked, seen.keysFor)
			if err == nil {
				subject, _ := claims.GetSubject()
				name := subject[:min(len(subject), maxSubjectBytes)]
				granted := parseGrant(roleWords(claims, c.JWTRoles, c.JWTRoleMap)...)
				return Token{grant: granted, Name: name, Caller: callerOf(claims), Waited: waited}, nil
			}

			// Do not fetch the keys again for a JWT that has expired or is meant for another service, because no new
			// key could make it valid.
			mayBeNew := seen.began.Before(arrived) && needsOtherKey(parsed, err) && validator.Validate(checked) == nil
			if mayBeNew && awaitFetch(keys, seen, arrived.Add(maxKeyWait)) {
				continue
			}

			reason := rejectionReason(err)
			if logLimit.Allow() {
				log.Warn("rejected a JWT", "reason", reason, "error", err)
			}

			return Token{}, fmt.Errorf("invalid JWT: %s", reason)
		}
	}
}

// audienceClaims are a JWT's claims, with the name of the one that is validated as its audience.
type audienceClaims struct {
	jwt.MapClaims
	name string
}

// GetAudience implements jwt.Claims.
func (c audienceClaims) GetAudience() (jwt.ClaimStrings, error) {
	return jwt.MapClaims{"aud": c.MapClaims[c.name]}.GetAudience()
}

// UnmarshalJSON fills the map, which must exist.
func (c audienceClaims) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &c.MapClaims) }

// keysFor returns the keys that may have signed a JWT. It is a jwt.Keyfunc, which the parser calls only after it has
// accepted the JWT's algorithm.
func (s keySet) keysFor(token *jwt.Token) (any, error) {
	if _, found := token.Header["crit"]; found {
		return nil, errCritical
	}

	id, hasID := token.Header["kid"]
	var matching jwt.VerificationKeySet
	for _, k := range s.keys {
		fitsID := !hasID || id == k.id
		fitsAlgorithm := k.alg == "" || k.alg == token.Method.Alg()
		if fitsID && fitsAlgorithm {
			matching.Keys = append(matching.Keys, k.public)
		}
	}

	if len(matching.Keys) == 0 {
		name, _ := id.(string)
		return nil, fmt.Errorf("%w with the kid %.100q for the algorithm %s", errNoKey, name, token.Method.Alg())
	}
	return matching, nil
}

// needsOtherKey reports whether a JWT may have been rejected only because its key is not in the set yet. That includes
// a wrong signature, because some providers put no key id in their JWTs, or reuse the id when they replace a key.
func needsOtherKey(token *jwt.Token, err error) bool {
	// The parser also reports an algorithm that is not accepted as an invalid signature.
	isWrongSignature := errors.Is(err, jwt.ErrTokenSignatureInvalid) && slices.Contains(jwtMethods, token.Method.Alg())

	return errors.Is(err, errNoKey) || isWrongSignature
}

func rejectionReason(err error) string {
	for _, reason := range jwtReasons {
		if errors.Is(err, reason.err) {
			return reason.text
		}
	}

	return "not valid"
}
