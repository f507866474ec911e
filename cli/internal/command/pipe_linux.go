package command

import "golang.org/x/sys/unix"

// atomicWriteBytes is the most that Linux writes to a pipe either whole or not at all (PIPE_BUF).
const atomicWriteBytes = 4096

// writeLimit returns how much can be written without blocking, once there is room. An empty pipe accepts its whole
// capacity, which saves a fast reader from being woken for every page.
func writeLimit(p pipe) int {
	limit := atomicWriteBytes
	if raw, err := p.file.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			if unread, err := unix.IoctlGetInt(int(fd), unix.TIOCINQ); err == nil && unread == 0 {
				capacity, _ := unix.FcntlInt(fd, unix.F_GETPIPE_SZ, 0) // negative for a socket
				limit = max(limit, capacity)
			}
		})
	}

	return limit
}
