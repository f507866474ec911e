//go:build !linux

package host

import "syscall"

// SmallSegments is a net.Dialer's Control that has an effect only on Linux.
func SmallSegments(_, _ string, _ syscall.RawConn) error { return nil }
