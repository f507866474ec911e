package replicas

import (
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/replica"
)

// Of a copy that is known to be damaged nothing is read, so that its damage is not met, and logged, with each request.
// The core refuses them.
func TestADamagedCopyIsNotReadForRequests(t *testing.T) {
	node := &bus.Node{Layout: nodetest.Layout}
	for _, kind := range []replica.EventKind{replica.GetAsked, replica.WriteAsked} {
		// without a database: to read would panic
		r := &Replica{state: replica.New(replica.Config{Shard: 5, Self: 0, Peer: "db-1", LSN: 1}, 1)}
		r.state.View, r.state.Damage.Reason = shard.View{Leader: 0, Epoch: 1}, "a test"
		event := &replica.Event{Kind: kind, Shard: 5, Change: shard.Change{ID: "x"}}
		if now := lookUp(node, r, event, 7); now != 7 || event.Exists || event.Unread {
			t.Errorf("kind %d: %d, %+v", kind, now, event)
		}
		if replica.NotServing(&r.state, 8) == "" {
			t.Error("it is served")
		}
	}
}

// Of the writes of a turn those go on with what follows them that are not the last event of their replica.
func TestJoinWrites(t *testing.T) {
	replicas, at := make([]Replica, 2), []int{1, 0}
	event := func(kind replica.EventKind, s int) *replica.Event {
		return &replica.Event{Kind: kind, Shard: s, More: true}
	}
	events := []*replica.Event{event(replica.WriteAsked, 0), event(replica.WriteAsked, 1), event(replica.GetAsked, 0),
		event(replica.WriteAsked, 0), event(replica.PeerStored, 0), event(replica.WriteAsked, 0)}
	for range 2 { // the second turn begins anew
		joinWrites(replicas, at, events)
		for i, want := range []bool{true, false, false, true, false, false} {
			if events[i].More != want {
				t.Errorf("event %d: %t", i, events[i].More)
			}
		}
	}
}

// A lease that is renewed in time is not lost, and one that ran out before is, once.
func TestLeasesThatRanOutAreCounted(t *testing.T) {
	r := Replica{state: replica.State{Known: true, View: shard.View{Epoch: 1, InSync: true}, LeaseUntil: 100}}
	renewal := &replica.Event{Kind: replica.LeaseCame, Epoch: 1}
	if _, _, got := note(&bus.Node{Layout: nodetest.Layout, Self: 1}, &r, renewal, 90); got.LeasesLost != 0 {
		t.Error("a lease that was renewed in time counts as lost")
	}
	if _, _, got := note(&bus.Node{Layout: nodetest.Layout, Self: 1}, &r, renewal, 101); got.LeasesLost != 1 {
		t.Error("a lease that ran out does not count as lost")
	}
	alone := &replica.Event{Kind: replica.ViewLearnt, View: shard.View{Epoch: 2}}
	if _, _, got := note(&bus.Node{Layout: nodetest.Layout, Self: 1}, &r, alone, 90); got.Changes[shard.WentAlone] != 1 {
		t.Errorf("a leader went on alone, counted was %v", got)
	}
}
