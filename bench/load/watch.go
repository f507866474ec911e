package load

import (
	"cmp"
	"time"

	"golang.org/x/sys/unix"
)

// Clock is the time that a generator goes by; a test gives one that stalls.
type Clock struct {
	Now   func() time.Time
	Sleep func(time.Duration)
}

// RealClock is the machine's time.
var RealClock = Clock{time.Now, time.Sleep}

const (
	watchEvery = time.Millisecond
	watchFloor = 3 * time.Millisecond // a wake-up that is late by less is none to speak of
)

// Stall is a time in which the generator itself did not run.
type Stall struct{ From, To time.Duration }

// watch sleeps again and again and reports how late it wakes: so late is everything else that this process does.
func watch(b Clock, begin time.Time, stalls chan<- Stall, quit <-chan struct{}) {
	for {
		select {
		case <-quit:
			return
		default:
		}
		due := b.Now().Add(watchEvery)
		b.Sleep(watchEvery)
		if now := b.Now(); now.Sub(due) > watchFloor {
			select {
			case stalls <- Stall{due.Sub(begin), now.Sub(begin)}:
			case <-quit:
				return
			}
		}
	}
}

// sleptFor returns for how many nanoseconds this machine has been suspended since its start: the clock of what is
// measured stands still meanwhile (clock_gettime(2), CLOCK_BOOTTIME and CLOCK_MONOTONIC). What is not known counts as
// never.
func sleptFor() int64 {
	var boot, running unix.Timespec
	err := cmp.Or(unix.ClockGettime(unix.CLOCK_MONOTONIC, &running), unix.ClockGettime(unix.CLOCK_BOOTTIME, &boot))
	if err != nil {
		return 0
	}
	return boot.Nano() - running.Nano()
}
