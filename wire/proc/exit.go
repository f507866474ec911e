package proc

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// flushTimeout is how long a process waits for its log to be written before it exits or restarts.
const flushTimeout = 200 * time.Millisecond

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

	// SIGHUP would kill the new program before it calls Reloads, but an ignored signal stays ignored across exec. No
	// reload is lost, since the new program reads all settings anyway.
	signal.Ignore(syscall.SIGHUP)

	if err := syscall.Exec("/proc/self/exe", os.Args, os.Environ()); err != nil {
		return fmt.Errorf("restart process: %w", err)
	}
	return nil
}
