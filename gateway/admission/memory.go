package admission

import (
	"runtime"
	"time"

	"tandem/internal/proc"
)

const (
	connectionBytes     = 32 << 10 // stack and heap per busy connection
	freeConnections     = 4096     // the number of connections that the base memory limit allows for
	connectionStep      = 512      // the connection count is rounded down to a multiple of this
	memoryCheckInterval = time.Second / 2
)

// AdjustMemoryLimit is the loop that raises the runtime's memory limit above base while there are very many
// connections. If the memory that they use reached the limit, the garbage collector would run continuously and take
// half of the CPU.
func AdjustMemoryLimit(gcPercent int, base int64) {
	allowed := 0
	for range time.Tick(memoryCheckInterval) {
		extra := max(runtime.NumGoroutine()-freeConnections, 0) / connectionStep * connectionStep
		if extra != allowed {
			allowed = extra
			proc.TuneRuntime(gcPercent, base+int64(extra)*connectionBytes, 0)
		}
	}
}
