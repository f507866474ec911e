package host

import (
	"context"
	"time"
)

// Sleep waits for d or until ctx ends, and reports whether ctx is still running.
func Sleep(ctx context.Context, d time.Duration) bool {
	Await(ctx.Done(), d)
	return ctx.Err() == nil
}

// Await waits at most d for a channel to deliver a value or to be closed, and reports whether it did.
func Await[T any](signal <-chan T, d time.Duration) bool {
	select {
	case <-signal:
		return true
	case <-time.After(d):
		return false
	}
}
