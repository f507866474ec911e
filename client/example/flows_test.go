package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"tandem/client"
)

var (
	flowsGateway = flag.String("flows.gateway", "", "the URL of a disposable cluster that is set up for the example")
	flowsNode    = flag.Int("flows.kill", 0, "the process id of one of its nodes, which TestFlows kills")
)

// The accounts have an imported hash that is cheap to verify, so that logins really race.
const (
	oldPassword = "open sesame"
	oldHash     = "pbkdf2_sha256$100$seasalt$N3hcTpanL2XFFPYbiPDkpU53R8FhXao+PBDH3qYppOY="
)

// TestFlows is run by TestExampleFlows in bench/e2e, which supplies the cluster.
func TestFlows(t *testing.T) {
	if *flowsGateway == "" || *flowsNode <= 0 {
		t.Skip("only runs as a child process")
	}

	t.Run("limits", testLimits)
	t.Run("tokens end with the credentials", testChangedCredentials)
	t.Run("a stranger asks for resets", testFurtherResets)
	t.Run("a blocked account asks for a reset", testBlockedReset)
	t.Run("a lost response", testLostResponse)
	t.Run("a reset overtakes a login", testOvertakenLogin)
	t.Run("delete my account", testDeleteAccount)
	t.Run("races and a kill", testRaces)
}

// fixture is an account with one session.
type fixture struct {
	service
	t                  *testing.T
	id, email, session string
}

func newFixture(t *testing.T) fixture {
	f := fixture{service: connect(t, http.DefaultTransport.RoundTrip), t: t, id: rand.Text()}
	f.email = f.id + "@example.org"
	f.must(func() error {
		_, err := f.users.Replace(t.Context(), client.User{ID: f.id, Email: f.email,
			Attributes: fmt.Appendf(nil, `{"password":%q,"failures":[0,1000000000]}`, oldHash)})
		return err
	})
	f.must(func() error { return f.login(oldPassword, &f.session)(t.Context(), f.service) })

	return f
}

// persist repeats a call while the cluster is unavailable, as it can be for long on a busy machine.
func persist(call func() error) error {
	for {
		if err := call(); !errors.Is(err, client.ErrUnavailable) {
			return err
		}
	}
}

func (f fixture) must(call func() error) {
	f.t.Helper()
	f.expect("a step", nil, call)
}

func (f fixture) expect(what string, want error, call func() error) {
	f.t.Helper()
	if err := persist(call); !errors.Is(err, want) {
		f.t.Fatalf("%s: got the error %v, want %v", what, err, want)
	}
}

func (f fixture) expectSession(what, token string, want error) {
	f.t.Helper()
	f.expect(what, want, func() error {
		_, err := f.checkSession(f.t.Context(), token)
		return err
	})
}

func (f fixture) stored() (account, secrets) { return decode(f.user()) }

func (f fixture) user() (user client.User) {
	f.must(func() (err error) {
		user, err = f.users.Get(f.t.Context(), f.id)
		return err
	})

	return user
}

func (f fixture) patch(attributes map[string]any) error {
	_, err := f.users.Update(f.t.Context(), f.id, client.Patch{AttributeMap: attributes})
	return err
}

func (f fixture) resetToken() (token string) {
	_, before := f.stored()
	f.must(func() (err error) {
		token, _, err = f.beginReset(f.t.Context(), f.email)
		if errors.Is(err, client.ErrUnavailable) { // a token may have been stored, which would delay the next attempt
			f.must(func() error { return f.patch(map[string]any{"reset": before.reset}) })
		}
		return err
	})

	return token
}

// caller is one request to the application.
type caller func(context.Context, service) error

func (f fixture) login(password string, token *string) caller {
	return func(ctx context.Context, s service) (err error) {
		*token, err = s.logIn(ctx, f.email, password)
		return err
	}
}

type transport func(*http.Request) (*http.Response, error)

func (send transport) RoundTrip(r *http.Request) (*http.Response, error) { return send(r) }

func connect(t *testing.T, send transport) service {
	c, err := client.Connect(t.Context(), *flowsGateway, client.Options{Transport: send})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })

	return service{users: c.WithPrivate()}
}

func testBlockedReset(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	earlier := f.resetToken()
	finish := func() error { return f.finishReset(ctx, earlier, "the intruder's password") }

	f.must(func() error { return f.patch(map[string]any{"login_blocked": true}) })
	f.expect("using a token", errToken, finish)
	f.expect("asking for a token", errBlocked, func() error {
		_, _, err := f.beginReset(ctx, f.email)
		return err
	})

	f.must(func() error { return f.patch(map[string]any{"login_blocked": nil}) })
	f.expect("using the token after the block", errToken, finish)
	if _, private := f.stored(); private.password != oldHash {
		t.Error("the password has changed")
	}
	f.resetToken() // the owner need not wait
}

func testDeleteAccount(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	f.expect("a made-up session", errToken, func() error { return f.deleteAccount(ctx, newToken(f.id)) })
	f.must(func() error { return f.patch(map[string]any{"login_blocked": true}) })
	f.expect("a blocked account", errToken, func() error { return f.deleteAccount(ctx, f.session) })
	f.must(func() error { return f.patch(map[string]any{"login_blocked": nil}) })

	var isErased atomic.Bool
	watched := connect(t, func(r *http.Request) (*http.Response, error) {
		isErased.CompareAndSwap(false, r.URL.Path == "/admin/erasures/"+f.id)
		return http.DefaultTransport.RoundTrip(r)
	})
	f.must(func() error { return watched.deleteAccount(ctx, f.session) })
	f.expectSession("the session of a deleted account", f.session, errToken)
	if !isErased.Load() {
		t.Error("the account was not erased")
	}
}

func testLimits(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	logIn := func(password string) func() error {
		return func() error { return f.login(password, new(string))(ctx, f.service) }
	}

	for _, token := range []string{"", ":x", "changes:x", "count:x", "..:x", "a/b:x", "nobody:x", f.id, f.resetToken()} {
		f.expectSession("the token "+token, token, errToken)
	}
	f.expect("a session as a reset token", errToken, func() error { return f.finishReset(ctx, f.session, oldPassword) })
	f.expect("a long city", errLongText, func() error {
		return f.updateProfile(ctx, f.session, profile{}, profile{City: strings.Repeat("x", maxText+1)})
	})

	restored := f
	restored.era = "after a restore"
	restored.expectSession("a session of another era", f.session, errToken)

	f.must(func() error { return f.patch(map[string]any{"login_blocked": true}) })
	f.expectSession("a session of a blocked account", f.session, errToken)
	f.expect("a blocked login", errLogin, logIn(oldPassword))
	f.must(func() error { return f.patch(map[string]any{"login_blocked": nil}) })

	f.expectSession("the first session", f.session, nil)
	for range maxSessions {
		f.must(logIn(oldPassword))
	}
	f.expectSession("the oldest of too many sessions", f.session, errToken)

	// Fill the account to its last byte.
	for size, step := 0, 1<<14; step > 0; step /= 2 {
		if persist(func() error { return f.patch(map[string]any{"fill": strings.Repeat("x", size+step)}) }) == nil {
			size += step
		}
	}
	for range maxFailures {
		f.expect("a wrong password for a full account", errLogin, logIn("wrong"))
	}
	f.expect("the right password for a locked account", errLogin, logIn(oldPassword))
}

// testChangedCredentials changes accounts as an operator or an import would, without clearing their tokens.
func testChangedCredentials(t *testing.T) {
	setPassword := func(hash any) client.Patch { return client.Patch{AttributeMap: map[string]any{"password": hash}} }
	for what, change := range map[string]func(email string) client.Patch{
		"a new email":        func(email string) client.Patch { return client.Patch{Email: new("new." + email)} },
		"an email's case":    func(email string) client.Patch { return client.Patch{Email: new(strings.ToLower(email))} },
		"a new hash":         func(string) client.Patch { return setPassword(oldHash + "=") },
		"a removed password": func(string) client.Patch { return setPassword(nil) },
	} {
		f, ctx := newFixture(t), t.Context()
		update := func(patch client.Patch) {
			f.must(func() error {
				user, err := f.users.Update(ctx, f.id, patch)
				f.email = cmp.Or(user.Email, f.email)
				return err
			})
		}

		reset := f.resetToken()
		update(client.Patch{Name: new("Ada"), AttributeMap: map[string]any{"plan": "pro"}})
		f.expectSession("a session after other changes", f.session, nil)

		update(change(f.email))
		f.expectSession("a session after "+what, f.session, errToken)
		f.expect("a reset token after "+what, errToken, func() error { return f.finishReset(ctx, reset, "a new password") })
		reset = f.resetToken() // the ended one must not delay it
		f.must(func() error { return f.finishReset(ctx, reset, "a new password") })
	}
}

func testFurtherResets(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	first := f.resetToken()
	f.expect("a second request", errTooSoon, func() error {
		_, _, err := f.beginReset(ctx, f.email)
		return err
	})

	_, private := f.stored()
	private.reset[0][1] = private.reset[0].expiry().Add(-resetPause).Unix()
	f.must(func() error { return f.patch(map[string]any{"reset": private.reset}) })
	second := f.resetToken()

	f.must(func() error { return f.finishReset(ctx, first, "a new password") })
	f.expect("another token after a reset", errToken, func() error { return f.finishReset(ctx, second, oldPassword) })
}

// testLostResponse applies each write, but reports the 412 that its repetition would get without an idempotency key.
func testLostResponse(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	var lost atomic.Int32
	s := connect(t, func(r *http.Request) (*http.Response, error) {
		response, err := http.DefaultTransport.RoundTrip(r)
		if err == nil && r.Header.Get("If-Match") != "" && response.StatusCode == http.StatusOK {
			response.StatusCode = http.StatusPreconditionFailed
			lost.Add(1)
		}
		return response, err
	})

	var token, reset string
	f.must(func() error { return f.login(oldPassword, &token)(ctx, s) })
	f.must(func() error { return s.updateProfile(ctx, token, profile{}, profile{City: "Oslo"}) })
	f.must(func() error { return s.logOut(ctx, token) })
	f.must(func() (err error) {
		f.must(func() error { return f.patch(map[string]any{"reset": nil}) }) // that of an earlier attempt
		if reset, _, err = s.beginReset(ctx, f.email); err != nil {
			return err
		}
		return s.finishReset(ctx, reset, "a new password")
	})
	if lost.Load() == 0 {
		t.Error("no response was lost")
	}
}

// testOvertakenLogin resets the password just before a login's write.
func testOvertakenLogin(t *testing.T) {
	survives := func(droppedHeader string) bool {
		f, ctx := newFixture(t), t.Context()
		token := f.resetToken()
		reset := sync.OnceFunc(func() { _ = persist(func() error { return f.finishReset(ctx, token, "a new password") }) })
		s := connect(t, func(r *http.Request) (*http.Response, error) {
			if r.Method != http.MethodGet {
				reset()
			}
			r = r.Clone(r.Context())
			r.Header.Del(droppedHeader)
			return http.DefaultTransport.RoundTrip(r)
		})

		_, _ = s.logIn(ctx, f.email, oldPassword)
		reset() // in case the cluster was unavailable, so that the login never wrote
		_, private := f.stored()
		if private.password == oldHash {
			t.Fatal("the password was not reset")
		}
		return strings.Contains(string(f.user().Attributes), `"sessions"`) // decode would hide one that has ended
	}

	if survives("") {
		t.Error("a session from the old password has survived a reset")
	}
	for range 10 { // the write fails if the cluster is unavailable
		if survives("If-Match") {
			return
		}
	}
	t.Error("no session survives even without If-Match, so the test misses the race")
}
