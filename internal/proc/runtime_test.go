package proc

import (
	"math"
	"runtime"
	"runtime/debug"
	"testing"
)

// If it counted against a tight GOMEMLIMIT, a ballast would make the collector run continuously.
func TestABallastLeavesGOGCAndGOMEMLIMITTheirMeaning(t *testing.T) {
	const limit = 64 << 20
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	defer debug.SetGCPercent(debug.SetGCPercent(100))

	for percent, wantMiB := range map[int]int{-1: 0, 5: 100, 20: 100, 100: 20, 400: 5} {
		debug.SetGCPercent(percent)
		debug.SetMemoryLimit(limit)
		size := len(Ballast())

		if gotMiB := (size + 1<<19) >> 20; gotMiB != wantMiB {
			t.Errorf("GOGC=%d: got a ballast of %d MiB, want %d", percent, gotMiB, wantMiB)
		}
		if left, after := debug.SetMemoryLimit(-1)-int64(size), debug.SetGCPercent(100); left != limit || after != percent {
			t.Errorf("GOGC=%d: got GOGC=%d, and a limit of %d bytes besides the ballast", percent, after, left)
		}
	}
}

func TestColocatedProcessesAreCounted(t *testing.T) {
	for _, c := range []struct {
		nodes   string
		setting uint16
		want    int
	}{
		{"a=127.0.0.1:1,b=localhost:2,c=[::1]:3", 0, 4},
		{"a=10.0.0.1:1,b=db-1:1,c=db-2:1", 0, 1},
		{"a=db-0:1,b=db-1:1,c=db-2:1", 4, 4},
		{"a=127.0.0.1:1,b=127.0.0.1:2,c=127.0.0.1:3", 1, 1},
	} {
		nodes, err := ParseNodes(c.nodes)
		if got := Colocated(CPUSettings{c.setting}, nodes); err != nil || got != c.want {
			t.Errorf("%s with --colocated %d: got %d and %v, want %d", c.nodes, c.setting, got, err, c.want)
		}
	}
}

func TestOnlyCrowdedProcessesGetOneThread(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))

	cpus := uint16(runtime.NumCPU())
	for _, c := range []struct {
		env       string
		processes uint16
		want      int
	}{{"", cpus, 3}, {"", cpus + 1, 1}, {"3", cpus + 1, 3}} {
		t.Setenv("GOMAXPROCS", c.env)
		runtime.GOMAXPROCS(3)

		ShareCPUs(CPUSettings{c.processes}, nil)
		if got := runtime.GOMAXPROCS(0); got != c.want {
			t.Errorf("%+v: got GOMAXPROCS %d", c, got)
		}
	}
}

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

func TestASmallContainerGetsOneArenaWithoutHugePages(t *testing.T) {
	if got := mallocTunables(480 << 20); got != "glibc.malloc.arena_max=1" {
		t.Errorf("got %q", got)
	}
}
