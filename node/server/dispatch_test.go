package server

import (
	"testing"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/wire"
)

func TestOnlyARelayedWriteHasAnEpoch(t *testing.T) {
	for peer, want := range map[int]uint64{1: 8, -1: 0} {
		from := bus.Caller{Conn: &bus.Conn{Codec: wire.NewCodec(), Peer: peer}}
		e := dispatch(&bus.Wiring{}, from, &wire.Message{Kind: wire.Write, Op: shard.Delete, Record: shard.Record{Epoch: 8}})
		if e.Epoch != want {
			t.Errorf("from peer %d: got the epoch %d, want %d", peer, e.Epoch, want)
		}
	}
}
