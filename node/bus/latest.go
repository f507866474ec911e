package bus

import "sync/atomic"

// Latest is the reading end of a value that another goroutine publishes, as <-chan is the receiving end of a channel.
// The publisher holds the *atomic.Pointer. Each value is immutable, and is replaced as a whole.
type Latest[T any] struct{ value *atomic.Pointer[T] }

// ReadOnly returns the reading end of p.
func ReadOnly[T any](p *atomic.Pointer[T]) Latest[T] { return Latest[T]{value: p} }

// Load returns the current value, which the caller must not modify.
func (l Latest[T]) Load() *T { return l.value.Load() }

// LatestInt is like Latest, for an integer. The publisher holds the *atomic.Int64, and converts a T to store it. That
// keeps all bits of a uint64, but not its order, so compare values only as T.
type LatestInt[T ~int64 | ~uint64] struct{ value *atomic.Int64 }

// ReadOnlyInt returns the reading end of n.
func ReadOnlyInt[T ~int64 | ~uint64](n *atomic.Int64) LatestInt[T] { return LatestInt[T]{value: n} }

// Load returns the current value.
func (l LatestInt[T]) Load() T { return T(l.value.Load()) }

// LatestBool is like Latest, for a flag. The publisher holds the *atomic.Bool.
type LatestBool struct{ value *atomic.Bool }

// ReadOnlyBool returns the reading end of b.
func ReadOnlyBool(b *atomic.Bool) LatestBool { return LatestBool{value: b} }

// Load returns the current value.
func (l LatestBool) Load() bool { return l.value.Load() }

// publishedInt returns an atomic integer with an initial value.
func publishedInt[T ~int64 | ~uint64](value T) *atomic.Int64 {
	n := &atomic.Int64{}
	n.Store(int64(value))
	return n
}

// published returns an atomic pointer with an initial value.
func published[T any](value *T) *atomic.Pointer[T] {
	p := &atomic.Pointer[T]{}
	p.Store(value)
	return p
}
