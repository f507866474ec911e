package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"tandem/client"
)

// The application only checks the cluster's setup. Making it is left to an operator, because that needs the admin role
// and binds every application.

const missingConstraint = `this cluster accepts duplicate emails. Make them unique, then run the example again:
  bin/tandem index create email --unique --gateway %s
or, with docker compose:
  docker compose exec gateway tandem index create email --unique`

const lookAlikeEmails = `this cluster's constraint on email has --ignore-case. Whoever signs up as ſam@ (U+017F) would
take sam@, and get the reset links that Sam asks for. Remove the option; the case of A to Z stays ignored:
  tandem index create email --unique --force --gateway %s`

// requireUniqueEmails fails unless the cluster has the constraint that signUp relies on.
func requireUniqueEmails(ctx context.Context, c *client.Client, gateway string) error {
	fields, err := c.UniqueFields(ctx)
	if errors.Is(err, client.ErrUnavailable) {
		return fmt.Errorf("%w\nStart a cluster with `make run`, or name yours with --gateway", err)
	}
	if err != nil {
		return err
	}
	if slices.Contains(fields, "email+ignore-case") {
		return fmt.Errorf(lookAlikeEmails, gateway)
	}
	if !slices.Contains(fields, "email") {
		return fmt.Errorf(missingConstraint, gateway)
	}

	return nil
}

// requirePrivateKeys fails unless the secrets are private. That includes login_blocked, or any writer could lift it.
func requirePrivateKeys(ctx context.Context, c *client.Client) error {
	private, err := c.PrivateKeys(ctx)
	if err != nil {
		return err
	}

	commands := ""
	for _, key := range []string{"password", "sessions", "reset", "failures", "login_blocked"} {
		if !slices.Contains(private, key) {
			commands += "\n  tandem private add " + key
		}
	}
	if commands != "" {
		return errors.New("this cluster would expose secrets. Run these commands against it first:" + commands)
	}

	return nil
}
