package system

import (
	"bytes"
	"context"
	"fmt"

	"tandem/bench/peers/loop"
)

// CallersOf returns a caller for each client. If the store merges attributes, an update sends only the changed ones.
func CallersOf(clients []Client, merges bool) []loop.Caller {
	callers := make([]loop.Caller, len(clients))
	for i, client := range clients {
		var value []byte
		callers[i] = func(ctx context.Context, operation string, u loop.User) error {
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

			got, err := client.Read(ctx, u.ID)
			if err == nil && !bytes.Equal(got, value) {
				return fmt.Errorf("got %s, want %s", got, value)
			}
			return err
		}
	}
	return callers
}
