package proc

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// flushTimeout is how long a process waits for its log to be written before it exits or restarts.
const flushTimeout = 200 * time.Millisecond

// ExitUsage is the exit code for flags that cannot be parsed, and for any invalid setting of a process that has a
// --config file. A supervisor should not restart such a process.
const ExitUsage = 80

// ExitCode returns the exit code for a failure to start. Invalid settings give ExitUsage if there is a --config file,
// and 1 without one, as scripts for earlier releases expect. Any other failure gives 1. So does a settings error that
// comes from a failed system call, such as a port in use, because a restart may then succeed.
func ExitCode(files FileSettings, err error) int {
	var refused syscall.Errno
	if files.Config != "" && errors.Is(err, ErrSettings) && !errors.As(err, &refused) {
		return ExitUsage
	}
	return 1
}

// Exit flushes the log and exits with code.
func Exit(o Output, code int) {
	o.Flush(flushTimeout)
	os.Exit(code)
}

// StopIf prints err and exits with code 1, unless err is nil.
func StopIf(o Output, err error) {
	if err == nil {
		return
	}

	fmt.Fprintf(o, "%s: %v\n", o.program, err)
	o.Flush(flushTimeout)
	os.Exit(1)
}

// StopAs prints err and exits with code, unless err is nil.
func StopAs(o Output, err error, code int) {
	if err == nil {
		return
	}

	fmt.Fprintf(o, "%s: %v\n", o.program, err)
	o.Flush(flushTimeout)
	os.Exit(code)
}

// StartAnew restarts the program in place with the same arguments. It returns only if that fails.
func StartAnew(o Output) error {
	o.Flush(flushTimeout)

	// Ignore SIGHUP, which would otherwise kill the new program until it calls Reloads. A signal stays ignored across
	// exec. No reload is lost, since the new program reads all settings anyway.
	signal.Ignore(syscall.SIGHUP)

	if err := syscall.Exec("/proc/self/exe", os.Args, os.Environ()); err != nil {
		return fmt.Errorf("restarting the process: %w", err)
	}
	return nil
}
