package replicas

import (
	"math"
	"strings"
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/wire"
)

// A replica that is known to be corrupt is not read, or every request would hit the corruption and log it. The state
// machine rejects those requests.
func TestCorruptReplicaIsNotRead(t *testing.T) {
	node := &bus.Node{Layout: nodetest.Layout}
	for name, kind := range map[string]replica.EventKind{"get": replica.GetAsked, "write": replica.WriteAsked} {
		// It has no database, so a read would panic.
		r := &Replica{state: replica.New(replica.Config{Shard: 5, Self: 0, Peer: "db-1", LSN: 1}, 1)}
		r.state.View = shard.View{Leader: 0, Epoch: 1}
		r.state.Damage.Reason = "a test"
		event := &replica.Event{Kind: kind, Shard: 5, Change: shard.Change{ID: "x"}}

		const now = 7
		if got := lookUp(node, r, event, now); got != now {
			t.Errorf("%s: got the time %d, want %d", name, got, now)
		}
		if event.Exists {
			t.Errorf("%s: a user was found", name)
		}
		if event.Unread {
			t.Errorf("%s: the user is to be read from the disk", name)
		}
		if replica.NotAccepting(&r.state, now+1) == "" {
			t.Errorf("%s: the corrupt replica is serving", name)
		}
	}
}

func TestEveryEffectHasAHandler(t *testing.T) {
	for kind := int(replica.Answer); kind < len(effectHandlers); kind++ {
		if effectHandlers[kind] == nil {
			t.Errorf("effect %d has no handler", kind)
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
	w.Cluster.State.Store(&views.State{})
	loops := &bus.Replicas{ByShard: []*bus.ReplicaLoop{loop}}
	go Run(&w.Node, loops, Wire(w), Share{Loop: loop, Replicas: []Replica{r}})

	for revision := uint64(1); revision <= 100; revision++ {
		w.Cluster.State.Store(&views.State{Constraints: shard.Constraints{Revision: revision}})
		e := &replica.Event{Kind: replica.Ticked}
		loop.Leases <- []*replica.Event{e}
		bus.Query(loop.Inspect)

		if e.Cluster == nil {
			t.Fatalf("got no cluster state, want revision %d", revision)
		}
		if got := e.Cluster.Constraints.Revision; got != revision {
			t.Fatalf("got revision %d, want %d", got, revision)
		}
	}
}

// Rule R118.
func TestEntriesAreSentWithTheClock(t *testing.T) {
	for name, send := range map[string]effectHandler{"append": sendAppend, "witness": sendToWitness} {
		l, r := &loop{box: outbox{scratch: &wire.Message{}}}, &Replica{codec: wire.NewCodec()}
		r.versions[1] = wire.Most
		send(l, r, &replica.Effect{To: 1, Entries: nodetest.Entries()}, &replica.Event{Now: 3, Ahead: shard.ClockOrigin})

		var m wire.Message
		err := wire.NewCodec().Decode(&m, l.box.outbound[1][0].Frames[wire.HeadSize:])
		if err != nil || m.Clock != shard.ClockOrigin+3 {
			t.Errorf("%s: got the clock %d and the error %v", name, m.Clock, err)
		}
	}
}

// Rule R4.
func TestABatchUrgesOnePingForEachGrantor(t *testing.T) {
	l, leases := &loop{}, make(chan bus.LeaseEvent, 9)
	for _, fx := range []replica.Effect{{To: 2, At: 5}, {To: 1, At: 7}, {To: 2, At: 6}} {
		urgePing(l, nil, &fx, nil)
	}
	for range 2 {
		flushOutbox(&Wiring{Leases: leases}, &l.box)
	}

	if len(leases) != 2 {
		t.Fatalf("got %d events, want 2", len(leases))
	}
	for peer := 1; peer <= 2; peer++ {
		if got := <-leases; got.Peer != peer || got.Event.Kind != lease.ResponseWaits || got.Event.At != 7 {
			t.Errorf("got %+v, want a ping to node %d after the last read", got, peer)
		}
	}
}

// Rule R124. Each costly write takes about a millisecond or more, so only a few fit into a turn.
func TestCostlyWritesLetOtherEventsPass(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	w.Cluster.State.Store(&views.State{})
	loop := bus.NewReplicaLoop()
	r := New(replica.New(replica.Config{Peer: "db-1"}, 1), w.DB, store.Meta{}, index.Built{})
	r.state.Known, r.state.View = true, shard.View{Epoch: 1, Backup: 1}
	go Run(&w.Node, &bus.Replicas{ByShard: []*bus.ReplicaLoop{loop}}, Wire(w), Share{Loop: loop, Replicas: []Replica{r}})

	// All writes are rejected, so that no response waits for the disk.
	const costly = 50
	replies := make(chan shard.Reply, costly+1)
	large := shard.Record{ID: "large", Attributes: `{"follows":[` + strings.Repeat("10,", 5000) + `1],"n":"text"}`}
	edits := []shard.Edit{{Op: shard.Remove, Path: `"follows"`, Value: "[7]"}, {Op: shard.Increment, Path: `"n"`, Value: "1"}}
	var batch []*replica.Event
	for i := range byte(costly + 1) {
		e := &replica.Event{Kind: replica.WriteAsked, Caller: replies, Deadline: math.MaxInt64 / 2,
			Change: shard.Change{Request: shard.RequestID{1, i}, Op: shard.Update, ID: "missing"},
			Lookup: replica.Lookup{Began: 1}}
		if i < costly {
			e.Change.ID, e.Change.Edits, e.Current, e.Exists = large.ID, edits, large, true
		}
		batch = append(batch, e)
	}
	loop.Requests <- batch

	for i := range costly + 1 {
		switch reply := <-replies; {
		case reply.Result == shard.Missing && i > costly/2:
			t.Errorf("the small write has waited for %d costly ones", i)
		case reply.Result != shard.Missing && reply.Result != shard.WrongType && reply.Refusal != shard.Busy:
			t.Errorf("response %d: got %+v", i, reply)
		}
	}
}
