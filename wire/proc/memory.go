package proc

import (
	"math"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"golang.org/x/sys/unix"
)

// MemoryLimit returns the memory limit in bytes of this process's cgroup (v1 or v2) and its parents. If no limit can
// be read, it returns math.MaxInt64. Go's runtime follows a cgroup's CPU quota, but not its memory limit.
func MemoryLimit() int64 {
	limit, err := memlimit.FromCgroup()
	if err != nil {
		return math.MaxInt64
	}

	return int64(min(limit, math.MaxInt64))
}

// AvailableMemory returns the smaller of MemoryLimit and the machine's memory, or 0 if the latter is unknown.
func AvailableMemory() int64 {
	var machine unix.Sysinfo_t
	_ = unix.Sysinfo(&machine)

	return min(MemoryLimit(), int64(machine.Totalram)*int64(machine.Unit))
}

// fitHeap lowers the wanted heap limit so that the heap plus offHeap bytes stay within a memory limit.
func fitHeap(wanted, offHeap, limit int64) int64 {
	// Reserve a tenth for other memory: the binary, C stacks and socket buffers.
	room := limit - limit/10 - offHeap

	// Allow the heap a quarter of the limit even if room is smaller. A heap limit near zero would keep the garbage
	// collector running constantly, and a small database never uses all of offHeap.
	return min(wanted, max(room, limit/4))
}
