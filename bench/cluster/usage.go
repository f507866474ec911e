package cluster

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"tandem/cli/dev"
)

// DiskUsage adds up the blocks that the file system has allocated to the files in directories.
func DiskUsage(dirs ...string) (bytes uint64, err error) {
	add := func(path string, _ fs.DirEntry, err error) error {
		var stat syscall.Stat_t
		if syscall.Lstat(path, &stat) == nil { // or else RocksDB has just deleted the file
			bytes += uint64(max(stat.Blocks*512, stat.Size)) // FUSE reports too few blocks for a new file
		}
		return err
	}

	for _, dir := range dirs {
		err = cmp.Or(err, filepath.WalkDir(dir, add))
	}
	return bytes, err
}

// clockTick is the unit of the times in /proc, which Linux fixes at 1/USER_HZ.
const clockTick = 10 * time.Millisecond

// CPUTime adds up the CPU time that the running processes of the cluster in a directory have used.
func CPUTime(dir string) (total time.Duration) {
	for _, child := range dev.Running(dir) {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", child.PID))

		// utime and stime are the 12th and 13th field after the name, which may contain spaces; see proc(5).
		fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
		for i := 11; i <= 12 && i < len(fields); i++ {
			ticks, _ := strconv.ParseInt(fields[i], 10, 64)
			total += time.Duration(ticks) * clockTick
		}
	}

	return total
}

// PeakMemory returns the peak resident bytes of each running process of the cluster in a directory, by name.
func PeakMemory(dir string) map[string]uint64 {
	peaks := map[string]uint64{}

	for _, child := range dev.Running(dir) {
		if peak := PeakMemoryOf(child.PID); peak > 0 {
			peaks[child.Name] = peak
		}
	}

	return peaks
}

// PeakMemoryOf returns the peak resident bytes of a process, or 0 if it has exited.
func PeakMemoryOf(pid int) uint64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, value, _ := strings.Cut(string(status), "VmHWM:")

	var kib uint64
	_, _ = fmt.Sscan(value, &kib)

	return kib << 10
}
