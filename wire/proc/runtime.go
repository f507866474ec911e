package proc

import (
	"os"
	"runtime"
	"runtime/debug"
)

// TuneRuntime makes the runtime's timers coarse, and sets when garbage is collected: when there is garbage percent as
// much of it as lives on the heap, and with a heap of more than heapMost bytes as it comes. That limit is lowered to
// fit the cgroup's memory limit, of which the process uses offHeap bytes outside Go's heap. GOGC and GOMEMLIMIT in the
// environment override all of it.
func TuneRuntime(garbage int, heapMost, offHeap int64) {
	CoarseTimers()
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(garbage)
	}
	if os.Getenv("GOMEMLIMIT") == "" { // with much that is unread the heap is not small any more, nor the garbage
		debug.SetMemoryLimit(fitHeap(heapMost, offHeap, MemoryLimit()))
	}
}

// fullBatch is the length of a queue at which nobody goes first any more. Under overload that would take tens of ms.
const fullBatch = 16

// LetOthersGo lets every goroutine that can run go first, a few times while they add to a queue. What they bring then
// shares the system call that its reader is about to make.
func LetOthersGo[T any](queue chan T) {
	for n, turns := -1, 0; (turns < 2 || n < len(queue)) && turns < 5 && len(queue) < fullBatch; turns++ {
		n = len(queue)
		runtime.Gosched()
	}
}
