package client

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"tandem/wire/api"
)

// User is a user's record. Name, Email and Attributes together may have 16 KiB.
type User struct {
	ID         string          `json:"id"` // 1 to 128 letters, digits and . _ ~ -
	Name       string          `json:"name"`
	Email      string          `json:"email"`
	Group      int64           `json:"group"`
	Attributes json.RawMessage `json:"attributes,omitzero"` // a JSON object with the application's own data, or nil

	// The cluster sets the following fields. A time is zero if it is unknown.

	ETag    string    `json:"etag,omitzero"` // identifies this version of the user; see IfMatch
	Created time.Time `json:"created,omitzero"`
	Updated time.Time `json:"updated,omitzero"`
}

// Get returns a user, or [ErrNotFound]. It sees every write that finished before it began.
func (c Client) Get(ctx context.Context, id string) (User, error) {
	user, err := c.transport.do(ctx, opGet(id))

	return user, publicError(ctx, c.life, err)
}

// GetMany returns the users with any number of ids, in their order and each once. It leaves out those that do not
// exist. Each user is read as by [Client.Get], so the result is not a snapshot.
func (c Client) GetMany(ctx context.Context, ids []string) ([]User, error) {
	var distinct []string
	seen := map[string]bool{}
	for _, id := range ids {
		if err := opGet(id).err; err != nil {
			return nil, err
		}
		if !seen[id] {
			seen[id] = true
			distinct = append(distinct, id)
		}
	}

	var users []User
	for part := range slices.Chunk(distinct, api.MaxIDs) {
		found, err := c.transport.getAll(ctx, part)
		if err != nil {
			return nil, publicError(ctx, c.life, err)
		}
		users = append(users, found...)
	}

	return users, nil
}

// Create stores a new user and returns it, or fails with [ErrExists] or [ErrNotUnique]. An empty id is replaced by a
// random UUID. With [ErrUncertain], it returns a user that has only the id, so that the caller can look for it.
func (c Client) Create(ctx context.Context, user User) (User, error) {
	op := OpCreate(user)
	created, err := c.transport.do(ctx, op)
	if err = publicError(ctx, c.life, err); errors.Is(err, ErrUncertain) {
		created.ID = op.record.ID
	}

	return created, err
}

// Update changes some fields of a user and returns the whole user, or fails with [ErrNotFound] or [ErrNotUnique].
func (c Client) Update(ctx context.Context, id string, patch Patch, condition ...Precondition) (User, error) {
	updated, err := c.transport.do(ctx, OpUpdate(id, patch, condition...))

	return updated, publicError(ctx, c.life, err)
}

// Replace stores a whole user, whether it exists or not, and returns its new ETag. If user.Created is set, it becomes
// the creation time.
func (c Client) Replace(ctx context.Context, user User, condition ...Precondition) (etag string, err error) {
	op := OpReplace(user, condition...)
	if op.err != nil {
		return "", op.err
	}

	var results [1]Result
	c.transport.writeAll(ctx, []Op{op}, results[:])

	return results[0].ETag, publicError(ctx, c.life, results[0].Err)
}

// Delete deletes a user, or fails with [ErrNotFound].
func (c Client) Delete(ctx context.Context, id string, condition ...Precondition) error {
	_, err := c.transport.do(ctx, OpDelete(id, condition...))

	return publicError(ctx, c.life, err)
}

// Erase deletes a user for good, so that no restore or undo brings it back. It also succeeds if there is no such user,
// because a backup may still have one. The token needs the permission erase. The direct transport fails with
// [ErrNeedsGateway].
//
// Even without [ErrUncertain], a failure can leave the user deleted but not erased, so repeat the call until it
// succeeds. [ErrExists] means that the id was created again between the two steps.
func (c Client) Erase(ctx context.Context, id string) error {
	if err := opGet(id).err; err != nil {
		return err
	}

	return publicError(ctx, c.life, c.transport.erase(ctx, id))
}
