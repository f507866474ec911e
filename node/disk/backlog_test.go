package disk

import (
	"slices"
	"testing"

	"tandem/node/bus"
	"tandem/node/store"
)

// One full rotation writes every backlog, including Raft's, and the shards are spread evenly over its turns.
func TestShardsTakeTurns(t *testing.T) {
	parts := []store.Part{{Raft: true, Bytes: []byte{1}}}
	for s := range 2 * backlogTurns {
		parts = append(parts, store.Part{Shard: s, Bytes: []byte{1}})
	}
	b := addParts(backlog{shards: map[int]shardBacklog{}}, bus.RocksDBWork{Parts: parts})

	var written []int
	for turn := range backlogTurns {
		due := dueInTurn(b, turn)
		if len(due) > 3 {
			t.Errorf("turn %d has the shards %v", turn, due)
		}
		written = append(written, due...)
	}

	all := allDue(b)
	slices.Sort(all)
	slices.Sort(written)
	if !slices.Equal(written, all) {
		t.Errorf("got the shards %v, want %v", written, all)
	}
}
