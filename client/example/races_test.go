package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync"
	"testing"

	"tandem/client"
)

// race returns some callers, and a check of the invariant that is given their errors.
type race func(fixture) (callers []caller, check func(errs []error))

// testRaces holds back every write until all callers have made their decisions. It kills a node after the first write.
func testRaces(t *testing.T) {
	var decided, finished sync.WaitGroup
	start := make(chan struct{})
	kill := sync.OnceValue(func() error {
		node, err := os.FindProcess(*flowsNode)
		if err != nil {
			return err
		}
		return node.Kill()
	})

	var checks []func()
	for _, r := range slices.Repeat([]race{signUps, loginsAndALogout, guesses, resetsAndLogins, forms}, 3) {
		callers, check := r(newFixture(t))
		errs := make([]error, len(callers))
		checks = append(checks, func() { check(errs) })

		for i, call := range callers {
			decided.Add(1)
			arrive := sync.OnceFunc(decided.Done)
			s := connect(t, func(r *http.Request) (*http.Response, error) {
				if r.Method != http.MethodGet {
					arrive()
					<-start
					defer kill()
				}
				return http.DefaultTransport.RoundTrip(r)
			})
			finished.Go(func() {
				defer arrive()
				errs[i] = persist(func() error { return call(t.Context(), s) })
			})
		}
	}
	decided.Wait()
	close(start)
	finished.Wait()

	if err := kill(); err != nil {
		t.Fatal(err)
	}
	for _, check := range checks {
		check()
	}
}

// winner returns the only caller that has succeeded, or -1. All others must have got the refusal.
func winner(t *testing.T, errs []error, refusal error) int {
	t.Helper()
	first := slices.Index(errs, nil)
	for i, err := range errs {
		if i != first && !errors.Is(err, refusal) {
			t.Errorf("got the errors %v, want at most one success, and otherwise %q", errs, refusal)
		}
	}

	return first
}

func signUps(f fixture) ([]caller, func([]error)) {
	email := "new." + f.email
	signUp := func(ctx context.Context, s service) error { return s.signUp(ctx, "", email, oldPassword, profile{}) }

	return []caller{signUp, signUp}, func(errs []error) {
		winner(f.t, errs, client.ErrNotUnique)
		f.must(func() error {
			_, err := f.logIn(f.t.Context(), email, oldPassword)
			return err
		})
	}
}

func loginsAndALogout(f fixture) ([]caller, func([]error)) {
	callers := []caller{func(ctx context.Context, s service) error { return s.logOut(ctx, f.session) }}
	tokens := make([]string, 4)
	for i := range tokens {
		callers = append(callers, f.login(oldPassword, &tokens[i]))
	}

	return callers, func(errs []error) {
		f.must(func() error { return errors.Join(errs...) })
		f.expectSession("an ended session", f.session, errToken)
		for _, token := range tokens {
			f.expectSession("one of several simultaneous logins", token, nil)
		}
	}
}

func guesses(f fixture) (callers []caller, check func([]error)) {
	for range maxFailures + 3 {
		callers = append(callers, f.login("wrong", new(string)))
	}

	return callers, func(errs []error) {
		if winner(f.t, errs, errLogin) >= 0 {
			f.t.Error("a wrong password was accepted")
		}
		if _, private := f.stored(); private.failures != maxFailures {
			f.t.Errorf("got %d failures, want %d", private.failures, maxFailures)
		}
	}
}

func resetsAndLogins(f fixture) (callers []caller, check func([]error)) {
	reset, passwords := f.resetToken(), []string{"first new password", "second new password"}
	for _, password := range passwords {
		callers = append(callers, func(ctx context.Context, s service) error { return s.finishReset(ctx, reset, password) })
	}
	for range 4 {
		callers = append(callers, f.login(oldPassword, new(string)))
	}

	return callers, func(errs []error) {
		_, private := f.stored()
		if private.password == oldHash || len(private.sessions) > 0 {
			f.t.Errorf("the old password or its sessions have survived a reset: %+v", private)
		}
		if i := winner(f.t, errs[:len(passwords)], errToken); i >= 0 {
			if isRight, _ := verifyPassword(f.t.Context(), private.password, passwords[i]); !isRight {
				f.t.Error("the password is not that of the successful reset")
			}
		}
	}
}

func forms(f fixture) (callers []caller, check func([]error)) {
	const editors = 3
	for i := range editors {
		callers = append(callers, func(ctx context.Context, s service) error {
			return s.updateProfile(ctx, f.session, profile{}, profile{City: fmt.Sprint(i)})
		})
	}

	return append(callers, f.login("wrong", new(string)), f.login(oldPassword, new(string))), func(errs []error) {
		i := winner(f.t, errs[:editors], errStaleForm)
		if a, _ := f.stored(); a.City != fmt.Sprint(i) {
			f.t.Errorf("got the city %q, want that of editor %d", a.City, i)
		}
	}
}
