package command

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"tandem/internal/proc"
)

const (
	// writeGrace is how long a stopping command waits for a full pipe to accept more.
	writeGrace = time.Second

	// leaveGrace is how long a pipe's reader gets to end, because Ctrl-C reaches it at the same time as its writer.
	leaveGrace = 250 * time.Millisecond

	readerPollInterval = 100 * time.Millisecond
)

// ErrInterrupted ends a command after a signal.
var ErrInterrupted = errors.New("interrupted by a signal")

var (
	errOutputClosed  = errors.New("the output was closed")
	errOutputBlocked = errors.New("the output is not being read")
)

// CancelOnSignal returns a context that SIGINT, SIGTERM or SIGHUP cancels, with ErrInterrupted as its cause. A second
// SIGINT or SIGTERM kills the process. SIGHUP stays ignored if it is, as under nohup.
func CancelOnSignal() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(context.Background())

	stops, hangups := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(stops, syscall.SIGINT, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(hangups, syscall.SIGHUP) // never stopped: a closing terminal and its shell each send one
	}

	go func() {
		defer signal.Stop(stops)
		select {
		case <-stops:
		case <-hangups:
		case <-ctx.Done():
			return
		}
		cancel(ErrInterrupted)
		time.Sleep(proc.EchoWindow)
	}()

	return ctx, func() { cancel(nil) }
}

// NoteOnSignal prints a note if SIGINT, SIGTERM or SIGHUP arrives before release is called. The signal still kills the
// process: only then does a shell abandon its script, whose next step may rely on the awaited work.
func NoteOnSignal(log io.Writer, note string) (release func()) {
	signals := make(chan os.Signal, 1)
	for _, s := range []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP} {
		if !signal.Ignored(s) {
			signal.Notify(signals, s)
		}
	}

	go func() {
		for s := range signals {
			die := func() {
				signal.Reset(s)
				_ = syscall.Kill(os.Getpid(), s.(syscall.Signal)) // a process may always signal itself
			}
			time.AfterFunc(writeGrace, die) // log may be a full pipe
			fmt.Fprintf(log, "%s: %s\n", proc.Program(), note)
			die()
		}
	}()

	return func() {
		signal.Stop(signals)
		close(signals)
	}
}

// UntilStopped is CancelOnSignal for a command that must save its work however it is ended. The context also ends, with
// errOutputClosed, when the reader of one of the outputs has gone. It replaces those with writers on which a closed or
// full pipe can neither kill the command nor keep it from stopping.
func UntilStopped(outputs ...*io.Writer) (context.Context, context.CancelFunc) {
	signalled, release := CancelOnSignal()
	ctx, cancel := context.WithCancelCause(signalled)

	for _, stream := range outputs {
		if file, isFile := (*stream).(*os.File); isFile && isPipe(file) {
			// SIGPIPE cannot be the reason to stop, because a broken connection to the gateway raises it too.
			signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
			p := pipe{file, ctx, cancel}
			*stream = p
			go watchReader(p)
		}
	}

	return ctx, func() {
		cancel(nil)
		release()
	}
}

// isPipe reports whether a file leads to another process. Some shells and supervisors use sockets for that.
func isPipe(file *os.File) bool {
	info, err := file.Stat()
	return err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) != 0
}

// pipe is an output that another process reads.
type pipe struct {
	file *os.File
	ctx  context.Context
	stop context.CancelCauseFunc
}

// Write writes whole lines where it can, so that a command that gives up on a full pipe leaves no half line in it.
// It gives up once the command is stopping and the pipe has been full for writeGrace.
func (p pipe) Write(text []byte) (written int, err error) {
	for written < len(text) && err == nil {
		for waited := time.Duration(0); poll(p.file, unix.POLLOUT, readerPollInterval) == 0; {
			if p.ctx.Err() != nil {
				waited += readerPollInterval
			}
			if waited >= writeGrace {
				return written, errOutputBlocked
			}
		}

		chunk := text[written:min(written+writeLimit(p), len(text))]
		if end := bytes.LastIndexByte(chunk, '\n'); end >= 0 {
			chunk = chunk[:end+1]
		}
		var n int
		n, err = p.file.Write(chunk)
		written += n
	}

	if errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET) {
		p.stop(errOutputClosed)
		err = errOutputClosed
	}

	return written, err
}

// watchReader stops the command when the pipe's reader has gone. An idle command would not notice until it next writes.
func watchReader(p pipe) {
	for p.ctx.Err() == nil {
		if isReaderGone(p) {
			p.stop(errOutputClosed)
		}
		time.Sleep(readerPollInterval)
	}
}

// ReaderLeaves reports whether an output is a pipe whose reader has gone, or goes within leaveGrace.
func ReaderLeaves(out io.Writer) bool {
	p, isPipe := out.(pipe)
	for end := time.Now().Add(leaveGrace); isPipe && time.Now().Before(end); time.Sleep(leaveGrace / 10) {
		if isReaderGone(p) {
			return true
		}
	}

	return false
}

// isReaderGone asks for POLLOUT only because macOS reports nothing about a file for which no event was requested.
func isReaderGone(p pipe) bool { return poll(p.file, unix.POLLOUT, 0)&^unix.POLLOUT != 0 }

// poll waits for some events of a file, and returns those that occurred. The loss of a pipe's reader is always
// reported.
func poll(file *os.File, events int16, timeout time.Duration) int16 {
	asked := []unix.PollFd{{Events: events}}
	raw, err := file.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) {
			asked[0].Fd = int32(fd)
			_, _ = unix.Poll(asked, int(timeout.Milliseconds())) // if a signal interrupts it, the caller asks again
		})
	}
	if err != nil {
		return unix.POLLNVAL
	}

	return asked[0].Revents
}
