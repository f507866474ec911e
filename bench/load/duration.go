package load

import "time"

// RoundDuration rounds a duration for display.
func RoundDuration(d time.Duration) time.Duration {
	switch {
	case d >= 10*time.Second:
		return d.Round(100 * time.Millisecond)
	case d >= 100*time.Millisecond:
		return d.Round(time.Millisecond)
	}
	return d.Round(10 * time.Microsecond)
}

// Microseconds converts a number of microseconds, the unit of the latency histograms, to a duration.
func Microseconds(n int64) time.Duration { return time.Duration(n) * time.Microsecond }
