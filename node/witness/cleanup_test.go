package witness

import (
	"slices"
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/wire/proc"
)

// Shard 0's suffix is in use, and shard 1's has only just become unused. Those of shards 2 and 3 are both due for
// deletion.
func TestOneUnusedSuffixIsDroppedAtATime(t *testing.T) {
	w := nodetest.Unopened(2)
	w.State.Store(&views.State{Views: []shard.View{{Epoch: 5, Backup: 1, InSync: true}}})

	loop := bus.NewReplicaLoop()
	w.Loops = []*bus.ReplicaLoop{loop}
	w.ByShard = slices.Repeat(w.Loops, w.Layout.Shards)

	var infos []bus.ReplicaInfo
	for s, ended := range []int64{0, proc.Clock() + 100*shard.UnusedSuffixFor, 1, 1} {
		infos = append(infos, bus.ReplicaInfo{State: replica.State{Shard: s, Keeping: &replica.Keeping{EndedAt: ended}}})
	}

	go RunCleanup(&w.Node, &w.Replicas)
	<-loop.Inspect <- infos
	<-loop.Inspect // the next check begins, and gets no response

	if e := (<-loop.In)[0]; e.Kind != replica.SuffixDropDue || e.Shard != 2 || len(loop.In) > 0 {
		t.Errorf("got the event %d for shard %d and %d more, want only SuffixDropDue for shard 2", e.Kind, e.Shard, len(loop.In))
	}
}
