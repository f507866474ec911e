package client

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"tandem/client/httpapi"
	"tandem/internal/host"
	"tandem/router"
	"tandem/shard"
	"tandem/wire/certs"
)

const (
	defaultMaxInFlight = 512
	maxInFlightLimit   = 1 << 16 // the highest Options.MaxInFlight

	// The budget for retries at a slow or busy node, which keeps them from adding to an overload. It is small because
	// each of many clients has its own. Failover is exempt.
	retriesPerSecond = 2
	retryBurst       = 8
)

// routerConfig has longer timeouts than a gateway's, because a cluster may have hundreds of clients: if they all
// redialed whenever a node is slow, they would keep it slow. Failover is as fast, since any node's report of a new view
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

// checkDirectOptions rejects options that are invalid for the direct transport.
func checkDirectOptions(o Options) error {
	hasToken := o.Token != "" || o.TokenFile != "" || o.TokenSource != nil
	configuresHTTP := o.CAFile != "" || o.AttemptTimeout != 0 || o.Transport != nil
	if hasToken || configuresHTTP {
		return Error{Class: ErrNeedsGateway,
			Detail: "tokens, Options.CAFile, AttemptTimeout and Transport do not apply to a URL with " + directScheme}
	}
	if o.MaxInFlight < 0 || o.MaxInFlight > maxInFlightLimit {
		return invalid("Options.MaxInFlight: expected 1 to %d, found %d", maxInFlightLimit, o.MaxInFlight)
	}

	return nil
}

// connectDirect starts a router for the nodes in a URL, and waits until one of them has told it the views.
func connectDirect(ctx, life context.Context, nodes string, o Options) (transport, error) {
	if err := checkDirectOptions(o); err != nil {
		return nil, err
	}

	limited, cancel := context.WithTimeout(ctx, httpapi.RetryWindow)
	defer cancel()

	// Find the cluster's nodes. With TLS a client may not ask for them, so the URL must list them all.
	given, err := parseCluster(nodes)
	if err != nil {
		return nil, err
	}
	found := given
	if o.CertDir == "" {
		found, err = discover(limited, given)
	} else {
		err = checkNames(given)
	}
	if err != nil {
		return nil, setupError(ctx, err)
	}

	config := routerConfig
	config.Cluster = cmp.Or(found.name, defaultCluster)
	config.Build = "Go client " + runtime.Version()
	config.Listen = filepath.Base(os.Args[0]) // how the nodes name this client
	layout := shard.Layout{Nodes: len(found.members), Shards: cmp.Or(found.shards, defaultShards)}
	if err := shard.CheckLayout(layout); err != nil {
		return nil, invalid("with Options.CertDir, the URL must list all nodes, and the number of shards: %v", err)
	}

	identity := shard.Identity{Cluster: config.Cluster, Role: shard.RoleClient}
	source, err := certs.Start(certs.Settings{Certs: o.CertDir}, identity, o.Logger)
	if err != nil {
		return nil, invalid("Options.CertDir: %v", err)
	}

	// Start the router. rediscover may later start another in the same way.
	t := directTransport{certs: source, life: life,
		limits: newLimits(life, cmp.Or(o.MaxInFlight, defaultMaxInFlight), layout.Shards),
		router: new(atomic.Pointer[router.Router]), background: new(sync.WaitGroup)}
	gate := router.Gate{
		IsBusy:     func() bool { return len(t.limits.shared) >= router.BusyFrom },
		AllowRetry: rate.NewLimiter(retriesPerSecond, retryBurst).Allow,
	}
	start := func(members []host.Member) *router.Router {
		current := shard.Layout{Nodes: len(members), Shards: layout.Shards}
		return router.Start(config, members, current, source, gate, router.NoMetrics(), o.Logger)
	}
	t.router.Store(start(found.members))

	if err := awaitViews(limited, t.router.Load()); err != nil {
		t.close()
		return nil, setupError(ctx, err)
	}

	if o.CertDir == "" { // otherwise the URL lists all nodes, and the router keeps dialing those addresses
		// Ask the nodes of the URL, but accept only the cluster that was found now.
		seeds := cluster{name: found.name, shards: found.shards, members: given.members}
		t.background.Add(1)
		go rediscover(t, seeds, start)
	}

	return t, nil
}
