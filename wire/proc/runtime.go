package proc

import (
	"os"
	"runtime"
	"runtime/debug"
)

// TuneRuntime makes the runtime's timers coarse, and sets when garbage is collected: when there is garbage percent as
// much of it as lives on the heap, and with a heap of more than heapMost bytes as it comes. GOGC and GOMEMLIMIT in the
// environment override that.
func TuneRuntime(garbage int, heapMost int64) {
	CoarseTimers()
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(garbage)
	}
	if os.Getenv("GOMEMLIMIT") == "" { // with much that is unread the heap is not small any more, nor the garbage
		debug.SetMemoryLimit(heapMost)
	}
}

// enough is how many in a queue wait for no more: under overload a turn of all goroutines takes tens of ms.
const enough = 16

// LetOthersGo lets every goroutine that can run go first, a few times while they add to a queue. What they bring then
// shares the system call that its reader is about to make.
func LetOthersGo[T any](queue chan T) {
	for n, turns := -1, 0; (turns < 2 || n < len(queue)) && turns < 5 && len(queue) < enough; turns++ {
		n = len(queue)
		runtime.Gosched()
	}
}
