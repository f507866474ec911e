package front

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

const (
	handshakeWait  = 5 * time.Millisecond // for TCP handshakes that have begun, on a local network
	backlogTimeout = time.Second          // for the connections in the backlog to be accepted
)

// EmptyBacklog prepares a listener for being closed. Linux resets the connections that wait in the backlog of a closed
// listener, and their clients may have sent a request by then, which a proxy must not repeat. So it first drops new
// SYNs and waits until the backlog is empty. A client whose SYN was dropped sends it again after a second and is then
// refused, which is safe to retry elsewhere. If the kernel does not support this, the listener stays as it is.
//
// Multipath TCP sockets take no filter, so the program must be built with multipathtcp=0.
func EmptyBacklog(listener net.Listener) {
	tcp, isTCP := listener.(*net.TCPListener)
	if !isTCP {
		return
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return
	}

	_ = raw.Control(func(fd uintptr) {
		if dropSYNs(int(fd)) != nil {
			return
		}

		for end := time.Now().Add(backlogTimeout); time.Now().Before(end); {
			time.Sleep(handshakeWait)

			// For a listener, Unacked is the length of the backlog.
			info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
			if err != nil || info.Unacked == 0 {
				return
			}
		}
	})
}

// dropSYNs attaches a socket filter, which sees each segment from its TCP header on.
func dropSYNs(fd int) error {
	const (
		flagsOffset = 13
		syn         = 0x02
		keepAll     = 0xffffffff
	)

	program := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: flagsOffset},
		{Code: unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K, K: syn, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
		{Code: unix.BPF_RET | unix.BPF_K, K: keepAll},
	}

	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER,
		&unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]})
}
