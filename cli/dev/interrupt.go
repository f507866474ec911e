package dev

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"tandem/internal/host"
	"tandem/internal/proc"
)

// ErrInterrupted marks work that was aborted by a signal, or because nothing reads the output any more.
var ErrInterrupted = errors.New("ended early")

// TellFor is how long Tell waits for its write to standard error to complete.
const TellFor = time.Second

// Tell prints to standard error. It gives up waiting after TellFor, so that a stopped terminal or a full pipe cannot
// keep a cluster from being stopped.
func Tell(format string, a ...any) {
	written := make(chan struct{})
	go func() {
		fmt.Fprintf(os.Stderr, format, a...)
		close(written)
	}()

	host.Await(written, TellFor)
}

// Warn is like Tell, but prefixes the message with the program's name.
func Warn(format string, a ...any) { Tell("%s: %s", proc.Program(), fmt.Sprintf(format, a...)) }

// UntilStopped returns a context that ends at the first termination signal, or when stdout or stderr loses its reader.
// At a second SIGINT or SIGTERM, the process exits with exitCode, and its guards kill the clusters that it started.
func UntilStopped(exitCode int) context.Context {
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)

	// Do not catch SIGHUP if the process was started with it ignored, as under nohup(1).
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(signals, syscall.SIGHUP)
	}

	// Catch and discard SIGPIPE and SIGXFSZ, so that a broken pipe or an oversized file fails the write instead of
	// killing the process before it has cleaned up.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE, syscall.SIGXFSZ)

	closed := make(chan string, 2)
	go awaitClosed(1, "standard output", closed)
	go awaitClosed(2, "standard error", closed)

	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		watchSignals(signals, closed, cancel)
		os.Exit(exitCode) // killing the cluster from here would let the other goroutines report that as a crash
	}()

	return ctx
}

// watchSignals calls cancel at the first signal or closed output, and returns at the second signal. A closed output
// does not count as a signal, because one Ctrl-C in a pipeline causes both, in either order.
func watchSignals(signals <-chan os.Signal, closed <-chan string, cancel context.CancelFunc) {
	select {
	case s := <-signals:
		cancel()
		Warn("%s: stopping; press Ctrl-C once more to exit immediately\n", s)
	case name := <-closed:
		cancel()
		Warn("%s was closed: stopping\n", name)
		<-signals
	}

	for <-signals == syscall.SIGHUP { // when a terminal closes, both the kernel and the shell may send one
	}
}

// awaitClosed sends name on the channel closed when fd has no reader left. It uses poll(2) rather than waiting for a
// write to fail, because the next write may not happen for a long time.
func awaitClosed(fd int32, name string, closed chan<- string) {
	for {
		polled := []unix.PollFd{{Fd: fd}}
		_, err := unix.Poll(polled, -1)
		if errors.Is(err, unix.EINTR) {
			continue
		}

		if err == nil && polled[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0 {
			closed <- name
		}
		return
	}
}
