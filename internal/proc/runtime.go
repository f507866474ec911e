package proc

import (
	"math"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"time"
	"unsafe"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// TuneRuntime calls CoarseTimers, and sets the garbage collector's target percentage and soft heap limit. It lowers
// maxHeap if needed so that the heap, plus the offHeap bytes that the process uses outside it, fits the cgroup's memory
// limit. The environment variables GOGC and GOMEMLIMIT take precedence.
func TuneRuntime(gcPercent int, maxHeap, offHeap int64) {
	CoarseTimers()

	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}

	// A high gcPercent saves CPU while the heap is small, but would waste much memory when buffered responses make the
	// heap large. The soft limit prevents that.
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(fitHeap(maxHeap, offHeap, MemoryLimit()))
	}
}

const (
	minGarbage     = 20 << 20  // the bytes that a ballast lets a program allocate between two collections
	maxBallastSize = 100 << 20 // so a GOGC below 20 still means less garbage
)

// Ballast returns an unused block of memory. The block enlarges the live heap, so the garbage collector runs less often
// while the real heap is small. That matters with one CPU, where each collection delays all requests by about 10 ms.
//
// The block is never touched, so its only cost is minGarbage, whatever GOGC is. It takes no room from the real heap
// either, because Ballast raises the heap limit by its size.
//
// Call Ballast between TuneRuntime and UseHugePages, and keep the block alive.
func Ballast() []byte {
	percent := debug.SetGCPercent(100) // only the setter returns it
	debug.SetGCPercent(percent)
	if percent <= 0 { // the collector is off, or is meant to run all the time
		return nil
	}

	size := int64(min(minGarbage/percent*100, maxBallastSize))
	debug.SetMemoryLimit(min(debug.SetMemoryLimit(-1), math.MaxInt64-size) + size)

	return untouchedBlock(int(size))
}

// untouchedBlock allocates a block on the heap without making it resident. Its contents are arbitrary. With make, the
// runtime would clear the whole block if even one of its pages had been used before; a strings.Builder clears nothing.
func untouchedBlock(size int) []byte {
	var block strings.Builder
	block.Grow(size)
	block.WriteByte(0) // an empty string need not point to the block

	return unsafe.Slice(unsafe.StringData(block.String()), size)
}

// CPUSettings describe how many of the cluster's processes share this machine's CPUs.
type CPUSettings struct {
	Colocated uint16 `help:"Number of nodes and gateways on this machine. If they outnumber its CPUs, each runs its Go code on one thread, unless GOMAXPROCS is set. With 0, the loopback addresses in --nodes and one gateway are counted." default:"0"`
}

// ShareCPUs sets GOMAXPROCS to 1 if the cluster's processes on this machine outnumber its CPUs. Further threads would
// only spend their time waking each other, which costs up to a quarter of the throughput.
func ShareCPUs(s CPUSettings, nodes []Member) {
	if os.Getenv("GOMAXPROCS") == "" && Colocated(s, nodes) > runtime.NumCPU() {
		runtime.GOMAXPROCS(1)
	}
}

// Colocated returns the number of the cluster's processes on this machine.
func Colocated(s CPUSettings, nodes []Member) int {
	if s.Colocated > 0 {
		return int(s.Colocated)
	}

	processes := 1 // a gateway, or this process itself if no node has a loopback address
	for _, node := range nodes {
		host, _, _ := net.SplitHostPort(node.Address)
		if host == "localhost" || net.ParseIP(host).IsLoopback() {
			processes++
		}
	}

	return processes
}

// MemoryLimit returns the memory limit in bytes of this process's cgroup (v1 or v2) and its parents. If no limit can
// be read, it returns math.MaxInt64. Go's runtime follows a cgroup's CPU quota, but not its memory limit.
func MemoryLimit() int64 {
	limit, err := memlimit.FromCgroup()
	if err != nil {
		return math.MaxInt64
	}

	return int64(min(limit, math.MaxInt64))
}

// AvailableMemory returns the smaller of MemoryLimit and the machine's memory, or 0 if the latter is unknown.
func AvailableMemory() int64 {
	machine, _ := memlimit.FromSystem()

	return min(MemoryLimit(), int64(machine))
}

// fitHeap lowers the wanted heap limit so that the heap plus offHeap bytes stay within a memory limit.
func fitHeap(wanted, offHeap, limit int64) int64 {
	// Reserve a tenth for other memory: the binary, C stacks and socket buffers.
	room := limit - limit/10 - offHeap

	// Allow the heap a quarter of the limit even if room is smaller. A heap limit near zero would keep the garbage
	// collector running constantly, and a small database never uses all of offHeap.
	return min(wanted, max(room, limit/4))
}

const (
	hugeHeapBytes = 512 << 20

	// hugeHeapShare limits huge pages to one in so many bytes of the available memory, because the kernel may keep all
	// of them resident even if the heap is smaller.
	hugeHeapShare = 8

	hugeHeapMinLimit = 512 << 20 // with less available memory, no huge pages are used

	// A process is busy if it allocates this much in a period, as it does for a thousand writes a second.
	hugeHeapBusyBytes = 2 << 20
	hugeHeapPeriod    = 250 * time.Millisecond
)

// TuneMalloc fits the C library's malloc to RocksDB's block cache. It does nothing if GLIBC_TUNABLES is already set.
//
// Call it before TuneRuntime: the settings take effect only when TuneRuntime re-executes the program.
func TuneMalloc() {
	if _, isSet := os.LookupEnv("GLIBC_TUNABLES"); !isSet {
		_ = os.Setenv("GLIBC_TUNABLES", mallocTunables(AvailableMemory())) // fails only for invalid text
	}
}

// mallocTunables gives all threads one arena. Otherwise each keeps the free space of the cache blocks that it once had,
// which doubles the cache's memory. Also, only the first arena can have huge pages.
func mallocTunables(memory int64) string {
	const oneArena = "glibc.malloc.arena_max=1"
	if memory < hugeHeapMinLimit {
		return oneArena
	}

	return "glibc.malloc.hugetlb=1:" + oneArena
}

// UseHugePages asks the kernel to back the start of the heap with transparent huge pages while the process is busy.
// Where the kernel provides them only on request, that saves 7% of the CPU time of a write. Call it once, after
// TuneRuntime.
//
// The Go runtime has no setting for this, so UseHugePages allocates a block, frees it, and calls madvise(2) on its
// addresses. The runtime reuses those, because it prefers the lowest free ones. The block is never touched, so the call
// itself takes no memory.
func UseHugePages() {
	if AvailableMemory() < hugeHeapMinLimit {
		return
	}

	block := untouchedBlock(int(min(hugeHeapBytes, AvailableMemory()/hugeHeapShare)))
	start, size := uintptr(unsafe.Pointer(&block[0])), uintptr(len(block))
	debug.FreeOSMemory()

	go func() {
		var allocated uint64
		for range time.Tick(hugeHeapPeriod) {
			allocated = adviseIfBusy(start, size, allocated)
		}
	}()
}

// adviseIfBusy returns the bytes that the process has ever allocated. It asks for huge pages at some addresses if that
// is much more than before, and otherwise declines them: the kernel would refill what Go releases after a burst.
func adviseIfBusy(start, size uintptr, before uint64) uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	allocated := sample[0].Value.Uint64()
	_ = adviseHugePages(start, size, allocated-before >= hugeHeapBusyBytes) // fails if the kernel lacks the feature

	return allocated
}
