package main

import (
	"context"
	"strings"
	"time"
	"unicode/utf8"

	"tandem/client"
)

const resetLife = time.Hour

// beginReset returns a token, and the stored address. Mail it there, not to the address that was typed. An unknown
// email gives client.ErrNotFound, which a public form must not reveal.
func (s service) beginReset(ctx context.Context, email string) (token, address string, err error) {
	user, err := s.users.GetByEmail(ctx, strings.TrimSpace(email))
	if err != nil {
		return "", "", err
	}

	token = newToken(user.ID)
	err = s.change(ctx, user.ID, func(a account, private secrets) (client.Patch, error) {
		address = a.Email
		if s.find(private.reset, token) >= 0 { // our own write
			return client.Patch{}, nil
		}
		reset := []grant{s.newGrant(private, token, resetLife)}
		return client.Patch{AttributeMap: map[string]any{"reset": reset}}, nil
	})

	return token, address, err
}

// finishReset sets the password, uses the token up and ends all sessions, in one write. A login that has verified the
// old password either comes before that write and is ended by it, or finds the new hash.
func (s service) finishReset(ctx context.Context, token, password string) error {
	if utf8.RuneCountInString(password) < minPassword {
		return errShortPassword
	}

	hash := "" // made only once, and only for a valid token
	return s.change(ctx, ownerOf(token), func(_ account, private secrets) (client.Patch, error) {
		switch {
		case hash != "" && private.password == hash: // our own write
			return client.Patch{}, nil
		case s.find(private.reset, token) < 0:
			return client.Patch{}, errToken
		case hash == "":
			hash = hashPassword(password)
		}

		return client.Patch{AttributeMap: map[string]any{
			"password": hash, "reset": nil, "sessions": nil, "failures": failureCount(0)}}, nil
	})
}
