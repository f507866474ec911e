package replicas

import (
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
	"tandem/shard/views"
)

// A replica that is known to be corrupt is not read, or every request would hit the corruption and log it. The state
// machine rejects those requests.
func TestCorruptReplicaIsNotRead(t *testing.T) {
	node := &bus.Node{Layout: nodetest.Layout}
	for _, kind := range []replica.EventKind{replica.GetAsked, replica.WriteAsked} {
		// It has no database, so a read would panic.
		r := &Replica{state: replica.New(replica.Config{Shard: 5, Self: 0, Peer: "db-1", LSN: 1}, 1)}
		r.state.View, r.state.Damage.Reason = shard.View{Leader: 0, Epoch: 1}, "a test"
		event := &replica.Event{Kind: kind, Shard: 5, Change: shard.Change{ID: "x"}}
		if now := lookUp(node, r, event, 7); now != 7 || event.Exists || event.Unread {
			t.Errorf("kind %d: got time %d and event %+v, want both unchanged", kind, now, event)
		}
		if replica.NotServing(&r.state, 8) == "" {
			t.Error("the corrupt replica is serving")
		}
	}
}

// A write gets More set if another event for the same replica follows it in the batch.
func TestMarkBatchedWrites(t *testing.T) {
	byShard := []*Replica{{}, {}}
	event := func(kind replica.EventKind, s int) *replica.Event {
		return &replica.Event{Kind: kind, Shard: s, More: true}
	}
	events := []*replica.Event{event(replica.WriteAsked, 0), event(replica.WriteAsked, 1), event(replica.GetAsked, 0),
		event(replica.WriteAsked, 0), event(replica.PeerStored, 0), event(replica.WriteAsked, 0)}
	for range 2 { // the first batch must leave no state behind
		markBatchedWrites(byShard, events)
		for i, want := range []bool{true, false, false, true, false, false} {
			if events[i].More != want {
				t.Errorf("event %d: got More %t, want %t", i, events[i].More, want)
			}
		}
	}
}

// A lease counts as lost only if it expired before its renewal.
func TestExpiredLeasesAreCounted(t *testing.T) {
	count := func(e *replica.Event, now int64) bus.ViewCounts {
		r := Replica{state: replica.State{Known: true, View: shard.View{Epoch: 1, InSync: true}, LeaseUntil: 100}}
		countEvent(&nodetest.Unopened(0).Node, &r, e, now)
		return r.viewCounts
	}

	renewal := &replica.Event{Kind: replica.LeaseCame, Epoch: 1}
	if got := count(renewal, 90); got.LeasesLost != 0 {
		t.Error("a lease that was renewed in time counts as lost")
	}
	if got := count(renewal, 101); got.LeasesLost != 1 {
		t.Error("an expired lease does not count as lost")
	}
	alone := &replica.Event{Kind: replica.ViewLearnt, Learnt: &replica.NewView{View: shard.View{Epoch: 2}}}
	if got := count(alone, 90); got.Changes[shard.WentAlone] != 1 {
		t.Errorf("got counts %v, want one WentAlone change", got)
	}
}

// Uniqueness depends on this; see replica.Cluster. Each state is published while the loop waits for events.
func TestAnEventGetsTheStateThatWasPublishedBeforeIt(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	loop := bus.NewReplicaLoop()
	loop.Leases = make(chan []*replica.Event)
	r := New(replica.New(replica.Config{Peer: "db-1"}, 1), w.DB, store.Meta{}, index.Built{})
	w.State.Store(&views.State{})
	go Run(&w.Node, &bus.Replicas{ByShard: []*bus.ReplicaLoop{loop}}, &w.Storage, &w.Peers, Share{loop, []Replica{r}})

	for revision := uint64(1); revision <= 100; revision++ {
		w.State.Store(&views.State{Constraints: shard.Constraints{Revision: revision}})
		e := &replica.Event{Kind: replica.Ticked}
		loop.Leases <- []*replica.Event{e}
		bus.Query(loop.Inspect)

		if e.Cluster == nil || e.Cluster.Constraints.Revision != revision {
			t.Fatalf("got the cluster state %+v, want revision %d", e.Cluster, revision)
		}
	}
}
