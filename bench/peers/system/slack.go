package system

import (
	"fmt"
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// timerSlack is how late the kernel may fire a timer; see prctl(2). Tandem's programs choose this value for themselves.
const timerSlack = 2 * time.Millisecond

// slackVariable is set in the environment of a process that has raised its slack.
const slackVariable = "PEERS_TIMER_SLACK_SET"

// CoarsenTimers raises the timer slack of this program and of the servers that it starts. The Go runtime's monitor
// thread then wakes less often. That saves NATS about 30% of its CPU time per write; etcd and the clients save less.
// Tandem's servers raise their own slack, so without this call the comparison would favour them.
//
// The monitor thread inherits its slack before main runs, so the first call re-executes the program.
func CoarsenTimers() error {
	if os.Getenv(slackVariable) != "" {
		return nil
	}

	// Timer slack is set per thread, so the thread that sets it must also call exec.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	program, err := os.Executable()
	if err == nil {
		err = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0, 0, 0)
	}
	if err == nil {
		err = syscall.Exec(program, os.Args, append(os.Environ(), slackVariable+"=1"))
	}
	return fmt.Errorf("set the kernel's timer slack (prctl) for the servers: %w", err)
}
