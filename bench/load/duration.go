package load

import "time"

// RoundDuration is a time for a person.
func RoundDuration(d time.Duration) time.Duration {
	switch {
	case d >= 10*time.Second:
		return d.Round(100 * time.Millisecond)
	case d >= 100*time.Millisecond:
		return d.Round(time.Millisecond)
	}
	return d.Round(10 * time.Microsecond)
}

// Microseconds is a value of a histogram as a time.
func Microseconds(n int64) time.Duration { return time.Duration(n) * time.Microsecond }
