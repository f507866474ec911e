package main

import (
	"net"
	"net/http"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// peerState is what admission knows of a client's connection. Times are ns on the boot-time clock.
type peerState struct {
	socket   syscall.RawConn
	answered int64 // when its last response was written
	rejected int64 // likewise, if that was a rejection; else 0
}

// peerAddr is the local address of a client's connection. It carries the connection's state, because an address is all
// that passes through the wrappers for limits and TLS, and into net/http's requests.
type peerAddr struct {
	net.Addr
	state *peerState
}

type peerConn struct {
	*net.TCPConn
	local peerAddr
}

func (c peerConn) LocalAddr() net.Addr { return c.local }

// peerListener gives each TCP connection a peerState.
type peerListener struct{ net.Listener }

func (l peerListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	tcp, isTCP := conn.(*net.TCPConn)
	if !isTCP {
		return conn, err
	}

	socket, _ := tcp.SyscallConn() // fails for a nil connection only
	return peerConn{tcp, peerAddr{tcp.LocalAddr(), &peerState{socket: socket}}}, nil
}

// peerOf returns the state of the connection of a request that net/http serves. It is nil for HTTP/2, whose concurrent
// requests cannot share it.
func peerOf(r *http.Request) *peerState {
	if r.ProtoMajor != 1 {
		return nil
	}

	local, _ := r.Context().Value(http.LocalAddrContextKey).(peerAddr)
	return local.state
}

// arrival returns when a call's deadline begins: when the last of its bytes reached this machine. On a busy gateway it
// may since have waited in the listener's backlog, the socket's buffer and the runtime's queues.
func arrival(c *call, now int64) int64 {
	atIntake := now - c.waited.took
	if c.peer == nil {
		return atIntake
	}

	// Asking the kernel costs a tenth of a request, so it is left out where the answer is known.
	if answered := c.peer.answered; answered != 0 && (c.waited.whole || atIntake-answered < int64(noticeable)) {
		return atIntake
	}

	waited := time.Duration(0)
	_ = c.peer.socket.Control(func(fd uintptr) { // a closed socket has no client to be late for
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			waited = time.Duration(info.Last_data_recv) * time.Millisecond
		}
	})

	// A pipelined request's time begins when the one before it is answered.
	return max(now-int64(waited), c.peer.answered)
}
