package client

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"iter"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"tandem/client/httpapi"
	"tandem/gateway/api"
	"tandem/gateway/router"
	"tandem/internal/host"
	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/wire"
	"tandem/wire/certs"
)

const (
	defaultMaxInFlight = 512
	maxMaxInFlight     = 1 << 16

	// maxQueueWait is how long a request may wait for the client's limits. Its deadline begins afterwards, because under
	// overload every request would otherwise start too late to finish.
	maxQueueWait = httpapi.RetryWindow

	// The budget for retries at a slow or busy node, which keeps them from adding to an overload. It is small because
	// each of many clients has its own. Failover is exempt.
	retriesPerSecond = 2
	retryBurst       = 8
)

// routerConfig is more patient than a gateway's, because a cluster may have hundreds of clients: if they all redialed
// whenever a node is slow, they would keep it slow. Failover is as fast, since any node's report of a new view
// redirects the waiting requests. The deadline is long enough to leave failover to the router.
var routerConfig = router.Config{
	Role:        shard.RoleClient,
	Paced:       true,
	Links:       2,
	DialTimeout: 500 * time.Millisecond,
	Silence:     500 * time.Millisecond,
	Try:         100 * time.Millisecond,
	MaxTry:      2 * time.Second,
	Deadline:    httpapi.RetryWindow,
	Patience:    httpapi.RetryWindow - router.Budget,
	SlowRequest: time.Hour,
}

// directTransport sends requests to the nodes, through a router of its own.
type directTransport struct {
	router     *atomic.Pointer[router.Router] // only rediscover replaces it
	background *sync.WaitGroup
	certs      certs.Source
	life       context.Context
	private    bool // see Client.WithPrivate
	limits     *limits
}

// connectDirect starts a router for the nodes in a URL, and waits until one of them has told it the views.
func connectDirect(ctx, life context.Context, nodes string, o Options) (transport, error) {
	hasToken := o.Token != "" || o.TokenFile != "" || o.TokenSource != nil
	if hasToken || o.CAFile != "" || o.AttemptTimeout != 0 || o.Transport != nil {
		return nil, Error{Class: ErrNeedsGateway,
			Detail: "tokens, Options.CAFile, AttemptTimeout and Transport do not apply to a URL with " + directScheme}
	}
	if o.MaxInFlight < 0 || o.MaxInFlight > maxMaxInFlight {
		return nil, invalid("Options.MaxInFlight: expected 1 to %d, found %d", maxMaxInFlight, o.MaxInFlight)
	}

	limited, cancel := context.WithTimeout(ctx, httpapi.RetryWindow)
	defer cancel()

	cluster, err := parseCluster(nodes)
	if err != nil {
		return nil, err
	}
	seeds := cluster.members
	if o.CertDir == "" {
		cluster, err = discover(limited, cluster)
	} else {
		err = checkNames(cluster)
	}
	if err != nil {
		return nil, setupError(ctx, err)
	}

	config := routerConfig
	config.Cluster, config.Build = cmp.Or(cluster.name, defaultCluster), "Go client "+runtime.Version()
	config.Listen = filepath.Base(os.Args[0]) // how the nodes name this client
	layout := shard.Layout{Nodes: len(cluster.members), Shards: cmp.Or(cluster.shards, defaultShards)}
	if err := shard.CheckLayout(layout); err != nil {
		return nil, invalid("with Options.CertDir, the URL must list all nodes, and the number of shards: %v", err)
	}

	identity := shard.Identity{Cluster: config.Cluster, Role: shard.RoleClient}
	source, err := certs.Start(certs.Settings{Certs: o.CertDir}, identity, o.Logger)
	if err != nil {
		return nil, invalid("Options.CertDir: %v", err)
	}

	t := directTransport{certs: source, life: life,
		limits: newLimits(life, cmp.Or(o.MaxInFlight, defaultMaxInFlight), layout.Shards),
		router: new(atomic.Pointer[router.Router]), background: new(sync.WaitGroup)}
	gate := router.Gate{
		IsBusy:     func() bool { return len(t.limits.shared) >= router.BusyFrom },
		AllowRetry: rate.NewLimiter(retriesPerSecond, retryBurst).Allow,
	}
	start := func(members []host.Member) *router.Router {
		layout.Nodes = len(members)
		return router.Start(config, members, layout, source, gate, router.NoMetrics(), o.Logger)
	}
	t.router.Store(start(cluster.members))

	if err := awaitViews(limited, t.router.Load()); err != nil {
		t.close()
		return nil, setupError(ctx, err)
	}

	if o.CertDir == "" { // otherwise the URL lists all nodes, and the router keeps dialing those addresses
		cluster.members = seeds
		t.background.Add(1)
		go rediscover(t, cluster, start)
	}

	return t, nil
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

// hiddenBy returns the attributes to leave out of the users that a router has already read (rule R86).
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
	if shard.RecordText((*shard.Record)(&op.record)) > largeBytes {
		c.budget, c.cost = l.large[s], min(costOf(op), largeBudget)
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

	if err = errorOf(ctx, &op, outcome); err == nil && op.kind != wire.Delete {
		user = userFromRecord(&outcome.Message.Record, api.Include{TagSuffix: outcome.TagSuffix, Hidden: hiddenBy(&t, r)})
		user.ID = op.record.ID
	}
	giveBack(held, w)

	return user, err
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
		setOperation(&w.Operations[i], r.Layout, &Op{record: wire.Record{ID: id}}, t.private)
	}
	router.Do(r, w, host.Clock())

	for i, id := range ids {
		outcome := &w.Operations[i].Outcome
		if err := errorOf(ctx, &Op{record: wire.Record{ID: id}}, outcome); errors.Is(err, ErrNotFound) {
			continue
		} else if err != nil {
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
	if len(ops) == 1 {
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
	}
	router.Do(t.router.Load(), w, host.Clock())

	for i := range ops {
		outcome := &w.Operations[i].Outcome
		results[i].Err = errorOf(ctx, &ops[i], outcome)
		if results[i].Err == nil && ops[i].kind != wire.Delete {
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

// setOperation fills in the router's operation for a get or a write.
func setOperation(to *router.Operation, layout shard.Layout, op *Op, private bool) {
	s, _ := shard.ShardOf(layout, op.record.ID)
	to.Message = wire.Message{Kind: wire.Write, Shard: uint64(s), Op: op.kind, Fields: op.fields, Record: op.record}
	to.Conditions = api.Preconditions{IfMatch: op.tags}
	if op.kind == 0 {
		to.Message.Kind = wire.Get
	}
	if private {
		to.Message.Fields |= wire.ErasesPrivate
	}

	// This generator is seeded by the operating system, and needs neither a lock nor a system call.
	binary.LittleEndian.PutUint64(to.Message.Request[:8], rand.Uint64())
	binary.LittleEndian.PutUint64(to.Message.Request[8:], rand.Uint64())
}

// errorOf returns the error of a get or a write, or nil if it succeeded.
func errorOf(ctx context.Context, op *Op, outcome *router.Outcome) error {
	if outcome.Err != nil {
		e := Error{Class: cmp.Or(ctx.Err(), ErrUnavailable), Detail: outcome.Err.Error(),
			Uncertain: outcome.UncertainAttempts > 0}
		if errors.Is(outcome.Err, router.ErrUnsupported) && !e.Uncertain {
			e.Class = ErrInvalid
		}
		return e
	}

	id := op.record.ID
	switch outcome.Message.Result {
	case wire.Found, wire.Created, wire.Updated, wire.Deleted:
		return nil
	case wire.Missing:
		return Error{Class: ErrNotFound, Detail: "user " + id + " not found"}
	case wire.Exists:
		return Error{Class: ErrExists, Detail: "user " + id + " already exists"}
	case wire.Taken:
		detail, faults := api.NotUnique(router.ReplyOf(outcome))
		return Error{Class: ErrNotUnique, Field: faults[0].Field, Detail: detail}
	case wire.NotString:
		return invalidFields(api.NotAllowed(router.ReplyOf(outcome)))
	case wire.Mismatch:
		return Error{Class: ErrPreconditionFailed, Detail: "user " + id + " has changed, or does not exist"}
	case wire.Oversized:
		if outcome.Message.Record.Attributes == "" && op.record.Attributes == "" {
			return invalidFields(api.FieldError{Field: "name", Detail: api.TooLongDetail})
		}
		return invalidFields(api.FieldError{Field: "attributes", Detail: attributes.TooLarge})
	}

	return invalid("a node rejected the write with result %d", outcome.Message.Result)
}

func userFromRecord(r *wire.Record, include api.Include) User {
	var buffer [api.MaxTagBytes]byte
	tag := api.EntityTag{Position: shard.Position{Epoch: r.Epoch, LSN: r.LSN}, Suffix: include.TagSuffix}

	user := User{ID: r.ID, Name: r.Name, Email: r.Email, Group: r.Group, ETag: string(api.AppendTag(buffer[:0], tag)),
		Created: api.TimeOf(r.Created), Updated: api.TimeOf(r.Updated)}
	kept := attributes.AppendSelected(make([]byte, 0, len(r.Attributes)), "", r.Attributes, include.Paths, include.Hidden)
	if len(kept) > 0 {
		user.Attributes = kept
	}
	if include.Omit&api.HasID != 0 {
		user.ID = ""
	}
	if include.Omit&wire.HasName != 0 {
		user.Name = ""
	}
	if include.Omit&wire.HasEmail != 0 {
		user.Email = ""
	}
	if include.Omit&wire.HasGroup != 0 {
		user.Group = 0
	}

	return user
}
