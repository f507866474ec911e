package client

import (
	"context"
	"errors"
	"iter"
	"sync"
	"sync/atomic"

	"tandem/client/httpapi"
	"tandem/internal/host"
	"tandem/router"
	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/certs"
)

// maxQueueWait is how long a request may wait for the client's limits. Its deadline begins afterwards, because under
// overload every request would otherwise start too late to finish.
const maxQueueWait = httpapi.RetryWindow

// directTransport sends requests to the nodes, through a router of its own.
type directTransport struct {
	router     *atomic.Pointer[router.Router] // only rediscover replaces it
	background *sync.WaitGroup                // waits for rediscover
	certs      certs.Source
	life       context.Context // ends when the client is closed
	private    bool            // users include their private attributes
	limits     *limits
}

func (t directTransport) close() {
	drain(t.limits)
	t.background.Wait()
	router.Stop(t.router.Load())
	certs.Stop(t.certs)
}

func (t directTransport) withPrivate() transport {
	whole := t
	whole.private = true

	return whole
}

// hiddenBy returns the attributes to leave out of users. Call it after the router has read those users: only then is
// its list of private attributes as recent as they are (rule R86).
func hiddenBy(t *directTransport, r *router.Router) []string {
	if t.private {
		return nil
	}

	return r.Views.Load().Private.Keys
}

// claimOf returns the claim of a single get or write.
func claimOf(l *limits, layout shard.Layout, op *Op) claim {
	s, _ := shard.ShardOf(layout, op.record.ID)
	c := slotClaim(l, s)
	if shard.RecordText(&op.record) > largeBytes {
		c.budget = l.large[s]
		c.cost = min(costOf(op), largeBudget)
	}

	return c
}

func (t directTransport) do(ctx context.Context, op Op) (user User, err error) {
	if op.err != nil {
		return User{}, op.err
	}

	held, w, err := take(ctx, t.life, claimOf(t.limits, t.router.Load().Layout, &op), maxQueueWait)
	if err != nil {
		return User{}, err
	}

	w = router.NextWave(w, 1)
	w.Cancel = ctx.Done()
	r := t.router.Load()
	setOperation(&w.Operations[0], r.Layout, &op, t.private)
	outcome := &router.Do(r, w, host.Clock())[0].Outcome
	router.ExplainMismatch(r, &w.Operations[0])

	if err = errorOf(ctx, &op, outcome); err == nil && op.kind != shard.Delete {
		user = userFromRecord(&outcome.Message.Record, api.Include{TagSuffix: outcome.TagSuffix, Hidden: hiddenBy(&t, r)})
		user.ID = op.record.ID
	}
	giveBack(held, w)

	return user, err
}

// erase fails, because the nodes accept an erasure only from a gateway.
func (directTransport) erase(context.Context, string) error {
	return Error{Class: ErrNeedsGateway, Detail: "an erasure needs a URL with http:// or https://"}
}

func (t directTransport) getAll(ctx context.Context, ids []string) (users []User, err error) {
	held, w, err := take(ctx, t.life, bulkClaim(t.limits, t.limits.gets, len(ids)), maxQueueWait)
	if err != nil {
		return nil, err
	}

	w = router.NextWave(w, len(ids))
	defer giveBack(held, w)
	w.Cancel = ctx.Done()
	r := t.router.Load()
	for i, id := range ids {
		setOperation(&w.Operations[i], r.Layout, &Op{record: shard.Record{ID: id}}, t.private)
	}
	router.Do(r, w, host.Clock())

	for i, id := range ids {
		outcome := &w.Operations[i].Outcome
		err := errorOf(ctx, &Op{record: shard.Record{ID: id}}, outcome)
		if errors.Is(err, ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}

		user := userFromRecord(&outcome.Message.Record, api.Include{TagSuffix: outcome.TagSuffix, Hidden: hiddenBy(&t, r)})
		user.ID = id
		users = append(users, user)
	}

	return users, nil
}

func (t directTransport) writeAll(ctx context.Context, ops []Op, results []Result) {
	cost := 0
	for i := range ops {
		cost += costOf(&ops[i])
	}
	needed := bulkClaim(t.limits, t.limits.batches, cost)
	if len(ops) == 1 { // as from Replace, which must not wait behind batches
		needed = claimOf(t.limits, t.router.Load().Layout, &ops[0])
	}

	held, w, err := take(ctx, t.life, needed, maxQueueWait)
	if err != nil {
		failAll(results, err)
		return
	}

	w = router.NextWave(w, len(ops))
	w.Cancel = ctx.Done()
	for i := range ops {
		setOperation(&w.Operations[i], t.router.Load().Layout, &ops[i], t.private)
		w.Operations[i].Message.Fields |= shard.Brief // the response need not carry the user back
	}
	router.Do(t.router.Load(), w, host.Clock())

	for i := range ops {
		router.ExplainMismatch(t.router.Load(), &w.Operations[i])
		outcome := &w.Operations[i].Outcome
		results[i].Err = errorOf(ctx, &ops[i], outcome)
		if results[i].Err == nil && ops[i].kind != shard.Delete {
			results[i].ETag = userFromRecord(&outcome.Message.Record, api.Include{TagSuffix: outcome.TagSuffix}).ETag
		}
	}
	giveBack(held, w)
}

func (directTransport) feed(context.Context, httpapi.FeedQuery) iter.Seq2[httpapi.Batch, error] {
	return func(yield func(httpapi.Batch, error) bool) {
		yield(httpapi.Batch{}, Error{Class: ErrNeedsGateway, Detail: "the change feed needs a URL with http:// or https://"})
	}
}
