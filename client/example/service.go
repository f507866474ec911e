package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"tandem/client"
)

// service keeps accounts. A write is atomic only within one user, so all that decides a login lives in the account, and
// every change goes through the method change.
type service struct {
	users *client.Client // from WithPrivate
	era   string         // restoring accounts would revive ended sessions, so give this a new value first
}

// account is the part of a user that may leave the service.
type account struct {
	ID, Name, Email string
	profile
}

// secrets are an account's private attributes, without the tokens that have ended.
type secrets struct {
	password        string // a hash
	credentials     string // a digest of the email and the password; a token ends when it changes, whoever changed them
	sessions, reset []grant
	failures        int
	blocked         bool
}

// grant is the stored form of a token: its digest, its expiry in Unix seconds, and the credentials under which it was
// issued. Grants are kept in arrays, because a patch replaces an array but merges an object, so that {} would end no
// session.
type grant [3]any

func (g grant) expiry() time.Time {
	seconds, _ := g[1].(float64)
	return time.Unix(int64(seconds), 0)
}

var errToken = errors.New("the token is invalid or has expired")

// change applies the patch that decide returns, but only if the account is still as decide saw it. Otherwise decide
// runs again. That can also happen after its own patch, if the response is lost, so it must recognize its own work.
func (s service) change(ctx context.Context, id string, decide func(account, secrets) (client.Patch, error)) error {
	for {
		_, err := s.users.Modify(ctx, id, func(user client.User) (client.Patch, error) { return decide(decode(user)) })

		// The id may come from a cookie. The client refuses one that would name another route, such as "" or "changes".
		e, _ := errors.AsType[client.Error](err)
		if e.Class == client.ErrNotFound || e.Field == "id" {
			return errToken
		}
		if !e.Uncertain {
			return err
		}
	}
}

// decode splits a user into its account and its secrets. An attribute that is missing or malformed stays empty.
func decode(user client.User) (account, secrets) {
	a := account{ID: user.ID, Name: user.Name, Email: user.Email}
	var private secrets
	var failures [2]int64
	var block any

	// A struct would also match "Sessions", which is not private, and which any writer could therefore set.
	var attributes map[string]json.RawMessage
	_ = json.Unmarshal(user.Attributes, &attributes)
	for key, value := range map[string]any{"city": &a.City, "theme": &a.Theme, "password": &private.password,
		"sessions": &private.sessions, "reset": &private.reset, "failures": &failures, "login_blocked": &block} {
		_ = json.Unmarshal(attributes[key], value)
	}

	now := time.Now()
	sum := sha256.Sum256([]byte(user.Email + "\n" + private.password))
	private.credentials = base64.URLEncoding.EncodeToString(sum[:])[:12]
	hasEnded := func(g grant) bool { return !now.Before(g.expiry()) || g[2] != private.credentials }
	private.sessions = slices.DeleteFunc(private.sessions, hasEnded)
	private.reset = slices.DeleteFunc(private.reset, hasEnded)
	if now.Unix() < failures[1] {
		private.failures = int(failures[0])
	}

	// An import gives an account that may not log in either true, or the time at which the block ends.
	private.blocked = block != nil && block != false
	text, _ := block.(string)
	if end, err := time.Parse(time.RFC3339, text); err == nil {
		private.blocked = now.Before(end)
	}

	return a, private
}

// newToken returns a token for a session or a reset. It carries the account's id, and so needs no index.
func newToken(id string) string { return id + ":" + rand.Text() }

func ownerOf(token string) string {
	id, _, _ := strings.Cut(token, ":")
	return id
}

// digest returns what is stored of a token, so that a leaked backup logs nobody in.
func (s service) digest(token string) string {
	sum := sha256.Sum256([]byte(s.era + ":" + token))
	return base64.URLEncoding.EncodeToString(sum[:])[:22]
}

func (s service) newGrant(private secrets, token string, life time.Duration) grant {
	return grant{s.digest(token), time.Now().Add(life).Unix(), private.credentials}
}

// find returns the position of a token among some grants, or -1.
func (s service) find(grants []grant, token string) int {
	digest := s.digest(token)
	return slices.IndexFunc(grants, func(g grant) bool { return g[0] == digest })
}

// admits reports whether a token is that of a valid session.
func (s service) admits(private secrets, token string) bool {
	return s.find(private.sessions, token) >= 0 && !private.blocked
}
