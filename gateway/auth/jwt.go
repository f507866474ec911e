package auth

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/time/rate"

	"tandem/internal/proc"
)

const (
	jwtLeeway       = 10 * time.Second // tolerated clock skew of the issuer
	maxSubjectBytes = 128              // how much of a JWT's subject is kept as the token's name
	jwtLogBurst     = 10               // how many rejected JWTs are logged in a burst; then one per second
)

// jwtMethods are the accepted algorithms. All are asymmetric, so the published keys cannot be used to forge a JWT.
var jwtMethods = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"}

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
			checked := &audienceClaims{claims, cmp.Or(c.JWTAudienceClaim, "aud")}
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
		if (!hasID || id == k.id) && (k.alg == "" || k.alg == token.Method.Alg()) {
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
	return errors.Is(err, errNoKey) ||
		errors.Is(err, jwt.ErrTokenSignatureInvalid) && slices.Contains(jwtMethods, token.Method.Alg())
}

func rejectionReason(err error) string {
	for _, reason := range jwtReasons {
		if errors.Is(err, reason.err) {
			return reason.text
		}
	}

	return "not valid"
}

// renewedClaims are the claims whose values change each time a caller's JWT is refreshed.
var renewedClaims = []string{"exp", "iat", "nbf", "jti"}

// callerOf identifies the holder of a JWT in a way that survives a refresh: by the issuer, the subject and the client
// application, which providers name in different claims. A JWT without a subject is identified by all its claims except
// renewedClaims.
func callerOf(claims map[string]any) string {
	subject, _ := claims["sub"].(string)
	var client [4]string
	for i, name := range [...]string{"client_id", "azp", "cid", "appid"} {
		client[i], _ = claims[name].(string)
	}

	var identity any = []any{claims["iss"], subject, cmp.Or(client[:]...)}
	if subject == "" {
		lasting := maps.Clone(claims)
		for _, name := range renewedClaims {
			delete(lasting, name)
		}
		identity = lasting
	}

	text, _ := json.Marshal(identity) // cannot fail, as the claims came from JSON; map keys are sorted
	return "jwt " + string(text)
}

// claimStep matches one name in a path of claims, and the dot after it. A name with dots stands in double quotes.
// Guessing which dots belong to a name would let a claim grant roles that the operator did not choose.
var claimStep = regexp.MustCompile(`(?:"([^"]*\.[^"]*)"|([^.]*))\.`)

// roleWords returns the words of a claim, for parseGrant. The claim is a list, a space-separated string or ZITADEL's
// object. name is the claim's name, or a dotted path to a nested claim. If roleMap has entries, only the values that it
// lists grant roles, because a provider's "admin" may be meant for another service.
func roleWords(claims map[string]any, name string, roleMap map[string]string) []string {
	value, found := claims[name]
	if !found {
		value = claims
		for _, step := range claimStep.FindAllStringSubmatch(name+".", -1) {
			within, _ := value.(map[string]any)
			value = within[cmp.Or(step[1], step[2])]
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
	case map[string]any:
		// ZITADEL maps each role to the organizations in which the user has it. The keys of any other object may be
		// applications, or roles that are denied.
		isZITADEL := strings.HasPrefix(name, "urn:zitadel:iam:org:project:")
		for role, within := range named {
			if organizations, _ := within.(map[string]any); isZITADEL && len(organizations) > 0 {
				words = append(words, role)
			}
		}
	}

	if len(roleMap) > 0 {
		for i, word := range words {
			words[i] = roleMap[word]
		}
	}

	return words
}

// CheckRoleMap validates the value of --jwt-role-map. The error wraps proc.ErrSettings.
func CheckRoleMap(roleMap map[string]string) error {
	for value, role := range roleMap {
		if value == "" || parseGrant(role) == noGrant {
			return fmt.Errorf("%w: --jwt-role-map: expected VALUE=ROLE with private or the role %s, found %q",
				proc.ErrSettings, grantNames, value+"="+role)
		}
	}
	return nil
}
