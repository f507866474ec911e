package store

import (
	"testing"

	"golang.org/x/sys/unix"
)

// virtiofs reports a transfer size of 1 MiB and counts blocks of 4 KiB.
func TestBlocksAreCountedInFragments(t *testing.T) {
	free, size := fileSystemBytes(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 1000, Bfree: 30, Bavail: 10})
	if free != 10*4096 || size != 1000*4096 {
		t.Errorf("%d of %d bytes are free, want 10 of 1000 blocks of 4096", free, size)
	}
}
