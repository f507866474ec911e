package status

import (
	"fmt"
	"os"
	"syscall"
	"time"

	"tandem/wire/textapi"
)

// ProcessUsage returns the values of process_cpu_seconds_total and process_resident_memory_bytes, for a gateway, which
// does not scrape the node's metrics. A value that cannot be read is 0.
func ProcessUsage() textapi.Usage {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // fails only for invalid arguments

	var virtualPages, residentPages int64
	if statm, err := os.ReadFile("/proc/self/statm"); err == nil {
		_, _ = fmt.Sscan(string(statm), &virtualPages, &residentPages)
	}

	return textapi.Usage{
		CPUSeconds:    time.Duration(used.Utime.Nano() + used.Stime.Nano()).Seconds(),
		ResidentBytes: residentPages * int64(os.Getpagesize()),
	}
}
