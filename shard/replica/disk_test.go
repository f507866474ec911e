package replica

import (
	"testing"

	"tandem/shard"
)

// The disk reports the batch of an index task with an LSN that was already stored. The backup must not ack it again: a
// leader that has just begun a snapshot would mistake that for the ack of the snapshot (rule R55).
func TestIndexTaskIsNotAcked(t *testing.T) {
	r, effects := drive(replicaAt(1, shard.View{Epoch: 2, Backup: 1}, 0),
		Event{Kind: PositionAsked, Epoch: 2, Stream: 1, Caller: "leader"})
	if count(effects, SendPosition) != 1 {
		t.Fatalf("got effects %+v, want SendPosition", effects)
	}

	if _, effects = drive(r, Event{Kind: DiskStored, LSN: 7}); count(effects, SendStored) != 0 {
		t.Errorf("got effects %+v, want no ack", effects)
	}
}
