//go:build !linux

package command

// writeLimit returns how much can be written without blocking, once there is room: PIPE_BUF of macOS.
func writeLimit(pipe) int { return 512 }

// unreadBytes assumes that a pipe is full, because macOS does not tell its writer. A resumed feed may then repeat
// lines, but skips none.
func unreadBytes(pipe) int64 { return MaxPipeBytes }
