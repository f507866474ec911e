package auth

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/MicahParks/keyfunc/v3"
)

// A token is 256 random bits, so nobody finds one by trying, however fast its hash is: SHA-256 serves as well as a slow
// one, and costs a request some 200 ns. What is compared is the hash of what was sent, so how long that takes tells
// nothing about a token.

// Roles are what a token may allow; each allows what those before it do. The list never changes.
var Roles = []string{"read", "write", "admin"}

// Token is a line of the file of tokens.
type Token struct {
	role    int // in Roles, -1 for none
	Name    string
	expires time.Time // zero for never
}

// tokens are those that hold, by the SHA-256 of the token.
type tokens map[[sha256.Size]byte]Token

// errTokens is the class of a file of tokens that cannot be read.
var errTokens = errors.New("bad file of tokens")

// parseTokens reads a file of tokens, one a line: its SHA-256 in hexadecimal digits, a role, a name, and the date from
// which on it no longer holds, if there is one. Error: errTokens, with the line.
func parseTokens(text string) (tokens, error) {
	all := tokens{}
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		bad := func(what string) error { return fmt.Errorf("%w: line %d: expected %s", errTokens, i+1, what) }
		if len(words) < 3 || len(words) > 4 {
			return nil, bad("HASH ROLE NAME, and perhaps the date from which on it no longer holds")
		}
		hash, err := hex.DecodeString(words[0])
		if err != nil || len(hash) != sha256.Size {
			return nil, bad("the token's SHA-256 in 64 hexadecimal digits first")
		}
		if [sha256.Size]byte(hash) == sha256.Sum256(nil) { // or whoever shows an empty one would be let in
			return nil, bad("the SHA-256 of a token, found that of nothing: what was to make the token failed")
		}
		if _, twice := all[[sha256.Size]byte(hash)]; twice { // or it would hold on when one of them is taken out
			return nil, bad("a token that no line above has")
		}
		t := Token{role: slices.Index(Roles, words[1]), Name: words[2]}
		if t.role < 0 {
			return nil, bad("one of the roles read, write and admin behind the hash")
		}
		if len(words) == 4 {
			if t.expires, err = time.Parse(time.DateOnly, words[3]); err != nil {
				return nil, bad("a date such as 2030-12-31 at the end")
			}
		}
		all[[sha256.Size]byte(hash)] = t
	}
	return all, nil
}

// Decision is what becomes of a request by its token: the status of its answer if it is refused, else 0, what that
// says, and the challenge of its header WWW-Authenticate (RFC 6750, section 3).
type Decision struct {
	Status            int
	Detail, Challenge string
}

// ParseHeader returns the token of a header Authorization, and whether a browser may have added it without being told to
// by the page that asks.
func ParseHeader(header string) (sent string, isThere, isBasic bool) {
	scheme, sent, _ := strings.Cut(header, " ")
	sent = strings.TrimSpace(sent)
	if isBasic = strings.EqualFold(scheme, "Basic"); isBasic {
		text, _ := base64.StdEncoding.DecodeString(sent) // what is none has no token that is known
		_, sent, _ = strings.Cut(string(text), ":")
	}
	return sent, isBasic || strings.EqualFold(scheme, "Bearer"), isBasic
}

// errUnknown is what is wrong with a token that no file has.
var errUnknown = errors.New("the token is not known")

// findToken returns the token that was sent. Error: why it does not hold.
func findToken(all tokens, sent string, now time.Time) (Token, error) {
	t, known := all[sha256.Sum256([]byte(sent))]
	if !known {
		return t, errUnknown
	}
	if !t.expires.IsZero() && !now.Before(t.expires) {
		return t, fmt.Errorf("the token %s no longer holds since %s", t.Name, t.expires.Format(time.DateOnly))
	}
	return t, nil
}

// Decide decides whether a token allows what needs a role; wrong is why it does not hold.
func Decide(t Token, wrong error, needed int) Decision {
	if wrong != nil {
		return Decision{http.StatusUnauthorized, wrong.Error(), `Bearer realm="tandem", error="invalid_token"`}
	}
	if t.role < needed {
		has := "no role"
		if t.role >= 0 {
			has = "the role " + Roles[t.role]
		}
		detail := fmt.Sprintf("the token %s has %s, and this needs %s", t.Name, has, Roles[needed])
		return Decision{http.StatusForbidden, detail,
			`Bearer realm="tandem", error="insufficient_scope", scope="` + Roles[needed] + `"`}
	}
	return Decision{}
}

// Config names the sources of tokens.
type Config struct {
	Tokens      string // path of the token file
	JWTKeys     string // path or URL of a JWK Set
	JWTAudience string
	JWTIssuer   string
	JWTRoles    string // the claim that holds the role
}

// Lookup finds the token that was sent. Its error says why it does not hold.
type Lookup func(sent string) (Token, error)

// Open returns what knows the tokens of a file, and JWTs; nil if the settings name neither. Both are read anew
// when they change. It closes hasKeys once the keys of JWTs have been read. Error: errTokens.
func Open(c Config, hasKeys chan struct{}, log *slog.Logger) (Lookup, error) {
	cell := make(chan tokens, 1)
	if c.Tokens == "" && c.JWTKeys == "" {
		return nil, nil
	}
	first := tokens{}
	if c.Tokens != "" {
		text, err := os.ReadFile(c.Tokens)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errTokens, err)
		}
		if first, err = parseTokens(string(text)); err != nil {
			return nil, fmt.Errorf("%s: %w", c.Tokens, err)
		}
		go watchTokens(c.Tokens, string(text), cell, log)
	}
	cell <- first
	byJWT := Lookup(nil)
	if c.JWTKeys != "" {
		known, err := parseKeys(readKeys(c.JWTKeys))
		if err != nil && !isURL(c.JWTKeys) {
			return nil, fmt.Errorf("%s: %w", c.JWTKeys, err)
		}
		if err != nil { // who has them may be back soon; tokens of the file hold meanwhile
			known, _ = keyfunc.NewJWKSetJSON([]byte(`{"keys":[]}`))
		}
		keys := jwtKeys{make(chan keyfunc.Keyfunc, 1), make(chan struct{}, 1)}
		keys.cell <- known
		if err == nil {
			close(hasKeys)
		}
		go watchKeys(c.JWTKeys, err, keys, hasKeys, log)
		byJWT = findJWT(c, keys, log)
	}
	return func(sent string) (Token, error) {
		all := <-cell
		cell <- all
		t, err := findToken(all, sent, time.Now())
		if err == errUnknown && byJWT != nil && strings.Count(sent, ".") == 2 {
			return byJWT(sent)
		}
		return t, err
	}, nil
}

// tokensEvery is the time between two looks at the file of tokens, or of the keys of JWTs.
const tokensEvery = time.Second

// tokensText is the text of a file of tokens: of those that count, and as the last look found it.
type tokensText struct{ was, seen string }

// takeTokens returns the tokens of a file that has changed, else nil. They count when two looks in a row find the same:
// one may find what is still being written, without some tokens, or without the date of one that holds no longer.
// Error: errTokens.
func takeTokens(t tokensText, text string) (next tokensText, all tokens, err error) {
	isWhole := text == t.seen
	if t.seen = text; !isWhole || text == t.was {
		return t, nil, nil
	}
	if all, err = parseTokens(text); err == nil {
		t.was = text
	}
	return t, all, err
}

// watchTokens is the loop that reads the file of tokens anew when it has changed. One that cannot be read changes
// nothing.
func watchTokens(path, was string, cell chan tokens, log *slog.Logger) {
	known, refused := tokensText{was, was}, ""
	for range time.Tick(tokensEvery) {
		text, err := os.ReadFile(path)
		next := tokens(nil)
		if err == nil {
			known, next, err = takeTokens(known, string(text))
		}
		if err == nil {
			refused = ""
		} else if err.Error() != refused {
			refused = err.Error()
			log.Error("the file of tokens cannot be used; those read before still count", "file", path, "error", err)
		}
		if next != nil {
			<-cell
			cell <- next
			log.Info("the file of tokens was read anew", "file", path, "tokens", len(next))
		}
	}
}

const (
	MinDelay    = 10 * time.Millisecond // for which the first answer to a failed attempt is held back; then twice that …
	MaxDelay    = time.Second           // … up to this
	forgetAfter = time.Minute           // without a failed attempt, after which an address is forgotten
	hostsMost   = 1 << 14               // addresses that are known at once; further ones count as one
)

// Failure is a failed attempt from an address, and where it is told for how long its answer is held back.
type Failure struct {
	Site netip.Addr
	Wait chan<- time.Duration
}

// ThrottleFailures is the loop that knows from where attempts without a valid token come, and slows them down.
func ThrottleFailures(failures <-chan Failure) {
	type attempts struct {
		slow time.Duration
		last time.Time
	}
	known, swept := map[netip.Addr]attempts{}, time.Now()
	for f := range failures {
		now := time.Now()
		if now.Sub(swept) > forgetAfter {
			swept = now
			for site, a := range known {
				if now.Sub(a.last) > forgetAfter {
					delete(known, site)
				}
			}
		}
		if _, there := known[f.Site]; !there && len(known) >= hostsMost {
			f.Site = netip.Addr{}
		}
		a := known[f.Site]
		if now.Sub(a.last) > forgetAfter {
			a.slow = 0
		}
		a = attempts{min(max(2*a.slow, MinDelay), MaxDelay), now}
		known[f.Site] = a
		f.Wait <- a.slow
	}
}

// recheckEvery is how often the token of a stream of events is checked again.
const recheckEvery = time.Second

// CancelWhenInvalid is a goroutine that ends a stream when its token has expired or was revoked.
func CancelWhenInvalid(stream context.Context, end func(), find Lookup, sent string, needed int) {
	defer end()
	for {
		select {
		case <-stream.Done():
			return
		case <-time.After(recheckEvery):
		}
		if t, wrong := find(sent); wrong != nil || t.role < needed {
			return
		}
	}
}
