package peer

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"tandem/wire/certs"
)

// smallBuffers returns both ends of a connection whose kernel buffers hold little.
func smallBuffers(t *testing.T) (ours, theirs net.Conn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if ours, err = connect(listener.Addr().String(), time.Minute, "", certs.Source{}, Options{}); err != nil {
		t.Fatal(err)
	}
	if theirs, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = errors.Join(ours.Close(), theirs.Close()) })

	if err := errors.Join(ours.(*net.TCPConn).SetWriteBuffer(16<<10), theirs.(*net.TCPConn).SetReadBuffer(64<<10)); err != nil {
		t.Fatal(err)
	}
	return ours, theirs
}

func TestAWriteOutlastsItsTimeoutOnlyWhileThePeerReads(t *testing.T) {
	const timeout = time.Second
	for name, reads := range map[string]bool{"a slow peer": true, "a frozen peer": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ours, theirs := smallBuffers(t)
			go func() {
				for err := error(nil); reads && err == nil; time.Sleep(timeout / 20) {
					_, err = io.CopyN(io.Discard, theirs, 64<<10)
				}
			}()

			began := time.Now()
			_ = ours.SetWriteDeadline(began.Add(timeout))
			err := Write(ours, make([]byte, 2<<20), timeout)
			if took := time.Since(began); took < timeout || (err == nil) != reads || (err != nil && !errors.Is(err, os.ErrDeadlineExceeded)) {
				t.Errorf("got %v after %v", err, took)
			}
		})
	}
}
