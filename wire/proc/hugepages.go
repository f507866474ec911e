package proc

import (
	"os"
	"runtime/debug"

	"golang.org/x/sys/unix"
)

const (
	hugeHeapBytes = 64 << 20

	// hugeHeapMinLimit is how much memory must be available for huge pages to be used. It is well above hugeHeapBytes,
	// because the kernel may keep all of those bytes resident even if the heap is smaller.
	hugeHeapMinLimit = 8 * hugeHeapBytes
)

// TuneMalloc makes the C library's malloc use huge pages, which speeds up RocksDB's block cache. glibc does that only
// in its first arena, so TuneMalloc also limits it to one arena for all threads. It does nothing if GLIBC_TUNABLES is
// already set.
//
// Call it before TuneRuntime: the settings take effect only when TuneRuntime re-executes the program.
func TuneMalloc() {
	if _, isSet := os.LookupEnv("GLIBC_TUNABLES"); !isSet && AvailableMemory() >= hugeHeapMinLimit {
		_ = os.Setenv("GLIBC_TUNABLES", "glibc.malloc.hugetlb=1:glibc.malloc.arena_max=1") // fails only for invalid text
	}
}

// UseHugePages asks the kernel to back the start of the heap with transparent huge pages. Where the kernel provides
// them only on request, that saves 7% of the CPU time of a write. Call it once, after TuneRuntime.
//
// The Go runtime has no setting for this, so UseHugePages allocates a block, calls madvise(2) on it and frees it. The
// advice stays with those addresses, and the runtime reuses them because it prefers the lowest free ones. The block is
// never touched, so the call itself takes no memory.
func UseHugePages() {
	if AvailableMemory() < hugeHeapMinLimit {
		return
	}

	_ = unix.Madvise(make([]byte, hugeHeapBytes), unix.MADV_HUGEPAGE) // fails if the kernel lacks the feature
	debug.FreeOSMemory()
}
