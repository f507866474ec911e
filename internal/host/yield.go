package host

import "runtime"

const (
	minYields = 2
	maxYields = 5

	// fullBatch is the queue length at which LetOthersGo stops yielding. A queue this long suggests overload, under
	// which a yield takes tens of ms.
	fullBatch = 16
)

// LetOthersGo yields to other goroutines a few times, for as long as they keep adding to queue. The queue's consumer
// calls it before a system call, so that one system call handles more of the queued items.
func LetOthersGo[T any](queue <-chan T) {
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

// IsClosed reports whether a channel is closed. The channel must be one on which nothing is ever sent.
func IsClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}
