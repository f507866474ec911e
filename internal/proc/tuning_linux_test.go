package proc

import (
	"runtime"
	"runtime/debug"
	"testing"

	"golang.org/x/sys/unix"
)

func TestABlockStaysUntouchedEvenIfItsPagesWereInUse(t *testing.T) {
	const size = 256 << 20
	var before, after unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &before)
	runtime.KeepAlive(untouchedBlock(size))
	debug.FreeOSMemory() // the next block gets these pages
	block := untouchedBlock(size)
	_ = unix.Getrusage(unix.RUSAGE_SELF, &after)

	if grown := (after.Maxrss - before.Maxrss) << 10; len(block) != size || grown > size/4 {
		t.Errorf("a block of %d bytes raised the peak of resident memory by %d", len(block), grown)
	}
}
