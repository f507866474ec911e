//go:build !linux

package host

import "time"

var started = time.Now()

// Clock returns nanoseconds on a monotonic clock, which may stand still while the machine is suspended. That is safe
// for a client, which holds no lease. Nodes run only on Linux.
func Clock() int64 { return int64(time.Since(started)) + 1 }
