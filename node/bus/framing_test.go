package bus

import (
	"slices"
	"strings"
	"testing"

	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
)

// A large effect is split into frames that each continue the previous one. All but the last must have More set, so that
// the witness does not record too early that it has the leader's whole log. The test uses the largest effect that a
// leader sends: twice MaxPending entries.
func TestWitnessFramesAreValidAndContinuous(t *testing.T) {
	for _, c := range []struct{ entries, text, frames int }{
		{0, 0, 1}, {2 * replica.MaxPending, 0, 1}, {2 * replica.MaxPending, 8 << 10, 9},
		{2 * replica.MaxPending, shard.MaxText, 17},
	} {
		fx := replica.Effect{Epoch: 5, LSN: 100, LastEpoch: 4, Applied: 90}
		for i := range c.entries {
			fx.Entries = append(fx.Entries, shard.Entry{Result: shard.Created, ID: strings.Repeat("i", shard.MaxID),
				Name: strings.Repeat("n", c.text), Epoch: 5, LSN: 101 + uint64(i)})
		}

		var m, got wire.Message
		var entries []shard.Entry
		frames := 0
		for more := true; more; more = got.More {
			FillWitness(&m, 3, &fx, len(entries))
			body := wire.NewCodec().AppendFrame(nil, &m)[wire.HeadSize:]
			if err := wire.NewCodec().Decode(&got, body); err != nil || len(body) > wire.MaxFrame {
				t.Fatalf("%+v: a frame of %d bytes: %v", c, len(body), err)
			}
			if got.LSN != 100+uint64(len(entries)) || (got.LastEpoch == 4) != (frames == 0) || got.Applied != 90 {
				t.Fatalf("%+v: frame %d follows LSN %d of epoch %d, and trims to %d", c, frames, got.LSN, got.LastEpoch,
					got.Applied)
			}

			entries = append(entries, got.Entries...)
			frames++
		}

		if !slices.Equal(entries, fx.Entries) || frames != c.frames {
			t.Errorf("%+v: got %d entries in %d frames", c, len(entries), frames)
		}
	}
}
