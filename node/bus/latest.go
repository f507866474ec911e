package bus

import "sync/atomic"

// Latest is the reading end of a value that another goroutine publishes, as <-chan is the receiving end of a channel.
// The publisher holds the *atomic.Pointer. Each value is immutable, and is replaced as a whole.
type Latest[T any] struct{ value *atomic.Pointer[T] }

// ReadOnly returns the reading end of p.
func ReadOnly[T any](p *atomic.Pointer[T]) Latest[T] { return Latest[T]{value: p} }

// Load returns the current value, which the caller must not modify.
func (l Latest[T]) Load() *T { return l.value.Load() }

// published returns an atomic pointer with an initial value.
func published[T any](value *T) *atomic.Pointer[T] {
	p := &atomic.Pointer[T]{}
	p.Store(value)
	return p
}
