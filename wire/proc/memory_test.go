package proc

import (
	"math"
	"testing"
)

func TestHeapFitsTheMemoryLimit(t *testing.T) {
	for _, c := range []struct {
		name                         string
		wanted, offHeap, limit, heap int64
	}{
		{"no limit", 800, 200, math.MaxInt64, 800},
		{"a limit with room for all", 800, 200, 2000, 800},
		{"a tenth stays free", 800, 0, 500, 450},
		{"memory outside the heap counts", 800, 200, 1000, 700},
		{"a cache larger than the limit", 800, 2000, 1000, 250},
		{"the floor does not raise the heap", 100, 2000, 1000, 100},
	} {
		if got := fitHeap(c.wanted, c.offHeap, c.limit); got != c.heap {
			t.Errorf("%s: a heap of %d, expected %d", c.name, got, c.heap)
		}
	}
}
