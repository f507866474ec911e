package client

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/shard"
	"tandem/wire"
)

// connectUnready returns a direct client of nodes that cannot find users by email until finish is called.
func connectUnready(t *testing.T, unique bool) (c *Client, finish func()) {
	store, nodes, members := fake.StartCluster(t)
	c = connectToFakes(t, store, func() any { return members })

	if unique {
		revision := store.SetConstraints(nodes, shard.Constraint{Field: shard.EmailField, State: shard.Checking})
		r := c.transport.(directTransport).router.Load()
		if !fake.Eventually(func() bool { return r.Views.Load().Constraints.Revision == revision }) {
			t.Fatal("the client did not learn the constraint")
		}
		return c, func() { store.SetConstraints(nodes, shard.Constraint{Field: shard.EmailField, State: shard.Verified}) }
	}

	store.AddIndexes(shard.IndexFor(&shard.Filter{Fields: shard.HasEmail}))
	build, finish := context.WithCancel(t.Context())
	for _, node := range nodes {
		node.SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
			if m.Kind == wire.CountBy && build.Err() == nil {
				return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Backfilling, Text: "still being built"}
			}
			return fake.Respond, nil
		})
	}
	return c, finish
}

func TestDirectLookupWaitsForItsIndexOrConstraint(t *testing.T) {
	t.Parallel()
	for cause, unique := range map[string]bool{"once it is verified": true, "still being built": false} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			c, finish := connectUnready(t, unique)

			_, err := c.GetByEmail(t.Context(), "a@x")
			if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), cause) {
				t.Errorf("if it never gets ready: got %v", err)
			}

			brief, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			if _, err := c.GetByEmail(brief, "a@x"); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("if the context ends first: got %v", err)
			}

			time.AfterFunc(100*time.Millisecond, finish)
			if _, err := c.GetByEmail(t.Context(), "a@x"); !errors.Is(err, ErrNotFound) {
				t.Errorf("if it gets ready in time: got %v", err)
			}
		})
	}
}

func TestDirectQueryHasItsSourceAndMayRefuseAScan(t *testing.T) {
	t.Parallel()
	store, _, members := fake.StartCluster(t)
	c := connectToFakes(t, store, func() any { return members })

	for filter, want := range map[string]Source{
		"":       {Kind: "shards"},
		"id=a":   {Kind: "unique"},
		"name=a": {"scan", "missing_index", "an index on name would serve it"},
	} {
		if page, err := c.Page(t.Context(), Query{Filter: filter}); err != nil || page.Source != want {
			t.Errorf("a page of %q: got %+v and %v, want %+v", filter, page.Source, err, want)
		}
		if _, got, err := c.CountWithSource(t.Context(), Query{Filter: filter}); err != nil || got != want {
			t.Errorf("a count of %q: got %+v and %v, want %+v", filter, got, err, want)
		}
	}

	_, err := c.Count(t.Context(), Query{Filter: "name=a", NoScan: true})
	if !errors.Is(err, ErrScanRefused) || !strings.Contains(err.Error(), "(missing_index): an index on name") {
		t.Errorf("with NoScan: got %v", err)
	}
}
