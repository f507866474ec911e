package status

import (
	"strings"
	"testing"

	"tandem/internal/proc"
	"tandem/node/bus"
	"tandem/node/config"
	"tandem/shard"
	"tandem/shard/readiness"
	"tandem/shard/replica"
	"tandem/wire/textapi"
)

// Before the views are learned, a replica has no role.
func TestRoleIsUnknownUntilViewsAreLearned(t *testing.T) {
	handle := bus.NewReplicaLoop()
	states := []replica.State{{Shard: 0}, {Shard: 1, Known: true, View: shard.View{Leader: 0, Backup: 1}},
		{Shard: 2, Known: true, View: shard.View{Leader: 1, Backup: 0}}}
	go func() {
		for reply := range handle.Inspect {
			list := []bus.ReplicaInfo{}
			for _, s := range states {
				list = append(list, bus.ReplicaInfo{State: s})
			}
			reply <- list
		}
	}()

	for i, h := range Replicas(&bus.NewWiring(bus.Node{}).Node, &bus.Replicas{Loops: []*bus.ReplicaLoop{handle}}) {
		if want := []string{unknownRole, "leader", "backup"}[i]; h.Role != want {
			t.Errorf("shard %d: the role is %s, want %s", h.Shard, h.Role, want)
		}
	}
}

func TestLagOfDisconnectedBackup(t *testing.T) {
	r := replica.State{Leading: replica.Leading{Sequenced: 1000, Takeover: 900}}
	if got := backupLag(&r, 990); got != 10 {
		t.Errorf("got lag %d, want 10, the writes since the backup's last report", got)
	}

	r.Stream = replica.Stream{Agreed: true, PeerStored: 400} // the backup has lost writes since its earlier report
	if got := backupLag(&r, 990); got != 600 {
		t.Errorf("got lag %d, want 600, the lag that the backup reports", got)
	}
}

func TestASnapshotShowsItsProgress(t *testing.T) {
	leader := Replica{Replica: textapi.Replica{Users: 399}, now: 3e9, State: replica.State{View: shard.View{Backup: 1}, Leading: replica.Leading{Sequenced: 1000},
		Repair: replica.Repair{Compared: true, Snapshot: true, Owed: true, First: 990, Users: 100, SnapshotAt: 1e9}}}

	got := Repairs(&bus.Node{}, []Replica{leader})
	if want := (textapi.Repair{Snapshot: true, Done: 250, Remaining: 750, Rate: 125, SecondsLeft: 6}); len(got) != 1 || got[0] != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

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

	got := Witnessing(w)
	if got.Bytes != 600 || got.MaxBytes != 2<<20 || len(got.Shards) != 2 ||
		got.Shards[1] != (textapi.Suffix{Shard: 4, Epoch: 2, Writes: 5, Bytes: 300}) {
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

		checks := readiness.NodeChecks(Node(&w.Node, &ReadinessWiring{Rejections: w.Rejections, DiskStats: w.DiskStats},
			list, bus.ViewsReport{}))
		if readiness.AwaitsOperator(checks) != (want != "") || !strings.Contains(checks[4].Reason, want) {
			t.Errorf("fit %d: got check %+v, want reason %q", fit, checks[4], want)
		}
	}
}
