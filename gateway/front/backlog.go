package front

import (
	"errors"
	"fmt"
	"math"
	"net"
	"time"

	"golang.org/x/sys/unix"
)

const (
	handshakeWait  = 5 * time.Millisecond // enough time for a TCP handshake to complete on a local network
	backlogTimeout = time.Second          // the longest wait for the connections in the backlog to be accepted
	noInterface    = math.MaxInt32        // an index that no network interface has
)

// EmptyBacklog prepares a TCP listener for being closed, by refusing new connections and waiting until its backlog is
// empty. Closing a listener resets the connections in its backlog, whose clients may already have sent a request and
// cannot know whether it ran. In contrast, a client that gets "connection refused" can safely retry elsewhere.
//
// It binds the listener to an interface that does not exist, so that no SYN finds it, while handshakes that have begun
// still complete. Since Linux 5.7 that needs no privilege, unlike a socket filter. Multipath TCP passes a listener's
// options on to its connections, so the program must be built with the GODEBUG setting multipathtcp=0.
func EmptyBacklog(listener net.Listener) error {
	raw, err := listener.(*net.TCPListener).SyscallConn()
	if err != nil {
		return err
	}

	var bindErr, waitErr error
	err = raw.Control(func(fd uintptr) {
		if err := unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_BINDTOIFINDEX, noInterface); err != nil {
			bindErr = fmt.Errorf("refuse new connections, which needs Linux 5.7: %w", err)
		}
		waitErr = awaitAccepted(int(fd)) // even if connections keep arriving, this saves most
	})

	return errors.Join(err, bindErr, waitErr)
}

// awaitAccepted waits until a listener's backlog is empty.
func awaitAccepted(fd int) error {
	for end := time.Now().Add(backlogTimeout); ; {
		time.Sleep(handshakeWait)

		// For a listener, Unacked is the length of the backlog.
		info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil || info.Unacked == 0 {
			return err
		}
		if time.Now().After(end) {
			return fmt.Errorf("%d connections were not accepted within %v", info.Unacked, backlogTimeout)
		}
	}
}
