package witness

import (
	"slices"
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
)

// Together the suffixes exceed --witness-mb, and shard 0's is the largest. Shard 2's is too old. Shard 3's has already
// been given up.
func TestLongAndOldSuffixesAreEnded(t *testing.T) {
	w := nodetest.Unopened(2)
	w.Config.WitnessMB = 1
	w.Config.PurgeWithin = time.Hour
	view := shard.View{Epoch: 5, Backup: 1, Witness: shard.Witness{Node: 2, Named: 4}}
	w.State.Store(&views.State{Views: []shard.View{view}})

	loop := bus.NewReplicaLoop()
	w.Loops = []*bus.ReplicaLoop{loop}
	w.ByShard = slices.Repeat(w.Loops, w.Layout.Shards)

	ago := func(d time.Duration) int64 { return time.Now().Add(-d).UnixMilli() }
	var infos []bus.ReplicaInfo
	for s, keeping := range []*replica.Keeping{
		{Suffix: shard.Suffix{Bytes: 700 << 10, Wall: ago(0)}},
		{Suffix: shard.Suffix{Bytes: 600 << 10, Wall: ago(25 * time.Minute)}},
		{Suffix: shard.Suffix{Bytes: 100, Wall: ago(31 * time.Minute)}},
		{Suffix: shard.Suffix{Bytes: 500 << 10}, Full: true},
		nil,
	} {
		infos = append(infos, bus.ReplicaInfo{State: replica.State{Shard: s, View: view, Keeping: keeping}})
	}

	go RunLimits(&w.Node, &w.Replicas, &w.Storage)
	<-loop.Inspect <- infos
	<-loop.Inspect // the next check begins, and gets no response

	var ended []int
	for len(loop.In) > 0 {
		if e := (<-loop.In)[0]; e.Kind == replica.SuffixFull && e.Epoch == view.Epoch {
			ended = append(ended, e.Shard)
		}
	}
	if !slices.Equal(ended, []int{2, 0}) {
		t.Errorf("ended the suffixes of the shards %v, want 2 and 0", ended)
	}
}
