package leadership

import (
	"testing"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/views"
)

// Uniqueness depends on this order; see replica.Cluster.
func TestStateIsPublishedBeforeItsViews(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
	members := []uint64{shard.MemberID(0, [16]byte{1}), shard.MemberID(1, [16]byte{2}), shard.MemberID(2, [16]byte{3})}
	service, err := views.Load(views.Process{Member: members[0], Most: shard.NewestVersion}, w.Layout,
		views.DefaultTiming, views.FoundingEntries(w.Layout, views.Bootstrap{Members: members}), host.Clock())
	if err != nil {
		t.Fatal(err)
	}
	service.CatchingUp = false

	w.Cluster.State.Store(&views.State{})
	w.Views = bus.NewViewService(service)
	w.Views.States[bus.ForLeases+1] = nil // stops the loop directly after it has told the lease loop
	go RunViewService(&w.Node, WireViews(w))

	if told := <-w.Views.States[bus.ForLeases]; w.State.Load().Index < told.Index {
		t.Errorf("the lease loop has state %d, but the replicas would use state %d", told.Index, w.State.Load().Index)
	}
}
