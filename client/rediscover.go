package client

import (
	"context"
	"slices"
	"time"

	"tandem/client/httpapi"
	"tandem/internal/host"
	"tandem/router"
	"tandem/wire/api"
)

const rediscoverEvery = time.Second

// rediscover asks the nodes of the URL again whenever the router reaches no node, and so cannot learn where they have
// moved. It then replaces the router, because the nodes may have new names too. It runs until the client is closed.
func rediscover(t directTransport, given cluster, start func([]host.Member) *router.Router) {
	defer t.background.Done()

	// found is what the previous turn has discovered. It is used only a turn later, so that after a mere outage the
	// router has time to reconnect.
	var found cluster

	for host.Sleep(t.life, rediscoverEvery) {
		current := t.router.Load()
		states := router.NodeStates(current, current.Views.Load())
		ctx, cancel := context.WithTimeout(t.life, httpapi.RetryWindow) // as for Connect

		switch {
		case slices.ContainsFunc(states, func(node api.NodeHealth) bool { return node.Up }):
			found = cluster{}
		case found.members == nil:
			found, _ = discover(ctx, given) // the router logs the outage
		default:
			fresh := start(found.members)
			if awaitViews(ctx, fresh) == nil {
				router.Stop(t.router.Swap(fresh))
			} else {
				router.Stop(fresh)
			}
			found = cluster{}
		}
		cancel()
	}
}
