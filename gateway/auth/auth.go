package auth

import (
	"context"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"tandem/internal/host"
)

// Token is an authenticated identity, from the token file or a JWT.
type Token struct {
	grant
	Name    string    // from the token file, or the subject of a JWT
	Caller  string    // identifies the holder; the same for all of the holder's tokens and at every gateway
	Waited  bool      // whether the lookup of this token waited for the JWT keys to be fetched
	expires time.Time // when the token expires; zero for never
}

// RoleOf returns a token's role.
func RoleOf(t Token) int { return t.role }

// Config names the sources of tokens.
type Config struct {
	Tokens      string            // path of the token file
	JWTKeys     string            // path or URL of a JWK Set
	JWTAudience string            // the audience that a JWT must have
	JWTIssuer   string            // the issuer that a JWT must have
	JWTRoles    string            // name of the JWT claim that holds the role
	JWTRoleMap  map[string]string // maps values of the JWTRoles claim to roles

	JWTAudienceClaim string // name of the claim that must have JWTAudience; aud if empty
}

// Lookup authenticates the token that a client sent. Its error is safe to show to the client. It may wait
// several seconds for the key of a JWT.
type Lookup func(sent string) (Token, error)

// Open loads the token file and the JWT keys, and keeps reloading them. It returns nil if neither is configured. It
// closes hasKeys once the JWT keys have been read.
func Open(c Config, hasKeys chan struct{}, log *slog.Logger) (Lookup, error) {
	if c.Tokens == "" && c.JWTKeys == "" {
		return nil, nil
	}

	current, err := openTokens(c.Tokens, log)
	if err != nil {
		return nil, err
	}

	var verifyJWT Lookup
	if c.JWTKeys != "" {
		keys, err := openKeySource(c.JWTKeys, hasKeys, log)
		if err != nil {
			return nil, err
		}
		verifyJWT = newJWTLookup(c, keys, log)
	}

	return func(sent string) (Token, error) {
		token, err := findToken(*current.Load(), sent, time.Now())
		mayBeJWT := verifyJWT != nil && strings.Count(sent, ".") == 2 // header.payload.signature
		if err == errUnknown && mayBeJWT {
			return verifyJWT(sent)
		}

		return token, err
	}, nil
}

// ParseHeader returns the token in an Authorization header. With Basic authentication, the token is the password.
// isBasic reports that case, because a browser adds such credentials automatically, even to a cross-origin request.
func ParseHeader(header string) (sent string, found, isBasic bool) {
	scheme, sent, _ := strings.Cut(header, " ")
	sent = strings.TrimSpace(sent)

	isBasic = strings.EqualFold(scheme, "Basic")
	if isBasic {
		text, _ := base64.StdEncoding.DecodeString(sent) // invalid base64 yields an unknown token
		_, sent, _ = strings.Cut(string(text), ":")
	}

	return sent, isBasic || strings.EqualFold(scheme, "Bearer"), isBasic
}

// Decision is the result of authorization. Status is 0 if the request is allowed. Challenge is the value of
// WWW-Authenticate (RFC 6750, section 3).
type Decision struct {
	Status            int
	Detail, Challenge string
}

// Decide checks the result of a Lookup against the role that a request needs. One that erases also needs that
// permission.
func Decide(t Token, lookupErr error, needed int, erases bool) Decision {
	if lookupErr != nil {
		return Decision{
			Status:    http.StatusUnauthorized,
			Detail:    lookupErr.Error(),
			Challenge: `Bearer realm="tandem", error="invalid_token"`,
		}
	}
	if t.role >= needed && (t.erase || !erases) {
		return Decision{}
	}

	has := "no role (see the gateway's --jwt-roles and --jwt-role-map)" // only a JWT can lack a role
	if t.role != None {
		has = "the role " + Roles[t.role]
	}
	scope := Roles[needed]
	if erases {
		scope += "+erase"
	}

	return Decision{
		Status:    http.StatusForbidden,
		Detail:    fmt.Sprintf("the token %s has %s, but this request needs %s", t.Name, has, scope),
		Challenge: `Bearer realm="tandem", error="insufficient_scope", scope="` + scope + `"`,
	}
}

// recheckInterval is how often the token of an event stream is checked again.
const recheckInterval = time.Second

// CancelWhenInvalid cancels a stream once its token expires, is revoked or loses the needed role. If private is
// set, losing that permission cancels it too.
func CancelWhenInvalid(stream context.Context, cancel func(), lookup Lookup, sent string, needed int, private bool) {
	defer cancel()

	for host.Sleep(stream, recheckInterval) {
		token, err := lookup(sent)
		lostPrivate := private && !token.Private
		if err != nil || token.role < needed || lostPrivate {
			return
		}
	}
}
