package replicas

import (
	"strings"
	"testing"

	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/lag"
	"tandem/shard/replica"
)

// Only the writes that a leader commits with neither a backup nor a witness are counted.
func TestSingleCopyWritesAreCounted(t *testing.T) {
	node := &nodetest.Unopened(0).Node
	replicas := []Replica{{state: replica.State{Log: replica.Log{Submitted: 500}}}}
	r := &replicas[0]

	for i, c := range []struct {
		name string
		view shard.View
		// barrier is how many of the view's 10 writes are committed before the backup must acknowledge writes again. It
		// is 0 if the backup does not return.
		barrier uint64
		want    uint64
	}{
		{"alone since the start", shard.View{Backup: 1}, 0, 10},
		{"in sync", shard.View{Backup: 1, InSync: true}, 0, 10},
		{"witnessed", shard.View{Backup: 1, Witness: shard.Witness{Node: 2, Named: 3}}, 0, 10},
		{"alone", shard.View{Backup: 1}, 0, 20},
		{"readmitting", shard.View{Backup: 1}, 4, 24},
		{"the backup of a leader that is alone", shard.View{Leader: 1}, 0, 24},
	} {
		c.view.Epoch = uint64(i + 1)
		recordReplication(node, r, &replica.Event{Learnt: &replica.NewView{View: c.view}})
		r.state.Known = true
		r.state.View = c.view
		r.state.Repair = replica.Repair{AckRequired: c.barrier > 0, Barrier: r.state.Log.Submitted + c.barrier}
		r.state.Log.Submitted += 10
		recordReplication(node, r, &replica.Event{Learnt: &replica.NewView{View: c.view}}) // a repeated view changes nothing

		if got := inspect(replicas, lag.Lag{})[0].ViewCounts.SingleCopyWrites; got != c.want {
			t.Errorf("%s: got %d writes, want %d", c.name, got, c.want)
		}
	}
}

// If a new view still has the leader alone, the recorded reason and start time do not change.
func TestReasonForBeingAloneIsKept(t *testing.T) {
	node := &nodetest.Unopened(0).Node
	r := &Replica{state: replica.State{Known: true, Witness: &replica.WitnessStream{Error: "disk full"},
		View: shard.View{Epoch: 2, Backup: 1, Witness: shard.Witness{Node: 2, Named: 2}}}}

	alone := shard.View{Epoch: 3, Backup: 1}
	recordReplication(node, r, &replica.Event{Learnt: &replica.NewView{View: alone}})
	first := r.replication
	if !strings.Contains(first.WhyAlone, "db-2 gave up: disk full") || first.Since.IsZero() {
		t.Errorf("got %+v, want the witness's error and a time", first)
	}

	r.state = replica.State{Known: true, View: alone}
	recordReplication(node, r, &replica.Event{Learnt: &replica.NewView{View: shard.View{Epoch: 4, Backup: 1}}})
	if r.replication != first {
		t.Errorf("after a renewal: got %+v, want %+v", r.replication, first)
	}
}
