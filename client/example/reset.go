package main

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"tandem/client"
)

const (
	resetLife  = time.Hour
	resetPause = 5 * time.Minute // between two tokens, so an account has at most 12
)

var (
	errTooSoon = errors.New("the account has just got a reset token")
	errBlocked = errors.New("the account is blocked")
)

// beginReset returns a token, and the stored address. Mail it there, not to the address that was typed. An unknown
// email gives client.ErrNotFound, a blocked account errBlocked, and a request within resetPause errTooSoon. A public
// form must reveal none of these.
func (s service) beginReset(ctx context.Context, email string) (token, address string, err error) {
	user, err := s.users.GetByEmail(ctx, strings.TrimSpace(email))
	if err != nil {
		return "", "", err
	}

	token = newToken(user.ID)
	err = s.change(ctx, user.ID, func(a account, private secrets) (client.Patch, error) {
		address = a.Email
		if private.blocked {
			return client.Patch{}, errBlocked
		}
		if s.find(private.reset, token) >= 0 { // our own write
			return client.Patch{}, nil
		}
		isRecent := func(g grant) bool {
			issued := g.expiry().Add(-resetLife)
			return time.Since(issued).Abs() < resetPause
		}
		if slices.ContainsFunc(private.reset, isRecent) {
			return client.Patch{}, errTooSoon
		}

		// The earlier tokens stay, or a stranger could cancel each by asking for another.
		reset := append(private.reset, s.newGrant(private, token, resetLife))
		return client.Patch{AttributeMap: map[string]any{"reset": reset}}, nil
	})
	if err != nil {
		return "", "", err
	}

	return token, address, nil
}

// finishReset sets the password, uses the token up and ends all sessions, in one write. A login that has verified the
// old password either comes before that write and is ended by it, or finds the new hash.
func (s service) finishReset(ctx context.Context, token, password string) error {
	if utf8.RuneCountInString(password) < minPassword {
		return errShortPassword
	}

	hash := "" // made only once, and only for a valid token
	var refusal error
	err := s.change(ctx, ownerOf(token), func(_ account, private secrets) (client.Patch, error) {
		refusal = nil
		switch {
		case hash != "" && private.password == hash: // our own write
			return client.Patch{}, nil
		case s.find(private.reset, token) < 0:
			return client.Patch{}, errToken
		case private.blocked: // the tokens end, or one could be tried until it works
			refusal = errToken
			return client.Patch{AttributeMap: map[string]any{"reset": nil}}, nil
		case hash == "":
			var err error
			hash, err = hashPassword(ctx, password)
			if err != nil {
				return client.Patch{}, err
			}
		}

		return client.Patch{AttributeMap: map[string]any{
			"password": hash, "reset": nil, "sessions": nil, "failures": failureCount(0)}}, nil
	})

	return cmp.Or(err, refusal)
}
