package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"tandem/client"
)

// profile is what the application keeps in a user's attributes.
type profile struct {
	City  string `json:"city,omitempty"`
	Theme string `json:"theme,omitempty"`
}

// account is all of a new user's attributes.
type account struct {
	profile
	Password string `json:"password"` // a hash
}

var errPublicHashes = errors.New("this cluster shows password hashes to every reader; run `tandem private add password`")

const missingConstraint = `this cluster accepts duplicate emails. Make them unique, then run the example again:
  bin/tandem index create email --unique --gateway %s
or, with docker compose:
  docker compose exec gateway tandem index create email --unique`

// requireUniqueEmails fails unless the cluster has the constraint that signUp relies on. Creating it is left to an
// operator, because it needs the admin role and binds every application.
func requireUniqueEmails(ctx context.Context, c *client.Client, gateway string) error {
	fields, err := c.UniqueFields(ctx)
	if errors.Is(err, client.ErrUnavailable) {
		return fmt.Errorf("%w\nStart a cluster with `make run`, or name yours with --gateway", err)
	}
	if err != nil {
		return err
	}
	if !slices.Contains(fields, "email") && !slices.Contains(fields, "email+ignore-case") {
		return fmt.Errorf(missingConstraint, gateway)
	}

	return nil
}

// signUp creates an account, or fails with client.ErrNotUnique. It does not look for the email first: two concurrent
// sign-ups could both find it free, so only the cluster can decide.
func signUp(ctx context.Context, c *client.Client, name, email, password string, p profile) error {
	attributes, err := json.Marshal(account{p, hashPassword(password)})
	if err != nil {
		return err
	}

	// The cluster ignores an email's case, but not the spaces around it.
	user, err := c.Create(ctx, client.User{Name: name, Email: strings.TrimSpace(email), Attributes: attributes})

	var shown account
	if err == nil && json.Unmarshal(user.Attributes, &shown) == nil && shown.Password != "" {
		return errors.Join(errPublicHashes, c.Delete(ctx, user.ID))
	}

	return err
}

// lookUp returns the account with an email, or client.ErrNotFound. It asks the cluster, because a login must see a
// sign-up or a deletion that has only just happened.
func lookUp(ctx context.Context, c *client.Client, email string) (client.User, profile, error) {
	var p profile
	user, err := c.GetByEmail(ctx, strings.TrimSpace(email))
	if err == nil && len(user.Attributes) > 0 {
		err = json.Unmarshal(user.Attributes, &p)
	}

	return user, p, err
}

// updateProfile sets the keys that changes has, and nothing if it is nil. The cluster merges them into the attributes,
// so a concurrent change of another key is not lost. A caller must not be able to name a key such as password.
func updateProfile(ctx context.Context, c *client.Client, id string, changes map[string]any) (client.User, error) {
	for key := range changes {
		if key != "city" && key != "theme" {
			return client.User{}, fmt.Errorf("%q is not a part of the profile", key)
		}
	}

	return c.Update(ctx, id, client.Patch{AttributeMap: changes})
}
