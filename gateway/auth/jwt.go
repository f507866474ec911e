package auth

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/time/rate"
)

const (
	jwtLeeway       = 10 * time.Second // tolerated clock skew of the issuer
	maxSubjectBytes = 128              // kept as the token's name
	jwtLogBurst     = 10               // log lines about rejected JWTs, before the limit of one a second applies
)

// jwtMethods are the accepted algorithms. All are asymmetric, so a verification key cannot sign.
var jwtMethods = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"}

// jwtReasons describe JWT errors for the log and the client. The first match applies.
var jwtReasons = []struct {
	err  error
	text string
}{
	{jwt.ErrTokenMalformed, "malformed"},
	{jwt.ErrTokenUnverifiable, "unknown key"},
	{jwt.ErrTokenSignatureInvalid, "wrong signature"},
	{jwt.ErrTokenExpired, "expired"},
	{jwt.ErrTokenNotValidYet, "not valid yet"},
	{jwt.ErrTokenInvalidAudience, "wrong audience"},
	{jwt.ErrTokenInvalidIssuer, "wrong issuer"},
	{jwt.ErrTokenRequiredClaimMissing, "a claim is missing"},
}

// newJWTLookup returns a Lookup that verifies JWTs against the current keys.
func newJWTLookup(c Config, set keySet, log *slog.Logger) Lookup {
	parser := jwt.NewParser(jwt.WithValidMethods(jwtMethods), jwt.WithAudience(c.JWTAudience),
		jwt.WithIssuer(c.JWTIssuer), jwt.WithExpirationRequired(), jwt.WithLeeway(jwtLeeway))
	logLimit := rate.NewLimiter(1, jwtLogBurst)

	return func(sent string) (Token, error) {
		keys := *set.current.Load()
		claims := jwt.MapClaims{}
		_, err := parser.ParseWithClaims(sent, claims, keys.KeyfuncCtx(context.Background()))
		if err == nil {
			subject, _ := claims.GetSubject()
			return Token{role: roleOf(claims, c.JWTRoles), Name: subject[:min(len(subject), maxSubjectBytes)]}, nil
		}

		if errors.Is(err, jwt.ErrTokenUnverifiable) {
			select {
			case set.unknown <- struct{}{}:
			default:
			}
		}

		reason := rejectionReason(err)
		if logLimit.Allow() {
			log.Warn("rejected a JWT", "reason", reason, "error", err)
		}

		return Token{}, fmt.Errorf("invalid JWT: %s", reason)
	}
}

func rejectionReason(err error) string {
	for _, reason := range jwtReasons {
		if errors.Is(err, reason.err) {
			return reason.text
		}
	}

	return "not valid"
}

// roleOf returns the highest role in a claim, or -1 for none. The claim is a list or a space-separated string. name is
// the claim's name, or a dotted path to a nested claim.
func roleOf(claims map[string]any, name string) int {
	value, found := claims[name]
	if !found {
		value = claims
		for part := range strings.SplitSeq(name, ".") {
			within, _ := value.(map[string]any)
			value = within[part]
		}
	}

	var words []string
	switch named := value.(type) {
	case string:
		words = strings.Fields(named)
	case []any:
		for _, word := range named {
			text, _ := word.(string)
			words = append(words, text)
		}
	}

	role := -1
	for _, word := range words {
		role = max(role, slices.Index(Roles, word))
	}

	return role
}
