package server

import (
	"slices"
	"testing"

	"tandem/shard"
	"tandem/wire"
)

func TestFullResponseOfSmallEventsCanBeDecoded(t *testing.T) {
	changes := &shard.Changes{Entries: slices.Repeat([]shard.Entry{{Result: shard.Deleted, ID: "a"}}, 10_000)}
	response := &wire.Message{Kind: wire.Events}
	appendRun(response, 1, changes, appendRun(response, 0, changes, changesBytes))

	var got wire.Message
	codec := wire.NewCodec()
	if err := codec.Decode(&got, codec.AppendFrame(nil, response)[wire.HeadSize:]); err != nil || len(got.Entries) == 0 {
		t.Errorf("got %d of %d entries, error %v", len(got.Entries), len(response.Entries), err)
	}
}
