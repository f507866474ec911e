package leadership

import (
	"sync/atomic"
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
)

func TestLeavingNodeConsentsOnceItsCopiesAreGone(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	slots := []shard.Slot{{Status: shard.SlotLeaving}, {Status: shard.SlotActive}, {Status: shard.SlotActive}}
	w.Cluster.State.Store(&views.State{Index: 7, Members: []uint64{1, 2, 3}, Views: []shard.View{{Leader: 1, Backup: 2}},
		Topology: shard.Topology{Roster: shard.Roster{Slots: slots}}})

	var info atomic.Pointer[bus.ReplicaInfo]
	info.Store(&bus.ReplicaInfo{})
	loop := bus.NewReplicaLoop()
	w.Loops = []*bus.ReplicaLoop{loop}
	go func() {
		for reply := range loop.Inspect {
			reply <- []bus.ReplicaInfo{*info.Load()}
		}
	}()
	go RunConsent(&w.Node, &w.Replicas, w.Consent)

	for name, refusing := range map[string]bus.ReplicaInfo{
		"a copy":                       {State: replica.State{Log: replica.Log{Submitted: 1}}},
		"a copy that is being dropped": {State: replica.State{Log: replica.Log{Wiping: 1}}, Absent: true},
	} {
		info.Store(&bus.ReplicaInfo{Absent: true})
		nodetest.Await(t, "the consent", func() bool { return w.Consent.Load().Index == 7 })
		info.Store(&refusing)
		nodetest.Await(t, "the refusal for "+name, func() bool { return w.Consent.Load().Index == 0 })
	}
}
