//go:build !linux

package command

// writeLimit returns how much can be written without blocking, once there is room: PIPE_BUF of macOS.
func writeLimit(pipe) int { return 512 }
