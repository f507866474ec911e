package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"tandem/client"
)

// trustFor is how long the cache is used after it last caught up. A working feed confirms that twice a second.
const trustFor = 2 * time.Second

// cluster is the part of client.Client that the cache needs.
type cluster interface {
	Get(ctx context.Context, id string) (client.User, error)
	Changes(ctx context.Context, feed client.Feed) iter.Seq2[client.Change, error]
}

// cache keeps all users in memory. Run follow and serve in a goroutine each; any goroutine may then call get.
type cache struct {
	cluster cluster
	changes chan client.Change
	reads   chan read
}

// read asks serve for a user. After a miss, the reply is the zero value.
type read struct {
	id    string
	reply chan client.User
}

// startOver is the cache's own kind of change, with which follow tells serve to forget everything.
const startOver client.ChangeKind = "start over"

func newCache(c cluster) cache {
	return cache{cluster: c, changes: make(chan client.Change), reads: make(chan read)}
}

// get returns a user from memory, where it can lack the latest writes, or else from the cluster. It does not store what
// the cluster returns, which could overwrite a later change from the feed.
func (c cache) get(ctx context.Context, id string) (user client.User, hit bool, err error) {
	reply := make(chan client.User)
	select {
	case c.reads <- read{id, reply}:
		user = <-reply
	case <-ctx.Done():
		return client.User{}, false, ctx.Err()
	}
	if user.ID != "" {
		return user, true, nil
	}

	user, err = c.cluster.Get(ctx, id)

	return user, false, err
}

// follow passes the feed to serve until ctx ends: a copy of all users, then every write. The client reconnects by
// itself. Only a gap needs a new feed, as the writes that were missed may include deletes.
func (c cache) follow(ctx context.Context) error {
	for {
		for change, err := range c.cluster.Changes(ctx, client.Feed{Follow: true}) {
			switch {
			case ctx.Err() != nil:
				return nil
			case errors.Is(err, client.ErrGap):
				change.Kind = startOver
			case err != nil:
				return fmt.Errorf("follow the feed: %w", err)
			}

			select {
			case c.changes <- change:
			case <-ctx.Done():
				return nil
			}
		}
	}
}

// serve applies changes and responds to reads until ctx ends. It alone touches the users, so they need no lock.
func (c cache) serve(ctx context.Context) {
	users := map[string]client.User{}
	var trustedUntil time.Time

	for {
		select {
		case change := <-c.changes:
			switch change.Kind {
			case client.Copied, client.Created, client.Updated:
				users[change.User.ID] = change.User
			case client.Deleted:
				delete(users, change.User.ID)
			case client.Checkpoint:
				if change.CaughtUp {
					trustedUntil = time.Now().Add(trustFor)
				}
			case startOver:
				clear(users)
				trustedUntil = time.Time{}
			}
		case r := <-c.reads:
			if time.Now().Before(trustedUntil) {
				r.reply <- users[r.id]
			} else {
				r.reply <- client.User{}
			}
		case <-ctx.Done():
			return
		}
	}
}
