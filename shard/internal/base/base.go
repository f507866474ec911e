// Package base has the constants that package shard shares with the packages that it imports, which cannot import it in
// turn. Everything else takes them from shard, where they are explained.
package base

// Units for durations in ns. Unlike those of package time they are untyped, as the exported durations must be: callers
// use them both as int64 and as time.Duration.
const (
	Microsecond = 1000
	Millisecond = 1000 * Microsecond
	Second      = 1000 * Millisecond
	Minute      = 60 * Second
	Hour        = 60 * Minute
)

// The values of shard's constants of the same names.
const (
	MaxShards   = 1024
	MaxText     = 16 << 10
	RememberFor = 10 * Second
	StuckFor    = 1500 * Millisecond
)
