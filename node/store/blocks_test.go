package store

import (
	"testing"

	"golang.org/x/sys/unix"
)

// Disk space must be computed from the fragment size (Frsize). On virtiofs that is 4 KiB, while Bsize is 1 MiB.
func TestBlocksAreCountedInFragments(t *testing.T) {
	free, size := fileSystemBytes(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 1000, Bfree: 30, Bavail: 10})
	if free != 10*4096 || size != 1000*4096 {
		t.Errorf("%d of %d bytes are free, want 10 of 1000 blocks of 4096", free, size)
	}
}
