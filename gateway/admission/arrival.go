package admission

import (
	"net"
	"net/http"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Peer is the state that admission control keeps for a client's connection. Its times are in ns on the boot-time clock
// (host.Clock).
type Peer struct {
	socket      syscall.RawConn
	RespondedAt int64 // when the connection's last response was written; 0 before the first
	RejectedAt  int64 // when the last request was rejected for overload; 0 if it was not rejected
}

// peerAddr is the local address of a client's connection, with the connection's Peer attached. A handler has no other
// way to reach the Peer: net/http does not expose the connection, which is also wrapped for connection limits and TLS,
// but it does expose the local address.
type peerAddr struct {
	net.Addr
	state *Peer
}

// peerConn is a connection whose local address is a peerAddr.
type peerConn struct {
	*net.TCPConn
	local peerAddr
}

func (c peerConn) LocalAddr() net.Addr { return c.local }

// Listener gives each TCP connection a Peer.
type Listener struct{ net.Listener }

func (l Listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	tcp, isTCP := conn.(*net.TCPConn)
	if !isTCP {
		return conn, err
	}

	socket, _ := tcp.SyscallConn() // fails for a nil connection only
	local := peerAddr{Addr: tcp.LocalAddr(), state: &Peer{socket: socket}}

	return peerConn{TCPConn: tcp, local: local}, nil
}

// PeerOfRequest returns the connection state of a request that net/http serves. It returns nil for HTTP/2, where
// concurrent requests on one connection would race on that state.
func PeerOfRequest(r *http.Request) *Peer {
	if r.ProtoMajor != 1 {
		return nil
	}

	local, _ := r.Context().Value(http.LocalAddrContextKey).(peerAddr)
	return local.state
}

// PeerOfConn returns the state of a connection, or nil if it has none.
func PeerOfConn(conn net.Conn) *Peer {
	local, _ := conn.LocalAddr().(peerAddr)
	return local.state
}

// HasLeft reports whether a client has canceled its request, or closed its side of the connection. peer may be nil.
func HasLeft(r *http.Request, peer *Peer) bool {
	canceled := r.Context().Err() != nil
	if canceled || peer == nil {
		return canceled
	}

	ready := 0
	err := peer.socket.Control(func(fd uintptr) {
		ready, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0) // -1 after a signal
	})

	return ready > 0 || err != nil
}

// ArrivalTime returns when a request's last byte reached this machine, which is the time that its deadline is counted
// from. On a busy gateway, the request may since have waited in the listener's backlog, the socket's buffer and the Go
// runtime's queues.
func ArrivalTime(peer *Peer, wait IntakeWait, now int64) int64 {
	atIntake := now - wait.Duration
	if peer == nil {
		return atIntake
	}

	// Asking the kernel for the arrival time (below) costs a tenth of a request's CPU time. Skip it if the request
	// cannot have waited noticeably before it reached the Intake.
	isFirst := peer.RespondedAt == 0 // the connection may have waited in the listener's backlog
	followsClosely := atIntake-peer.RespondedAt < int64(noticeable)
	if !isFirst && (wait.complete || followsClosely) {
		return atIntake
	}

	waited := time.Duration(0)
	_ = peer.socket.Control(func(fd uintptr) { // fails only if the socket is closed
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			waited = time.Duration(info.Last_data_recv) * time.Millisecond
		}
	})

	// Waiting behind an earlier request on the same connection (pipelining) does not count against the deadline.
	return max(now-int64(waited), peer.RespondedAt)
}
