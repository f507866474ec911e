package shard

import "testing"

func TestReadsOverlapOnlyWhileTheyWait(t *testing.T) {
	for _, c := range []struct {
		quick, slow int
		loaded      uint64
		want        bool
	}{{1000, 50, 4096, false}, {0, 3, 0, false}, {100, 30, 0, true}, {0, 0, 1 << 20, true}} {
		var o Overlap
		for range c.quick {
			o = NoteWait(o, 30e3)
		}
		for range c.slow {
			o = NoteWait(o, 1e6)
		}

		o, first := JudgeOverlap(o, c.loaded, 0)
		o, next := JudgeOverlap(o, c.loaded, OverlapEvery)
		if _, later := JudgeOverlap(o, c.loaded, overlapFor); first != c.want || next != c.want || later {
			t.Errorf("%+v: got %v, then %v, and in the end %v", c, first, next, later)
		}
	}
}
