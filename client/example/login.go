package main

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"tandem/client"
)

const (
	maxSessions = 20 // a further login ends the oldest
	maxFailures = 5  // one digit; see failureCount
	sessionLife = 14 * 24 * time.Hour
	lockTime    = 15 * time.Minute
)

var errLogin = errors.New("wrong email or password, or a locked account")

// failureCount returns the attribute failures: a count and its expiry. It is always stored, and always equally long, so
// that even an account at the size limit can count.
func failureCount(n int) [2]int64 { return [2]int64{int64(n), time.Now().Add(lockTime).Unix()} }

// logIn returns the token of a new session, or errLogin.
func (s service) logIn(ctx context.Context, email, password string) (string, error) {
	user, err := s.users.GetByEmail(ctx, strings.TrimSpace(email))
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return "", err
	}
	_, checked := decode(user)
	if checked.password == "" {
		_, err := hashPassword(ctx, password) // a quick refusal would show which emails have an account
		return "", cmp.Or(err, errLogin)
	}
	isRight, err := verifyPassword(ctx, checked.password, password) // slow, so it runs only once
	if err != nil {
		return "", err
	}

	// The failures are checked only now. Before the hashing, simultaneous guesses would all see the same count.
	token := newToken(user.ID)
	err = s.change(ctx, user.ID, func(_ account, private secrets) (client.Patch, error) {
		isOutdated := private.credentials != checked.credentials // a reset or an operator came between
		switch {
		case s.admits(private, token): // our own write
			return client.Patch{}, nil
		case isOutdated, private.blocked, private.failures >= maxFailures:
			return client.Patch{}, errLogin
		case !isRight: // a lost response makes it count again, which errs on the safe side
			return client.Patch{AttributeMap: map[string]any{"failures": failureCount(private.failures + 1)}}, nil
		}

		sessions := append(private.sessions, s.newGrant(private, token, sessionLife))
		sessions = sessions[max(0, len(sessions)-maxSessions):]
		return client.Patch{AttributeMap: map[string]any{"sessions": sessions, "failures": failureCount(0)}}, nil
	})

	switch {
	case err != nil && !errors.Is(err, errToken):
		return "", err
	case err != nil, !isRight:
		return "", errLogin
	}

	return token, nil
}

// checkSession returns the account of a session, or errToken. It costs one read. Never ask a cache instead, which can
// lack a logout.
func (s service) checkSession(ctx context.Context, token string) (owner account, err error) {
	err = s.change(ctx, ownerOf(token), func(a account, private secrets) (client.Patch, error) {
		if !s.admits(private, token) {
			return client.Patch{}, errToken
		}
		owner = a
		return client.Patch{}, nil // an empty patch writes nothing
	})

	return owner, err
}

// logOut ends a session, if it has not ended yet.
func (s service) logOut(ctx context.Context, token string) error {
	err := s.change(ctx, ownerOf(token), func(_ account, private secrets) (client.Patch, error) {
		i := s.find(private.sessions, token)
		if i < 0 {
			return client.Patch{}, nil
		}
		return client.Patch{AttributeMap: map[string]any{"sessions": slices.Delete(private.sessions, i, i+1)}}, nil
	})
	if errors.Is(err, errToken) {
		return nil
	}

	return err
}
