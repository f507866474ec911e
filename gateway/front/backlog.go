package front

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

const (
	handshakeWait  = 5 * time.Millisecond // enough time for a TCP handshake to complete on a local network
	backlogTimeout = time.Second          // the longest wait for the connections in the backlog to be accepted
)

// EmptyBacklog prepares a listener for being closed, by dropping new SYNs and waiting until its backlog is empty.
// Closing a listener resets the connections in its backlog, whose clients may already have sent a request and cannot
// know whether it ran. In contrast, a client whose SYN was dropped resends it after a second and gets "connection
// refused", so it can safely retry elsewhere. If the kernel cannot filter SYNs, EmptyBacklog does nothing.
//
// Multipath TCP sockets do not support socket filters, so the program must be built with the GODEBUG setting
// multipathtcp=0.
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

// dropSYNs attaches a socket filter that drops every segment with the SYN flag. The filter's offsets count from the
// start of the TCP header.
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
