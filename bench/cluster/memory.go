package cluster

import (
	"fmt"
	"os"
	"strings"
)

// PeakMemory returns the peak resident bytes of each running process of the cluster in a directory, by name.
func PeakMemory(dir string) map[string]uint64 {
	peaks := map[string]uint64{}

	for _, child := range Running(dir) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", child.PID)) // it may have exited
		_, value, _ := strings.Cut(string(status), "VmHWM:")

		var kib uint64
		if _, err := fmt.Sscan(value, &kib); err == nil {
			peaks[child.Name] = kib << 10
		}
	}

	return peaks
}
