package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/mail"
	"strings"
	"unicode/utf8"

	"tandem/client"
)

// profile is the part of the attributes that users may edit.
type profile struct {
	City  string `json:"city"`
	Theme string `json:"theme"`
}

// initialAttributes are the attributes of a new account.
type initialAttributes struct {
	profile
	Password string   `json:"password"`
	Failures [2]int64 `json:"failures"`
}

const (
	minPassword = 8 // characters

	// maxText limits the bytes of each text that a user chooses. Together they must stay below 14 KiB, because an
	// account that reaches 16 KiB has no room for a session or a reset.
	maxText = 256
)

var (
	errShortPassword = fmt.Errorf("a password needs at least %d characters", minPassword)
	errLongText      = fmt.Errorf("a text may have at most %d bytes", maxText)
	errEmail         = errors.New("that is not an email address")
	errStaleForm     = errors.New("the profile has changed since the form showed it")
)

// signUp creates an account, or fails with client.ErrNotUnique. It does not look for the email first: two concurrent
// sign-ups could both find it free, so only the cluster can decide.
func (s service) signUp(ctx context.Context, name, email, password string, p profile) error {
	email = strings.TrimSpace(email) // the cluster ignores an email's case, but not the spaces around it
	parsed, err := mail.ParseAddress(email)
	switch {
	case err != nil || parsed.Address != email: // "Ada <ada@example.org>" would be a second account for one mailbox
		return errEmail
	case utf8.RuneCountInString(password) < minPassword:
		return errShortPassword
	case max(len(name), len(email), len(p.City), len(p.Theme)) > maxText:
		return errLongText
	}

	hash, err := hashPassword(ctx, password)
	if err != nil {
		return err
	}
	attributes, err := json.Marshal(initialAttributes{p, hash, failureCount(0)})
	if err != nil {
		return err
	}
	_, err = s.users.Create(ctx, client.User{Name: name, Email: email, Attributes: attributes})
	if errors.Is(err, client.ErrExists) { // the id is random, so only our own attempt can have taken it
		return nil
	}

	return err
}

// updateProfile saves a form, unless the profile has changed since the form showed it. It compares the values, because
// any login, even someone else's failed one, changes the ETag.
func (s service) updateProfile(ctx context.Context, token string, shown, edited profile) error {
	if max(len(edited.City), len(edited.Theme)) > maxText {
		return errLongText
	}

	return s.change(ctx, ownerOf(token), func(a account, private secrets) (client.Patch, error) {
		switch {
		case !s.admits(private, token):
			return client.Patch{}, errToken
		case a.profile == edited: // perhaps our own write
			return client.Patch{}, nil
		case a.profile != shown:
			return client.Patch{}, errStaleForm
		}

		return client.Patch{AttributeMap: map[string]any{"city": edited.City, "theme": edited.Theme}}, nil
	})
}

// deleteAccount erases the owner of a session, which cannot be undone. A blocked account has no valid session, so it
// cannot free its email and sign up again. After a failure the session may be gone, so the error names the id to erase.
func (s service) deleteAccount(ctx context.Context, token string) error {
	id := ownerOf(token)
	err := s.change(ctx, id, func(_ account, private secrets) (client.Patch, error) {
		if !s.admits(private, token) {
			return client.Patch{}, errToken
		}
		return client.Patch{}, nil
	})
	if err != nil {
		return err
	}
	if err := s.users.Erase(ctx, id); err != nil {
		return fmt.Errorf("erase %s: %w", id, err)
	}

	return nil
}
