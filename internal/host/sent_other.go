//go:build !linux

package host

import "net"

// Sent returns 0 for a connection's written and acknowledged bytes, which it knows only on Linux.
func Sent(net.Conn) (written, acknowledged uint64) { return 0, 0 }
