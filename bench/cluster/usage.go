package cluster

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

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
