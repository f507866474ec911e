package status

import (
	"testing"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/replica"
)

// Before the views are learnt a replica has no role.
func TestARoleIsUnknownUntilTheViewsAreLearnt(t *testing.T) {
	handle := bus.NewReplicaLoop()
	states := []replica.State{{Shard: 0}, {Shard: 1, Known: true, View: shard.View{Leader: 0, Backup: 1}},
		{Shard: 2, Known: true, View: shard.View{Leader: 1, Backup: 0}}}
	go func() {
		for asks := range handle.Inspect {
			list := []bus.ReplicaInfo{}
			for _, s := range states {
				list = append(list, bus.ReplicaInfo{State: s})
			}
			asks <- list
		}
	}()
	for i, h := range Replicas(&bus.Node{}, &bus.Replicas{Loops: []*bus.ReplicaLoop{handle}}) {
		if want := []string{unknownRole, "leader", "backup"}[i]; h.Role != want {
			t.Errorf("shard %d: the role is %s, expected %s", h.Shard, h.Role, want)
		}
	}
}

func TestLagOfABackupThatIsAway(t *testing.T) {
	r := replica.State{Leading: replica.Leading{Next: 1000, Takeover: 900}}
	if got := lagOf(&r, 990); got != 10 {
		t.Errorf("found %d, expected what came since the backup was heard last", got)
	}
	r.Stream = replica.Stream{Agreed: true, PeerStored: 400} // it has lost some since
	if got := lagOf(&r, 990); got != 600 {
		t.Errorf("found %d, expected what it lacks by its own word", got)
	}
}
