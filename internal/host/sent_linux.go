package host

import (
	"net"

	"golang.org/x/sys/unix"
)

// Sent returns how many bytes have been written to a TCP connection, and how many of them the other machine has
// acknowledged. The bytes of TLS count too. Both are 0 if the kernel does not tell.
func Sent(conn net.Conn) (written, acknowledged uint64) {
	socket := conn
	if secured, ok := conn.(interface{ NetConn() net.Conn }); ok {
		socket = secured.NetConn()
	}
	tcp, ok := socket.(*net.TCPConn)
	if !ok {
		return 0, 0
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return 0, 0
	}

	_ = raw.Control(func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			written = info.Bytes_sent - info.Bytes_retrans + uint64(info.Notsent_bytes)
			acknowledged = info.Bytes_acked
		}
	})

	return written, acknowledged
}
