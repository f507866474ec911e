package rest

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"tandem/gateway/gatewaytest"
	"tandem/gateway/gatewaytest/fake"
	"tandem/router"
	"tandem/shard"
	"tandem/wire/api"
)

// awaitMismatch polls until all connections to a node are rejected for the given mismatch.
func (r *rig) awaitMismatch(node int, want shard.Misfit) api.NodeHealth {
	r.T.Helper()
	var s api.NodeHealth
	reached := fake.Eventually(func() bool {
		fit := true
		for _, link := range r.service.Router.Views.Load().Nodes[node].Links {
			s = gatewaytest.LinkState(link)
			fit = fit && !s.Up && s.Mismatch == want
		}
		return fit
	})
	if !reached {
		r.T.Fatalf("the connections to node %d are not refused for %q: %+v", node, want, s)
	}
	return s
}

// TestANodeOfAnotherClusterGetsNoRequest uses a node of another cluster that has identical settings and newer views.
// The health checks and metrics must report the node, and it must be used again once it rejoins the cluster.
func TestANodeOfAnotherClusterGetsNoRequest(t *testing.T) {
	t.Parallel()
	r := newRig(t, 240*time.Millisecond, 50*time.Millisecond)
	foreign := fake.WireViews(router.CurrentViews(r.service.Router.Views).Views)
	for s := range foreign {
		foreign[s].Epoch = 99
	}
	r.nodes[1].SendViews(nil)
	before := router.CurrentViews(r.service.Router.Views).Views
	// Change the cluster before the views. Otherwise a link that happened to reconnect in between would accept them.
	r.nodes[1].SetIncarnation([16]byte{9})
	r.nodes[1].Mutex.Lock()
	r.nodes[1].Views = foreign // the node sends these after each handshake
	r.nodes[1].Mutex.Unlock()
	state := r.awaitMismatch(1, shard.OtherIncarnation)
	if !strings.Contains(state.Reason, "incarnation") {
		t.Errorf("%+v", state)
	}
	r.nodes[1].SetHook(nil)
	for s := range 24 {
		id := r.idLedBy(s%3, "x")
		got := r.Do("GET", "/api/user/"+id, "")
		if got.Status != http.StatusNotFound && got.Status != http.StatusServiceUnavailable {
			t.Errorf("%s: %+v", id, got)
		}
	}
	if seen := r.nodes[1].Requests(); len(seen) > 0 {
		t.Errorf("a node of another cluster got %+v", seen[0])
	}
	if !slices.Equal(router.CurrentViews(r.service.Router.Views).Views, before) {
		t.Error("the views of another cluster were believed")
	}
	r.mustShow(`tandem_links_refused{node="db-1",reason="incarnation"} 2`)
	if err := mentions(r.Do("GET", "/healthz", ""), `"refused":"incarnation"`); err != nil {
		t.Error(err)
	}
	r.nodes[1].SendViews(nil)
	r.nodes[1].SetIncarnation([16]byte{1})
	r.await(1, true)
	r.mustShow(`tandem_links_refused{node="db-1",reason="incarnation"} 0`)
}

// Nodes that start without their data found a new cluster, which would say that no user exists.
func TestARunningGatewayKeepsItsCluster(t *testing.T) {
	t.Parallel()
	r := newRig(t, 240*time.Millisecond, 50*time.Millisecond)
	for node, n := range r.nodes {
		n.SetIncarnation([16]byte{2})
		r.awaitMismatch(node, shard.OtherIncarnation)
	}
	for _, path := range []string{"/api/user/ada", "/api/user/count", "/readyz"} {
		if got := r.Do("GET", path, ""); got.Status != http.StatusServiceUnavailable {
			t.Errorf("%s: %+v", path, got)
		}
	}

	restarted := r.another(r.service.Router.Config, r.service.Router.Members)
	for node := range r.nodes {
		restarted.await(node, true)
	}

	for node, n := range r.nodes {
		n.SetIncarnation([16]byte{1})
		r.await(node, true)
	}
}

// TestNoClusterIsGuessed has two nodes of different clusters respond while the third is down. Only --incarnation can
// decide.
func TestNoClusterIsGuessed(t *testing.T) {
	t.Parallel()
	r := newRig(t, 100*time.Millisecond, 50*time.Millisecond)
	r.nodes[0].Stop()
	r.nodes[1].SetIncarnation([16]byte{2})
	config := r.service.Router.Config
	undecided := r.another(config, r.service.Router.Members)
	// Wait for both nodes. If only one had responded, the gateway would choose that node's cluster.
	undecided.awaitMismatch(1, shard.OtherIncarnation)
	state := undecided.awaitMismatch(2, shard.OtherIncarnation)
	if !strings.Contains(state.Reason, uuid.UUID([16]byte{2}).String()) || !strings.Contains(state.Reason, "db-2") {
		t.Errorf("%+v", state)
	}
	if router.CurrentViews(undecided.service.Router.Views).Cluster != [16]byte{} {
		t.Error("a cluster was guessed")
	}
	config.Incarnation = uuid.UUID([16]byte{2}).String()
	pinned := r.another(config, r.service.Router.Members)
	pinned.await(1, true)
	pinned.awaitMismatch(2, shard.OtherIncarnation)
}

// TestBootstrappingClusterGetsNoRequest checks that the gateway stays connected to nodes without a cluster, and uses
// them as soon as they have one.
func TestBootstrappingClusterGetsNoRequest(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, 50*time.Millisecond)
	for _, n := range r.nodes {
		n.SetIncarnation([16]byte{})
	}
	unborn := r.another(r.service.Router.Config, r.service.Router.Members)
	service := unborn.service
	for node := range r.nodes {
		unborn.await(node, false)
	}
	state := make(chan api.NodeHealth, 1)
	service.Router.Views.Load().Nodes[0].Links[0].State <- state
	if s := <-state; s.Up || s.Mismatch != "" {
		t.Errorf("%+v", s)
	}
	for _, n := range r.nodes {
		n.SetIncarnation([16]byte{4})
	}
	for node := range r.nodes {
		unborn.await(node, true)
	}
	if router.CurrentViews(service.Router.Views).Cluster != [16]byte{4} {
		t.Error("another cluster was chosen")
	}
}
