package links

import (
	"math"
	"strings"
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
)

// The end of a snapshot carries the request ids of all recent writes, split into frames within the size limit. Only the
// last frame has the log position.
func TestEndFramesFit(t *testing.T) {
	window := make([]shard.Entry, 3000)
	for i := range window {
		window[i] = shard.Entry{Request: shard.RequestID{byte(i), byte(i >> 8)}, Result: shard.Created, ID: "u",
			Name: strings.Repeat("n", 16000), LSN: uint64(i + 1), Epoch: 3}
	}
	request := bus.CatchUp{Shard: 5, Effect: replica.Effect{Epoch: 7}, MaxBytes: shard.RepairWindow}
	const lsn = 2500
	history := []shard.Position{{Epoch: 3, LSN: 1}}
	frames := endFrames(request, window, lsn, history)

	var entries uint64
	for i, m := range frames {
		if size := len(wire.NewCodec().AppendFrame(nil, m)); size > wire.MaxFrame/2 {
			t.Fatalf("frame %d: got %d bytes, want at most half of MaxFrame", i, size)
		}
		if m.Shard != 5 {
			t.Errorf("frame %d: got shard %d, want 5", i, m.Shard)
		}
		if m.Epoch != 7 {
			t.Errorf("frame %d: got epoch %d, want 7", i, m.Epoch)
		}

		var wantLSN uint64
		var wantEpochs int
		if i == len(frames)-1 {
			wantLSN = lsn
			wantEpochs = len(history)
		}
		if m.LSN != wantLSN {
			t.Errorf("frame %d of %d: got LSN %d, want %d", i, len(frames), m.LSN, wantLSN)
		}
		if len(m.History) != wantEpochs {
			t.Errorf("frame %d of %d: got the history %v, want %d epochs", i, len(frames), m.History, wantEpochs)
		}

		for _, entry := range m.Entries {
			entries++
			if entry.LSN != entries {
				t.Fatalf("entry %d has LSN %d, want consecutive LSNs", entries, entry.LSN)
			}
		}
	}
	if entries != lsn {
		t.Errorf("got %d entries, want %d", entries, lsn)
	}

	empty := endFrames(request, window, 0, nil)
	if len(empty) != 1 {
		t.Fatalf("empty shard: got %d frames, want 1", len(empty))
	}
	if got := empty[0].LSN; got != 0 {
		t.Errorf("empty shard: got LSN %d, want 0", got)
	}
	if got := len(empty[0].Entries); got != 0 {
		t.Errorf("empty shard: got %d entries, want none", got)
	}
}

func TestWritesThatExpireDuringASnapshotAreNotSent(t *testing.T) {
	c := &catchUpSession{node: &nodetest.Unopened(0).Node, link: bus.NewLink()}
	entries := []shard.Entry{{LSN: 1}, {LSN: 2}, {LSN: 3}}
	snap := snapshot{begun: true, cursor: store.Cursor{Last: 3}, ends: endFrames(bus.CatchUp{MaxBytes: 1}, entries, 3, nil),
		window: []replica.Chunk{{Writes: []replica.Done{{LSN: 1}, {LSN: 2}, {LSN: 3, Until: math.MaxInt64}}}}}

	sendClosingFrame(c, bus.CatchUp{}, &snap)
	if got := (<-c.link.Out)[0].Message.Entries; len(got) != 1 || got[0].LSN != 3 || len(snap.ends) != 1 {
		t.Errorf("got the writes %+v and %d frames left, want only the third write, and the last frame", got, len(snap.ends))
	}
}
