package proc

import (
	"os"
	"runtime"
	"runtime/debug"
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
	ballastBytes    = 24 << 20
	ballastMinLimit = 256 << 20 // below this heap limit, the ballast would be too large a share of the heap
)

// Ballast returns an unused block of memory, or nil if memory is tight. The block enlarges the live heap, so the
// garbage collector runs less often while the real heap is small. That matters with one CPU, where each collection
// delays all requests by about 10 ms. The block is never touched, so its only cost is that more garbage accumulates.
//
// Call Ballast between TuneRuntime and UseHugePages, and keep the block alive.
func Ballast() []byte {
	if min(AvailableMemory()/2, debug.SetMemoryLimit(-1)) < ballastMinLimit {
		return nil
	}

	return make([]byte, ballastBytes)
}

const (
	minYields = 2
	maxYields = 5

	// fullBatch is the queue length at which LetOthersGo stops yielding. A queue this long suggests overload, under
	// which a yield takes tens of ms.
	fullBatch = 16
)

// LetOthersGo yields to other goroutines a few times, for as long as they keep adding to queue. The queue's consumer
// calls it before a system call, so that one system call handles more of the queued items.
func LetOthersGo[T any](queue chan T) {
	previous := 0
	for yields := range maxYields {
		n := len(queue)
		if n >= fullBatch || yields >= minYields && n <= previous {
			return
		}

		previous = n
		runtime.Gosched()
	}
}
