package status

import (
	"testing"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/replica"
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
	r := replica.State{Leading: replica.Leading{Next: 1000, Takeover: 900}}
	if got := backupLag(&r, 990); got != 10 {
		t.Errorf("got lag %d, want 10, the writes since the backup's last report", got)
	}

	r.Stream = replica.Stream{Agreed: true, PeerStored: 400} // the backup has lost writes since its earlier report
	if got := backupLag(&r, 990); got != 600 {
		t.Errorf("got lag %d, want 600, the lag that the backup reports", got)
	}
}

func TestASnapshotShowsItsProgress(t *testing.T) {
	leader := Replica{Users: 399, now: 3e9, State: replica.State{View: shard.View{Backup: 1}, Leading: replica.Leading{Next: 1000},
		Repair: replica.Repair{Compared: true, Snapshot: true, Owed: true, First: 990, Users: 100, SnapshotAt: 1e9}}}

	got := Repairs(&bus.Node{}, []Replica{leader})
	if want := (Repair{Snapshot: true, Done: 250, Remaining: 750, Rate: 125, SecondsLeft: 6}); len(got) != 1 || got[0] != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
