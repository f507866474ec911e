package status

import (
	"strings"
	"testing"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire/proc"
)

// reporting returns node 0 of three, with a replica loop that reports the given states.
func reporting(t *testing.T, states ...replica.State) *bus.Wiring {
	wiring := bus.NewWiring(bus.Node{Config: config.Config{WitnessMB: 2, Loops: 1}, Layout: shard.Layout{Nodes: 3, Shards: 6},
		Members: []proc.Member{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}}})
	loop := bus.NewReplicaLoop()
	wiring.Loops = []*bus.ReplicaLoop{loop}
	t.Cleanup(func() { close(loop.Inspect) })

	go func() {
		for reply := range loop.Inspect {
			list := []bus.ReplicaInfo{}
			for _, s := range states {
				list = append(list, bus.ReplicaInfo{State: s})
			}
			reply <- list
		}
	}()

	return wiring
}

// A witness is reported as such, and never as a replica that does not serve.
func TestWitnessIsNotAReplica(t *testing.T) {
	keeping := &replica.Keeping{Named: 2, Suffix: shard.Suffix{Named: 2, Base: 10, End: 15, Bytes: 300}}
	named := shard.View{Epoch: 2, Leader: 1, Backup: 2, Witness: shard.Witness{Named: 2}}
	w := reporting(t,
		replica.State{Shard: 4, Known: true, View: named, Keeping: keeping},
		replica.State{Shard: 1, Keeping: keeping}, // just restarted, so it has no view yet
		replica.State{Shard: 5, Known: true, View: shard.View{Leader: 1, Backup: 2}, Keeping: &replica.Keeping{}})

	if list := Replicas(&w.Node, &w.Replicas); len(list) != 0 {
		t.Errorf("got replicas %+v, want none", list)
	}

	got := Witnessing(&w.Node, &w.Replicas)
	if got.Bytes != 600 || got.MaxBytes != 2<<20 || len(got.Shards) != 2 ||
		got.Shards[1] != (Suffix{Shard: 4, Epoch: 2, Writes: 5, Bytes: 300}) {
		t.Errorf("got %+v, want shards 1 and 4 with 5 writes and 300 bytes each", got)
	}
}

// If a backup's log has a gap or a conflict that the witness's writes cannot fix, the shard has only one usable copy,
// and the readiness check "copies" fails.
func TestStrandedBackupIsReported(t *testing.T) {
	for fit, want := range map[shard.SuffixFit]string{0: "", shard.LogShorter: "", shard.LogComplete: "",
		shard.LogLacks: "[3] from db-1: it is missing older writes", shard.LogDiverged: "[3] from db-1: it has a write"} {
		w := reporting(t, replica.State{Shard: 3, Known: true, Peer: "db-1",
			View:    shard.View{Epoch: 2, Leader: 1, Witness: shard.Witness{Node: 2, Named: 2}},
			Backing: replica.Backing{Fetch: replica.Fetching{Fit: fit}}})
		go func() { <-w.Rejections <- bus.Rejections{} }()
		go func() { <-w.DiskStats <- bus.DiskStats{} }()

		list := Replicas(&w.Node, &w.Replicas)
		if r := list[0]; r.Replication != "witnessed" || r.Witness != "db-2" || (r.Copies == 2) != (want == "") {
			t.Errorf("fit %d: got %s by %q with %d copies", fit, r.Replication, r.Witness, r.Copies)
		}

		checks := shard.NodeChecks(Node(&w.Node, &w.Storage, &w.Peers, list, bus.ViewsReport{}))
		if shard.AwaitsOperator(checks) != (want != "") || !strings.Contains(checks[4].Reason, want) {
			t.Errorf("fit %d: got check %+v, want reason %q", fit, checks[4], want)
		}
	}
}
