package gatewaytest

import (
	"slices"
	"testing"

	"tandem/gateway/gatewaytest/fake"
	"tandem/router"
	"tandem/wire/api"
)

// AwaitLinks polls until all connections to a node are up or, if up is false, until all are down.
func AwaitLinks(t testing.TB, r *router.Router, node int, up bool) {
	t.Helper()
	if !fake.Eventually(func() bool { return allLinksAre(r.Views.Load().Nodes[node].Links, up) }) {
		t.Fatalf("the connections to node %d did not reach up = %v within %v", node, up, fake.MaxWait)
	}
}

func allLinksAre(links []*router.Link, up bool) bool {
	differs := func(link *router.Link) bool { return LinkState(link).Up != up }
	return !slices.ContainsFunc(links, differs) && (links != nil || !up)
}

// LinkState returns the state of one connection to a node.
func LinkState(link *router.Link) api.NodeHealth {
	response := make(chan api.NodeHealth, 1)
	link.State <- response
	return <-response
}
