package rig

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"tandem/internal/proc"
)

// The numbers of open files that a run needs besides its connections.
const (
	BaseFiles  = 16 // in every run: outputs, reports, DNS lookups and the Go runtime
	proxyFiles = 13 // per ordered pair of processes in bench's own cluster: a proxy's listener and connections
	childFiles = 4  // per process in bench's own cluster: logs and text-port connections
)

const (
	defaultConnections = 4096 // used if --connections is 0, unless the limit of open files is too low
	minConnections     = 8    // a run is rejected if the limit of open files allows fewer connections
)

// FilesNeeded returns how many files a run opens besides its connections. nodes is the size of the cluster that bench
// starts for the run, or 0 if it starts none.
func FilesNeeded(nodes int) int {
	if nodes == 0 {
		return BaseFiles
	}

	return BaseFiles + proxyFiles*nodes*nodes + childFiles*(nodes+1)
}

// Connections returns how many connections a run may open, given the number wanted (0 for the default) and the files
// reserved for other uses. If the limit of open files allows fewer than the default, reduced is a message that says so.
func Connections(wanted, reserved int) (n int, reduced string, err error) {
	limit, err := MaxOpenFiles()
	if err != nil {
		return 0, "", err
	}
	return connectionsWithin(wanted, reserved, limit)
}

func connectionsWithin(wanted, reserved int, limit uint64) (n int, reduced string, err error) {
	room := int(min(limit, 1<<30)) - reserved

	switch {
	case wanted < 0:
		return 0, "", fmt.Errorf("%w: --connections %d: expected a number of at least 1", ErrSettings, wanted)
	case wanted > room || room < minConnections:
		needed := max(wanted, minConnections)
		return 0, "", fmt.Errorf("%w: --connections %d needs %d open files, but the limit is %d (ulimit -n): "+
			"use at most %d connections, or raise the limit", ErrSettings, needed, needed+reserved, limit, max(0, room))
	case wanted > 0:
		return wanted, "", nil
	case room < defaultConnections:
		return room, fmt.Sprintf("at most %d connections, because the limit is %d open files (ulimit -n)", room, limit), nil
	}

	return defaultConnections, "", nil
}

// MaxOpenFiles returns this process's limit of open files. Go raises the soft limit to the hard one at startup.
func MaxOpenFiles() (uint64, error) {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 0, fmt.Errorf("read the limit of open files: %w", err)
	}

	return limit.Cur, nil
}

// Measured memory use of a run. The figures err on the low side, so that no feasible run is rejected.
const (
	bytesPerOperation = 1200 // to record an operation in a history and check it
	bytesPerUser      = 250
)

// MemoryNeeded estimates the memory of a run in bytes. check is whether the run records histories.
func MemoryNeeded(operations float64, users uint64, check bool) float64 {
	need := float64(users) * bytesPerUser
	if check {
		need += (operations + 2*float64(users)) * bytesPerOperation // each user is also created and read back
	}

	return need
}

// CheckMemory rejects a run that needs more bytes than are available, since the kernel would kill bench before it wrote
// a report.
func CheckMemory(need, available float64) error {
	if need <= available {
		return nil
	}

	return fmt.Errorf("%w: the run needs about %.1f GiB of memory, but %.1f GiB are free: "+
		"lower --rate, --duration or --records, or use --no-check", ErrSettings, need/(1<<30), available/(1<<30))
}

// AvailableMemory returns how many bytes this process can allocate.
func AvailableMemory() float64 {
	meminfo, _ := os.ReadFile("/proc/meminfo") // if unreadable, only the cgroup's limit applies
	return freeMemory(string(meminfo), proc.MemoryLimit())
}

// freeMemory returns the free memory and swap in the text of /proc/meminfo, capped at the cgroup's limit.
func freeMemory(meminfo string, limit int64) float64 {
	bytes := map[string]float64{}
	for line := range strings.Lines(meminfo) {
		fields := strings.Fields(line)
		if len(fields) < 2 {
			continue
		}
		if kib, err := strconv.ParseFloat(fields[1], 64); err == nil {
			bytes[fields[0]] = kib * 1024
		}
	}

	available, ok := bytes["MemAvailable:"]
	if !ok {
		return min(1<<60, float64(limit))
	}

	return min(available+bytes["SwapFree:"], float64(limit))
}
