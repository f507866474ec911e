package replica

import (
	"testing"

	"tandem/shard"
)

// Rule R3.
func TestALeaseEndsWithItsView(t *testing.T) {
	next := inSync
	next.Epoch++

	r, _ := drive(replicaAt(0, inSync, 1000), Event{Kind: ViewLearnt, Learnt: &NewView{View: next}})
	if NotServing(&r, 1) == "" {
		t.Error("the leader serves with the lease of an earlier view")
	}
	if r, _ = drive(r, Event{Kind: LeaseCame, Epoch: next.Epoch, Until: 1000}); NotServing(&r, 1) != "" {
		t.Errorf("with a new lease: %s", NotServing(&r, 1))
	}
}

// Rule R10.
func TestANewLeaderStoresBeforeItServes(t *testing.T) {
	stream := new(int)
	r, _ := drive(replicaAt(1, inSync, 1000), Event{Kind: PositionAsked, Epoch: 1, Caller: stream},
		Event{Kind: EntriesCame, Caller: stream, Epoch: 1, Entries: []shard.Entry{{LSN: 8, Epoch: 1, Result: shard.Created, ID: "a"}}},
		Event{Kind: ViewLearnt, Learnt: &NewView{View: shard.View{Epoch: 2, Leader: 1}}})

	if NotServing(&r, 1) == "" {
		t.Error("the leader serves before its disk has LSN 8")
	}
	if r, _ = drive(r, Event{Kind: DiskStored, LSN: 8}); NotServing(&r, 1) != "" {
		t.Errorf("after storing LSN 8: %s", NotServing(&r, 1))
	}
}

// The goodbye that follows releases the peer from its promises.
func TestAStoppingNodeServesNothing(t *testing.T) {
	if r, _ := drive(replicaAt(0, inSync, 1000), Event{Kind: NodeStopping}); NotServing(&r, 1) == "" {
		t.Error("the leader still serves")
	}
}

// Invariant I6.
func TestPendingWritesAreBounded(t *testing.T) {
	r := replicaAt(0, inSync, 1000)
	var effects []Effect
	for i := range MaxPending + 1 {
		c := shard.Change{Request: shard.RequestID{1, byte(i), byte(i >> 8)}, Op: shard.Update, ID: "a"}
		r, effects = drive(r, Event{Kind: WriteAsked, Change: c, Caller: i, Lookup: Lookup{Current: shard.Record{ID: "a"}, Exists: true}})
	}

	if len(r.Leading.Pending) != MaxPending || count(effects, Answer) != 1 || effects[0].Reply.Refusal != shard.Busy {
		t.Errorf("got %d pending writes and the effects %+v, want the last write refused", len(r.Leading.Pending), effects)
	}
}
