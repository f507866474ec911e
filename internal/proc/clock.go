package proc

import (
	"errors"
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// UntilBeat returns the time from now until the clock next reaches a multiple of interval. Loops that schedule their
// ticks this way fire together, so an idle process wakes up once for all of them.
func UntilBeat(now int64, interval time.Duration) time.Duration {
	return interval - time.Duration(now)%interval
}

// timerSlack is how late the kernel may fire this process's timers. It is small compared with Tandem's tick
// intervals of 10 ms and more. With half this slack, nodes use 10% more CPU per created user.
const timerSlack = 2 * time.Millisecond

// slackEnv is set in the environment of a process whose timer slack CoarseTimers has already raised.
const slackEnv = "TANDEM_TIMER_SLACK_SET"

// CoarseTimers raises the timer slack (PR_SET_TIMERSLACK in prctl(2)) and re-executes the program in place. If that
// fails, the program continues unchanged.
//
// The Go runtime's monitor thread polls every 20 µs for goroutines blocked in system calls, and backs off only when it
// finds none. A busy server always has some, so the thread wakes about 4,000 times a second and wastes CPU. A larger
// slack makes it wake less often. The thread inherits its slack when it is created, before main runs, so the slack must
// be set before exec.
func CoarseTimers() {
	if _, ok := os.LookupEnv(slackEnv); ok {
		return
	}

	// Timer slack is per thread, so the same thread must set it and call exec.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	var fileLimit unix.Rlimit
	err := errors.Join(
		unix.Getrlimit(unix.RLIMIT_NOFILE, &fileLimit),
		setTimerSlack(uintptr(timerSlack)),
		os.Setenv(slackEnv, "1"))
	if err != nil {
		return
	}

	// Fall back to /proc/self/exe, which works even if the binary has been deleted.
	path, _ := os.Executable()
	for _, program := range [...]string{path, "/proc/self/exe"} {
		_ = syscall.Exec(program, os.Args, os.Environ())
	}

	// Exec failed. Restore the limit on open files: Go raises it at start-up, and syscall.Exec has lowered it again.
	_ = unix.Setrlimit(unix.RLIMIT_NOFILE, &fileLimit)
}
