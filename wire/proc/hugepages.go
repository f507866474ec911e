package proc

import (
	"os"
	"runtime/debug"

	"golang.org/x/sys/unix"
)

const (
	hugeHeapBytes = 64 << 20

	// hugeHeapMinLimit is the available memory from which huge pages are used. The kernel may keep all of
	// hugeHeapBytes resident, even if the heap is smaller.
	hugeHeapMinLimit = 8 * hugeHeapBytes
)

// TuneMalloc makes the C library request huge pages too, which speeds up RocksDB's block cache. That works only for its
// first arena, so all threads share that one. Call TuneMalloc before TuneRuntime, whose re-execution applies it. The
// environment variable GLIBC_TUNABLES takes precedence.
func TuneMalloc() {
	if _, isSet := os.LookupEnv("GLIBC_TUNABLES"); !isSet && AvailableMemory() >= hugeHeapMinLimit {
		_ = os.Setenv("GLIBC_TUNABLES", "glibc.malloc.hugetlb=1:glibc.malloc.arena_max=1") // fails only for invalid text
	}
}

// UseHugePages asks the kernel to back the start of the heap with transparent huge pages. Where the kernel provides
// them only on request, that saves 7% of the CPU time of a write. Call it once, after TuneRuntime.
//
// The runtime has no setting for this. But advice stays with the addresses after they are freed, and the runtime
// prefers the lowest free addresses. The block is never touched, so the call itself takes no memory.
func UseHugePages() {
	if AvailableMemory() < hugeHeapMinLimit {
		return
	}

	_ = unix.Madvise(make([]byte, hugeHeapBytes), unix.MADV_HUGEPAGE) // fails if the kernel lacks the feature
	debug.FreeOSMemory()
}
