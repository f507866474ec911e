package admission

import (
	"runtime"
	"time"

	"tandem/wire/proc"
)

const (
	connectionBytes = 32 << 10 // of stack and heap that a goroutine with a busy connection keeps
	freeConnections = 4096     // whose memory the base limit includes
	connectionStep  = 512      // the limit changes by so many connections at a time
	fitMemoryEvery  = time.Second / 2
)

// AdjustMemoryLimit is the loop that raises the runtime's memory limit while there are very many connections. If what they keep
// reached the limit, the collector would run without pause and take half of the CPU, just when it is needed most.
func AdjustMemoryLimit(gcPercent int, base int64) {
	allowed := 0
	for range time.Tick(fitMemoryEvery) {
		extra := max(runtime.NumGoroutine()-freeConnections, 0) / connectionStep * connectionStep
		if extra != allowed {
			allowed = extra
			proc.TuneRuntime(gcPercent, base+int64(extra)*connectionBytes, 0)
		}
	}
}
