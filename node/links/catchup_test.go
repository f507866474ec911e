package links

import (
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
)

// A turn in which a snapshot cannot be opened is short, and so is the pause after it.
func TestOutdatedSnapshotDoesNotDelayOtherShards(t *testing.T) {
	const peer, outdated, other = 1, 0, 3
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, outdated, other)
	loop := bus.NewReplicaLoop()
	link := bus.NewLink()
	wiring.ByShard = []*bus.ReplicaLoop{outdated: loop, other: loop}
	wiring.Links[peer].Store(link)
	wiring.Config.RepairMB = 16

	sendSnapshot := replica.Effect{Kind: replica.SendSnapshot, Stream: 1, Epoch: 1}
	link.CatchUps <- bus.CatchUp{Shard: outdated, Effect: sendSnapshot}
	link.CatchUps <- bus.CatchUp{Shard: other, Effect: sendSnapshot}
	go RunCatchUp(&wiring.Node, &wiring.Replicas, WireCatchUp(wiring, peer), peer)

	first := <-loop.Scans
	first.Opened <- bus.ShardScan{View: shard.View{Epoch: 2}}
	link.CatchUps <- bus.CatchUp{Shard: outdated, Effect: replica.Effect{Kind: replica.ReleaseTurn}}

	select {
	case second := <-loop.Scans:
		if second.Shard != other {
			t.Errorf("got a scan of shard %d, want shard %d", second.Shard, other)
		}
	case <-time.After(time.Minute):
		t.Error("the other shard's snapshot has not begun after a minute")
	}
}

// Rule R118.
func TestAChunkIsSentWithTheClock(t *testing.T) {
	c := &catchUpSession{node: &nodetest.Unopened(0).Node, link: bus.NewLink()}
	sendChunk(c, 1, []*wire.Message{{Kind: wire.Ages}, {Kind: wire.SnapEnd}})

	for range 2 {
		if m := (<-c.link.Out)[0].Message; m.Clock < shard.ClockOrigin {
			t.Errorf("kind %d: got the clock %d, want a reading of the cluster's", m.Kind, m.Clock)
		}
	}
}
