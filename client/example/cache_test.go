package main

import (
	"context"
	"errors"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"tandem/client"
)

// scriptedCluster has a feed of the changes and errors that a test sends to it.
type scriptedCluster chan any

func (scriptedCluster) Get(_ context.Context, id string) (client.User, error) {
	return client.User{ID: id, Name: "uncached"}, nil
}

func (s scriptedCluster) Changes(context.Context, client.Feed) iter.Seq2[client.Change, error] {
	return func(yield func(client.Change, error) bool) {
		for next := range s {
			change, _ := next.(client.Change)
			if err, _ := next.(error); !yield(change, err) || err != nil {
				return
			}
		}
	}
}

func TestCacheServesOnlyWhatTheFeedConfirms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		feed, ended := make(scriptedCluster), make(chan error)
		users := newCache(feed)
		go users.serve(t.Context())
		go func() { ended <- users.follow(t.Context()) }()

		check := func(when, want string, events ...any) {
			t.Helper()
			for _, event := range events {
				feed <- event
			}
			synctest.Wait()
			if got, hit, err := users.get(t.Context(), "a"); got.Name != want || hit == (want == "uncached") || err != nil {
				t.Errorf("%s: got %q, hit = %t and error %v, want %q", when, got.Name, hit, err, want)
			}
		}
		change := func(kind client.ChangeKind, name string) client.Change {
			return client.Change{Kind: kind, User: client.User{ID: "a", Name: name}}
		}
		heartbeat, caughtUp := client.Change{Kind: client.Checkpoint}, client.Change{Kind: client.Checkpoint, CaughtUp: true}

		check("during the copy", "uncached", change(client.Copied, "first"), heartbeat)
		check("after the copy", "first", caughtUp)
		check("after an update", "second", change(client.Updated, "second"))
		time.Sleep(trustFor)
		check("during an outage", "uncached", heartbeat)
		check("after the outage", "second", caughtUp)
		check("after a delete", "uncached", change(client.Deleted, ""))
		check("after a create", "third", change(client.Created, "third"))
		check("during the copy after a gap", "uncached", client.ErrGap, change(client.Copied, "fourth"))
		check("after that copy", "fourth", caughtUp)
		check("after a gap that hid a delete", "uncached", client.ErrGap, caughtUp)

		feed <- client.ErrDenied
		if err := <-ended; !errors.Is(err, client.ErrDenied) {
			t.Errorf("got %v, want the feed's error", err)
		}
	})
}
