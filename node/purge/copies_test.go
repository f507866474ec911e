package purge

import (
	"sync/atomic"
	"testing"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/replica"
)

// On a slow network, every lease has ended by the time that it arrives (rule R107).
func TestOnlyALaterConfirmationShowsThatAReplicaWasCurrent(t *testing.T) {
	const unconfirmed = 2 // inspections that find only a confirmation from before the purge
	var inspections atomic.Int64
	loop := bus.NewReplicaLoop()
	go func() {
		for {
			select {
			case reply := <-loop.Inspect:
				now := host.Clock()
				state := replica.State{Known: true, View: shard.View{Epoch: 1, Backup: 1, InSync: true},
					LeaseUntil: now, Confirmed: 1}
				if inspections.Add(1) > unconfirmed {
					state.Confirmed = now
				}
				reply <- []bus.ReplicaInfo{{State: state, Now: now}}
			case <-t.Context().Done():
				return
			}
		}
	}()

	err := awaitCurrent(&bus.Replicas{Loops: []*bus.ReplicaLoop{loop}})
	if err != nil || inspections.Load() <= unconfirmed {
		t.Errorf("got %v after %d inspections, want it to wait for a new confirmation", err, inspections.Load())
	}
}
