package system

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"tandem/bench/peers/loop"
)

// CheckUniqueEmails fails unless a cluster rejects a user with a taken email, and then accepts it with a free one.
func CheckUniqueEmails(ctx context.Context, send loop.Caller) error {
	u := loop.User{ID: "first", Name: "Ada", Email: "taken@example.org"}
	if err := send(ctx, loop.Create, u); err != nil {
		return err
	}

	u.ID = "second"
	if send(ctx, loop.Create, u) == nil {
		return errors.New("a duplicate email was accepted")
	}

	u.Email = "free@example.org"
	return send(ctx, loop.Create, u)
}

// incrementer is the Client of a System with Increments.
type incrementer interface{ Increment(key string) error }

// CallersOf returns a caller for each client. If the store merges attributes, an update sends only the changed ones.
func CallersOf(clients []Client, merges bool) []loop.Caller {
	callers := make([]loop.Caller, len(clients))
	for i, client := range clients {
		var value []byte
		callers[i] = func(ctx context.Context, operation string, u loop.User) error {
			if operation == loop.Increment {
				return client.(incrementer).Increment(u.ID)
			}
			if merges && operation == loop.Update {
				u.Attributes = u.Patch
			}
			value = loop.AppendJSON(value[:0], u)

			switch operation {
			case loop.Create:
				return client.Create(ctx, u.ID, value)
			case loop.Update:
				return client.Update(ctx, u.ID, value)
			}

			key := u.ID
			if operation == loop.Login {
				key = "?email=" + u.Email
			}
			got, err := client.Read(ctx, key)
			if operation == loop.Login {
				got = bytes.Trim(got, "[]") // Tandem returns a list of one user
			}
			if err == nil && !bytes.Equal(got, value) {
				return fmt.Errorf("got %s, want %s", got, value)
			}
			return err
		}
	}
	return callers
}
