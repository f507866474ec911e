package purge

import (
	"testing"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/replica"
)

// On a slow network, every lease has ended by the time that it arrives (rule R107).
func TestAnExpiredLeaseShowsThatAReplicaWasCurrent(t *testing.T) {
	loop := bus.NewReplicaLoop()
	go func() {
		for {
			select {
			case reply := <-loop.Inspect:
				now := host.Clock()
				state := replica.State{Known: true, View: shard.View{Epoch: 1, Backup: 1, InSync: true}, LeaseUntil: now}
				reply <- []bus.ReplicaInfo{{State: state, Now: now}}
			case <-t.Context().Done():
				return
			}
		}
	}()

	if err := awaitCurrent(&bus.Replicas{Loops: []*bus.ReplicaLoop{loop}}); err != nil {
		t.Error(err)
	}
}
