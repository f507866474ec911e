package router

import (
	"testing"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
)

const smallUser = `{"name":"a","email":"a","group":1}`

// ledByBoth returns the view of shard s when the two nodes of a pair lead its shards alternately, as they may after a
// failure.
func ledByBoth(l shard.Layout, s int, v shard.View) shard.View {
	if s/l.Nodes%2 == 1 {
		v.Leader, v.Backup = v.Backup, v.Leader
	}
	return v
}

// ample is a timeout that no test reaches.
const ample = 20 * time.Second

// awaitLinks polls until all connections to a node are up, or all are down.
func awaitLinks(t testing.TB, nodes *Router, node int, up bool) {
	t.Helper()
	reached := fake.Eventually(func() bool {
		links := nodes.Views.Load().Nodes[node].Links
		all := links != nil || !up
		for _, link := range links {
			state := make(chan api.NodeHealth, 1)
			link.State <- state
			s := <-state
			all = all && s.Up == up
		}
		return all
	})
	if !reached {
		t.Fatalf("the links to node %d did not reach up=%v", node, up)
	}
}

// writeIDs returns the request ids of the writes that a node has received.
func writeIDs(n *fake.Node) (all []shard.RequestID) {
	for _, m := range n.Requests() {
		if m.Kind == wire.Write {
			all = append(all, m.Request)
		}
	}
	return all
}

// gateWith returns a gate that allows every retry, and has the given number of requests in flight.
func gateWith(inFlight int) Gate {
	return Gate{IsBusy: func() bool { return inFlight >= BusyFrom }, AllowRetry: func() bool { return true }}
}
