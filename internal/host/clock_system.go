//go:build linux && !cgo

package host

import "golang.org/x/sys/unix"

// Clock returns nanoseconds on the boot-time clock, which is monotonic and keeps running while the machine is
// suspended.
func Clock() int64 {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		panic("host: read CLOCK_BOOTTIME: " + err.Error())
	}
	return t.Nano()
}
