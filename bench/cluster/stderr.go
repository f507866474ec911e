package cluster

import (
	"errors"
	"fmt"
	"os"
	"time"

	"tandem/wire/proc"
)

// ErrInterrupted marks work that was aborted by a signal, or because nothing reads the output any more.
var ErrInterrupted = errors.New("ended early")

// TellFor is how long Tell waits for its write to standard error to complete.
const TellFor = time.Second

// Tell prints to standard error. It gives up waiting after TellFor, so that a stopped terminal or a full pipe cannot
// block bench.
func Tell(format string, a ...any) {
	written := make(chan struct{})
	go func() {
		fmt.Fprintf(os.Stderr, format, a...)
		close(written)
	}()

	select {
	case <-written:
	case <-time.After(TellFor):
	}
}

// Warn is like Tell, but prefixes the message with the program's name.
func Warn(format string, a ...any) { Tell("%s: %s", proc.Program(), fmt.Sprintf(format, a...)) }
