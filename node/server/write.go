package server

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"tandem/node/bus"
)

// nonBlockingWriter returns a function that writes as much as possible without blocking. It writes nothing if the
// connection has no file descriptor, as with TLS.
func nonBlockingWriter(raw net.Conn) func(frames []byte) (int, error) {
	socket, ok := raw.(syscall.Conn)
	if !ok {
		return func([]byte) (int, error) { return 0, nil }
	}
	file, fileErr := socket.SyscallConn()

	// The callback and its variables are shared by all writes, so that a write allocates nothing.
	var data []byte
	var sent int
	var err error
	writeOnce := func(fd uintptr) bool {
		sent, err = unix.Write(int(fd), data)
		return true
	}

	return func(frames []byte) (int, error) {
		if fileErr != nil {
			return 0, fileErr
		}

		data = frames
		if err := file.Write(writeOnce); err != nil {
			return 0, err
		}
		if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EINTR) {
			err = nil
		}

		return max(sent, 0), err
	}
}

// finishWrite writes frames for as long as the client makes progress, and reports the outcome on written.
func finishWrite(raw net.Conn, frames []byte, written chan<- error) {
	for len(frames) > 0 {
		_ = raw.SetWriteDeadline(time.Now().Add(bus.WriteStallTimeout))
		sent, err := raw.Write(frames)
		frames = frames[sent:]

		if errors.Is(err, os.ErrDeadlineExceeded) && sent > 0 {
			continue
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			err = fmt.Errorf("%w: no progress for %v", errSlowClient, bus.WriteStallTimeout)
		}
		if err != nil {
			written <- err
			return
		}
	}

	_ = raw.SetWriteDeadline(time.Time{})
	written <- nil
}
