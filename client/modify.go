package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"tandem/internal/host"
)

// After a conflict, Modify pauses for a random time below a limit that doubles between these values.
const (
	minConflictPause = 2 * time.Millisecond
	maxConflictPause = 250 * time.Millisecond
)

// Modify reads a user, and applies the patch that change returns for it, unless the user has changed meanwhile. In that
// case it starts over, until ctx ends. So change may run several times, but at most one of its patches is applied.
//
// Modify returns the resulting user. An empty patch writes nothing. An error from change is returned as it is.
func (c Client) Modify(ctx context.Context, id string, change func(User) (Patch, error)) (User, error) {
	for pause := minConflictPause; ; pause = min(2*pause, maxConflictPause) {
		user, err := c.transport.do(ctx, opGet(id))
		if err != nil {
			return User{}, publicError(ctx, c.life, err)
		}

		patch, err := change(user)
		if err != nil {
			return User{}, err
		}
		keepsAttributes := len(patch.Attributes) == 0 && len(patch.AttributeMap) == 0
		computesNothing := len(patch.Increment)+len(patch.Add)+len(patch.Remove) == 0
		keepsFields := patch.Name == nil && patch.Email == nil && patch.Group == nil
		if keepsFields && keepsAttributes && computesNothing {
			return user, nil
		}

		user, err = c.transport.do(ctx, OpUpdate(id, patch, IfMatch(user.ETag)))
		err = publicError(ctx, c.life, err)
		if !errors.Is(err, ErrPreconditionFailed) || errors.Is(err, ErrUncertain) {
			return user, err
		}

		host.Sleep(ctx, rand.N(pause)) // if ctx ends, the next read reports it
	}
}
