package admin

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/proc"
	"tandem/router"
	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/peer"
	"tandem/wire/textapi"
)

// awaitGauge polls until a gauge satisfies a condition. For a gauge with a label, name includes the label's value.
func awaitGauge(t *testing.T, registry *prometheus.Registry, name string, holds func(float64) bool) {
	t.Helper()

	reached := fake.Eventually(func() bool {
		families, _ := registry.Gather()
		for _, family := range families {
			for _, m := range family.Metric {
				found := family.GetName()
				for _, label := range m.Label {
					found += " " + label.GetValue()
				}
				if found == name && holds(m.Gauge.GetValue()) {
					return true
				}
			}
		}
		return false
	})
	if !reached {
		t.Fatalf("%s never had the expected value", name)
	}
}

func is(want float64) func(float64) bool { return func(v float64) bool { return v == want } }

func TestAnOperationIsFollowedOnlyWhileItRuns(t *testing.T) {
	t.Parallel()
	nodes, state := fake.StartTextCluster(t)
	added := fake.StartTextPort(t, "db-3")
	members := []proc.Member{nodes[0].Member, nodes[1].Member, nodes[2].Member, added.Member}

	r := &router.Router{Config: patient, Layout: shard.Layout{Nodes: 3, Shards: fake.TextShards},
		Book: peer.OpenBook(nil, nil), Views: router.NewViews(router.ViewSet{Changed: make(chan struct{})})}
	setFourth := func(status shard.SlotStatus) {
		roster := peer.FoundingRoster(members)
		roster.Slots[3].Status = status
		old := r.Views.Swap(&router.ViewSet{Topology: shard.Topology{Roster: roster}, Changed: make(chan struct{})})
		close(old.Changed)
	}
	setFourth(shard.SlotEmpty)

	registry, published := prometheus.NewRegistry(), &atomic.Pointer[api.NodeOperation]{}
	FollowOperation(Cluster{Router: r}, registry, published)
	awaitGauge(t, registry, "tandem_cluster_nodes active", is(3))
	time.Sleep(2 * pollInterval)
	if n := nodes[0].Accepted.Load(); n != 0 {
		t.Errorf("%d connections at rest", n)
	}

	adding := fake.Adding(state, added.Member)
	adding.Operation.Moves[0].Active = true
	fake.SetScript(fake.Script{"NODES": adding}, nodes...)
	setFourth(shard.SlotJoining)
	awaitGauge(t, registry, "tandem_resize_running", is(1))
	awaitGauge(t, registry, "tandem_cluster_nodes joining", is(1))
	awaitGauge(t, registry, "tandem_resize_replicas_remaining", is(3))
	awaitGauge(t, registry, "tandem_resize_idle_seconds", func(v float64) bool { return v > 0 })

	// A partly sent snapshot must count as progress, or moving a large shard would raise the alert for a stalled move.
	progress := textapi.Progress{Move: adding.Operation.Moves[0], Phase: "snapshot", Users: 10, SentUsers: 5}
	fake.SetScript(fake.Script{"MOVES": []textapi.Progress{progress}}, nodes[0])
	awaitGauge(t, registry, "tandem_resize_idle_seconds", is(0))
	if o := published.Load(); o == nil || o.Moves[0].Done != 0.5 {
		t.Errorf("published %+v", o)
	}

	setFourth(shard.SlotActive)
	awaitGauge(t, registry, "tandem_resize_running", is(0))
	awaitGauge(t, registry, "tandem_resize_replicas_remaining", is(0))
	if o := published.Load(); o != nil {
		t.Errorf("published %+v after the end", o)
	}
}

func TestTheRebuildOfADeadNodesReplicaCountsAsWorkLeft(t *testing.T) {
	facts := map[int]shardFacts{
		0: {sized: true, bytes: 1000, lagging: "db-3", repair: textapi.Repair{Done: 75, Remaining: 24}},
		1: {sized: true, bytes: 1000, lagging: "db-1"},
	}
	o := describeOperation(&textapi.Operation{Kind: "replace", Joining: "db-3", Leaving: "db-1", Replicas: 2,
		Moves: []textapi.Move{{Shard: 1, From: "db-1", To: "db-3"}}}, facts)

	if o.Repairs != 1 || o.BytesLeft != 1250 || o.BytesDone != 750 || o.ReplicasLeft != 1.25 {
		t.Errorf("got %+v", o)
	}
}

// The alert on a stalled operation would otherwise fire while a node that has returned waits for its share.
func TestReplicasThatAHealedNodeKeepsAreNoOperation(t *testing.T) {
	for _, inSync := range []bool{false, true} {
		set := &router.ViewSet{Views: []shard.View{{Leader: 0, Backup: 2, InSync: inSync}},
			Topology: shard.Topology{Ring: []int{0, 1}, Targets: [][2]int{{0, 1}}, Learners: []int{shard.NoNode}}}
		if isRebalancing(set) == inSync {
			t.Errorf("the replica is in sync: %t; an operation runs: %[1]t", inSync)
		}
	}
}
