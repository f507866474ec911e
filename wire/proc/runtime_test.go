package proc

import (
	"runtime/debug"
	"testing"
)

// Under a tight GOMEMLIMIT, a ballast would make the collector run continuously.
func TestATightHeapLimitGetsNoBallast(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(64 << 20))
	if got := len(Ballast()); got != 0 {
		t.Errorf("a limit of 64 MiB: got a ballast of %d bytes", got)
	}

	debug.SetMemoryLimit(1 << 30)
	if got := len(Ballast()); got == 0 && AvailableMemory() >= 1<<30 {
		t.Error("a limit of 1 GiB: got no ballast")
	}
}
