package cluster

import (
	"slices"
	"testing"

	"tandem/wire"
)

func TestATapNoticesRequestsAmongUpkeep(t *testing.T) {
	codec := wire.NewCodec()
	get := codec.AppendFrame(nil, &wire.Message{Kind: wire.Get})
	raft := codec.AppendFrame(nil, &wire.Message{Kind: wire.Raft, Data: get}) // its data only looks like a frame
	own := Own{taps: map[string]chan struct{}{"db-0": make(chan struct{}, 1), "db-1": make(chan struct{}, 1)}}

	for kind, want := range map[wire.Kind]int{wire.Ping: 0, wire.LeasePing: 0, wire.Applied: 0, wire.Echo: 0,
		wire.Get: 1, wire.Write: 1, wire.Count: 1, wire.List: 1, wire.Append: 1, wire.Witness: 1, wire.Search: 1} {
		frame := codec.AppendFrame(nil, &wire.Message{Kind: kind})
		stream := slices.Concat(raft, frame, frame, raft)

		for size := 1; size <= len(stream); size++ {
			var rest []byte
			for chunk := range slices.Chunk(stream, size) {
				rest = tapFrames(append(rest, chunk...), own.taps["db-1"])
			}
			if got := Contacted(own); got != want || len(rest) > 0 || Contacted(own) != 0 {
				t.Fatalf("kind %d in reads of %d bytes: got %d nodes and the rest %x, want %d once", kind, size, got, rest, want)
			}
		}
	}
}
