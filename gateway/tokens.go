package main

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
	"github.com/google/uuid"
)

// A token is 256 random bits, so nobody finds one by trying, however fast its hash is: SHA-256 serves as well as a slow
// one, and costs a request some 200 ns. What is compared is the hash of what was sent, so how long that takes tells
// nothing about a token.

// tokenRoles are what a token may allow; each allows what those before it do. The list never changes.
var tokenRoles = []string{"read", "write", "admin"}

// token is a line of the file of tokens.
type token struct {
	role    int // in tokenRoles, -1 for none
	name    string
	expires time.Time // zero for never
}

// tokens are those that hold, by the SHA-256 of the token.
type tokens map[[sha256.Size]byte]token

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
		t := token{role: slices.Index(tokenRoles, words[1]), name: words[2]}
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

// isHealth tells whether a path is one that says how the gateway is, which everybody may ask.
func isHealth(path string) bool { return path == "/livez" || path == "/readyz" || path == "/healthz" }

// neededRole returns what a request needs of tokenRoles, -1 for none: health, OPTIONS and the description of the
// interface are for everybody, and so are the metrics and the console, to look at, if the settings say so.
func neededRole(c config, method, path string) int {
	isRead := method == http.MethodGet || method == http.MethodHead
	isDocs := strings.HasPrefix(path, "/docs") || strings.HasPrefix(path, "/openapi.")
	isConsole := isOfConsole(path)
	isOpen := isDocs || path == metricsPath && c.OpenMetrics || isConsole && c.OpenConsole
	switch {
	case method == http.MethodOptions, isHealth(path), isRead && isOpen:
		return -1
	case isRead && (isConsole || path == metricsPath || strings.HasPrefix(path, usersPath)):
		return 0
	case strings.HasPrefix(path, usersPath):
		return 1
	}
	return 2
}

// decision is what becomes of a request by its token: the status of its answer if it is refused, else 0, what that
// says, and the challenge of its header WWW-Authenticate (RFC 6750, section 3).
type decision struct {
	status            int
	detail, challenge string
}

// basicChallenge has a browser ask for a token: its user types it as the password of any name (RFC 7617).
const basicChallenge = `Basic realm="tandem", charset="UTF-8"`

// readToken returns the token of a header Authorization, and whether a browser may have added it without being told to
// by the page that asks.
func readToken(header string) (sent string, isThere, isBasic bool) {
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
func findToken(all tokens, sent string, now time.Time) (token, error) {
	t, known := all[sha256.Sum256([]byte(sent))]
	if !known {
		return t, errUnknown
	}
	if !t.expires.IsZero() && !now.Before(t.expires) {
		return t, fmt.Errorf("the token %s no longer holds since %s", t.name, t.expires.Format(time.DateOnly))
	}
	return t, nil
}

// weighToken decides whether a token allows what needs a role; wrong is why it does not hold.
func weighToken(t token, wrong error, needed int) decision {
	if wrong != nil {
		return decision{http.StatusUnauthorized, wrong.Error(), `Bearer realm="tandem", error="invalid_token"`}
	}
	if t.role < needed {
		has := "no role"
		if t.role >= 0 {
			has = "the role " + tokenRoles[t.role]
		}
		detail := fmt.Sprintf("the token %s has %s, and this needs %s", t.name, has, tokenRoles[needed])
		return decision{http.StatusForbidden, detail,
			`Bearer realm="tandem", error="insufficient_scope", scope="` + tokenRoles[needed] + `"`}
	}
	return decision{}
}

// lookup finds the token that was sent. Its error says why it does not hold.
type lookup func(sent string) (token, error)

// openTokens returns what knows the tokens of a file, and JWTs; nil if the settings name neither. Both are read anew
// when they change. Error: errTokens.
func openTokens(wiring *wiring) (lookup, error) {
	c, cell := wiring.Config, make(chan tokens, 1)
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
		go watchTokens(c.Tokens, string(text), cell, wiring.Log)
	}
	cell <- first
	byJWT := lookup(nil)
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
			close(wiring.HasKeys)
		}
		go watchKeys(c.JWTKeys, err, keys, wiring.HasKeys, wiring.Log)
		byJWT = findJWT(c, keys, wiring.Log)
	}
	return func(sent string) (token, error) {
		all := <-cell
		cell <- all
		t, err := findToken(all, sent, time.Now())
		if err == errUnknown && byJWT != nil && strings.Count(sent, ".") == 2 {
			return byJWT(sent)
		}
		return t, err
	}, nil
}

// authorize has a handler answer only who has a token that allows it; without tokens it is the handler itself.
func authorize(wiring *wiring, find lookup, handler http.Handler) http.Handler {
	if find == nil {
		return handler
	}
	failures, foreign := make(chan failure401), http.NewCrossOriginProtection()
	go countFailures(failures)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		needed := neededRole(wiring.Config, r.Method, r.URL.Path)
		if needed < 0 {
			handler.ServeHTTP(w, r)
			return
		}
		sent, isThere, isBasic := readToken(r.Header.Get("Authorization"))
		v := decision{http.StatusUnauthorized, "expected a token in the header Authorization: Bearer TOKEN", `Bearer realm="tandem"`}
		t, wrong := token{}, error(nil)
		if isThere {
			t, wrong = find(sent)
			v = weighToken(t, wrong, needed)
		}
		if v.status == 0 && isBasic && foreign.Check(r) != nil {
			v = decision{http.StatusForbidden, "a page of another origin asks for this write by a browser that knows a token", ""}
		}
		if v.status == 0 {
			if wiring.Audit != nil {
				r = r.WithContext(context.WithValue(r.Context(), tokenName{}, t.name))
			}
			if r.URL.Path == eventsPath {
				stream, end := context.WithCancel(r.Context())
				go endWithToken(stream, end, find, sent, needed)
				r = r.WithContext(stream)
			}
			handler.ServeHTTP(w, r)
			return
		}
		if v.status == http.StatusUnauthorized {
			wait := make(chan time.Duration, 1)
			failures <- failure401{siteOf(addressOf(r.RemoteAddr)), wait}
			time.Sleep(<-wait)
		}
		wiring.Metrics.Unauthorized.WithLabelValues(fmt.Sprint(v.status)).Inc()
		a := problem(v.status, v.detail, nil)
		a.challenge, a.hangUp = v.challenge, r.ContentLength != 0
		id := requestID(r, uuid.New())
		write(w, id, &a)
		auditRefused(wiring.Audit, lineOf(r, t.name, id, a.status))
	})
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
	slowLeast   = 10 * time.Millisecond // for which the first answer to a failed attempt is held back; then twice that …
	slowMost    = time.Second           // … up to this
	forgetAfter = time.Minute           // without a failed attempt, after which an address is forgotten
	hostsMost   = 1 << 14               // addresses that are known at once; further ones count as one
)

// failure401 is a failed attempt from an address, and where it is told for how long its answer is held back.
type failure401 struct {
	site netip.Addr
	wait chan<- time.Duration
}

// countFailures is the loop that knows from where attempts without a valid token come, and slows them down.
func countFailures(failures <-chan failure401) {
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
		if _, there := known[f.site]; !there && len(known) >= hostsMost {
			f.site = netip.Addr{}
		}
		a := known[f.site]
		if now.Sub(a.last) > forgetAfter {
			a.slow = 0
		}
		a = attempts{min(max(2*a.slow, slowLeast), slowMost), now}
		known[f.site] = a
		f.wait <- a.slow
	}
}

// recheckEvery is how often the token of a stream of events is checked again.
const recheckEvery = time.Second

// endWithToken is a goroutine that ends a stream when its token has expired or was revoked.
func endWithToken(stream context.Context, end func(), find lookup, sent string, needed int) {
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
