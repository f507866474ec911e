package router

import (
	"testing"
	"time"

	"tandem/gateway/api"
	"tandem/gateway/fake"
	"tandem/shard"
	"tandem/wire"
)

const smallUser = `{"name":"a","email":"a","group":1}`

// ledByBoth returns the view of shard s if both nodes of a pair lead alternate shards of it, as they may after a loss.
func ledByBoth(l shard.Layout, s int, v shard.View) shard.View {
	if s/l.Nodes%2 == 1 {
		v.Leader, v.Backup = v.Backup, v.Leader
	}
	return v
}

// ample is long enough that nothing in these tests is ever about time.
const ample = 20 * time.Second

// parkLinks blocks the links of a gateway for good, by a question whose answer nobody takes. They end only with the
// process: those of all earlier tests would go on dialling, and take most of the processor from later ones.
func parkLinks(w *Router) {
	for _, links := range w.Links {
		for _, link := range links {
			go func() { link.State <- make(chan api.NodeHealth) }()
		}
	}
}

// awaitLinks polls until all connections to a node are up, or all are down.
func awaitLinks(t testing.TB, nodes *Router, node int, up bool) {
	t.Helper()
	for end := time.Now().Add(fake.Patience); ; time.Sleep(2 * time.Millisecond) {
		fit := true
		for _, link := range nodes.Links[node] {
			state := make(chan api.NodeHealth, 1)
			link.State <- state
			s := <-state
			fit = fit && s.Up == up
		}
		if fit {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("the connections to node %d do not become up=%v", node, up)
		}
	}
}

// requestsOf returns the request ids of the writes that a node was sent.
func requestsOf(n *fake.Node) (all []wire.RequestID) {
	for _, m := range n.Requests() {
		if m.Kind == wire.Write {
			all = append(all, m.Request)
		}
	}
	return all
}
