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
	ballastMinLimit = 256 << 20 // the ballast counts against the heap limit, so a tight one must not have it
)

// Ballast returns a block that makes the garbage collector run less often while the heap is small, if memory allows.
// With one CPU, each collection delays all requests by about 10 ms. The block is never touched, so only the additional
// garbage takes memory. Call Ballast between TuneRuntime and UseHugePages, and keep the block alive.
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
