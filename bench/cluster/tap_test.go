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

	for m, want := range map[*wire.Message]int{{Kind: wire.Ping}: 0, {Kind: wire.LeasePing}: 0, {Kind: wire.Applied}: 0,
		{Kind: wire.Echo}: 0, {Kind: wire.LeasePing, Urged: true}: 1, {Kind: wire.Get}: 1, {Kind: wire.Write}: 1,
		{Kind: wire.Count}: 1, {Kind: wire.List}: 1, {Kind: wire.Append}: 1, {Kind: wire.Witness}: 1,
		{Kind: wire.Search}: 1} {
		frame := codec.AppendFrame(nil, m)
		stream := slices.Concat(raft, frame, frame, raft)

		for size := 1; size <= len(stream); size++ {
			var rest []byte
			for chunk := range slices.Chunk(stream, size) {
				rest = tapFrames(append(rest, chunk...), own.taps["db-1"])
			}
			if got := Contacted(own); got != want || len(rest) > 0 || Contacted(own) != 0 {
				t.Fatalf("%x in reads of %d bytes: got %d nodes and the rest %x, want %d once",
					frame, size, got, rest, want)
			}
		}
	}
}
