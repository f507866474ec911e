package limits

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"tandem/wire/proc"
)

// What a run may open beside its connections.
const (
	BaseFiles  = 16 // outputs, reports, look-ups, the runtime's own
	laneFiles  = 13 // for each ordered pair of processes of an own cluster: a proxy's listener and connections
	childFiles = 4  // for each process of an own cluster: logs and lines of text
)

// usualConnections is how many requests may be under way at once where nothing else is said and open files allow for
// it.
const usualConnections = 4096

// leastConnections is how many must be possible at least: with fewer a run without a given number has no sense.
const leastConnections = 8

// FilesNeeded returns how many files a run opens beside its connections; nodes is that of its own cluster, 0 for none.
func FilesNeeded(nodes int) int {
	if nodes == 0 {
		return BaseFiles
	}
	return BaseFiles + laneFiles*nodes*nodes + childFiles*(nodes+1)
}

// Connections returns how many connections a run may have at once when so many are wanted (0: not said), so many
// other files are open and limit files are allowed; fewer tells why they are fewer than usual.
func Connections(wanted, others int, limit uint64) (n int, fewer string, err error) {
	room := int(min(limit, 1<<30)) - others
	switch {
	case wanted < 0:
		return 0, "", fmt.Errorf("%w: --connections %d: expected a number of at least 1", ErrSettings, wanted)
	case wanted > room || room < leastConnections:
		return 0, "", fmt.Errorf("%w: --connections %d needs %d open files and this process may have %d (ulimit -n): "+
			"expected at most %d connections, or a higher limit",
			ErrSettings, max(wanted, leastConnections), max(wanted, leastConnections)+others, limit, max(0, room))
	case wanted > 0:
		return wanted, "", nil
	case room < usualConnections:
		fewer = fmt.Sprintf("at most %d connections, since this process may have %d open files (ulimit -n)", room, limit)
		return room, fewer, nil
	}
	return usualConnections, "", nil
}

// MaxOpenFiles returns how many files this process may have open. Go has raised the soft limit to the hard one at the
// start.
func MaxOpenFiles() (uint64, error) {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 0, fmt.Errorf("the limit of open files: %w", err)
	}
	return limit.Cur, nil
}

// What a run keeps in memory, in bytes: measured, and rather too little, so that nothing is refused that would be
// possible.
const (
	keptOperation = 1200 // for each operation whose history is kept, and its check
	keptUser      = 250  // for each user
)

// MemoryNeeded returns how much memory a run of so many operations with so many users needs, in bytes.
func MemoryNeeded(operations float64, users uint64, check bool) float64 {
	need := float64(users) * keptUser
	if check {
		need += (operations + 2*float64(users)) * keptOperation // each user is created and read back
	}
	return need
}

// CheckMemory refuses a run that would need more memory than there is, in bytes; the machine would end it without a
// report.
func CheckMemory(need, there float64) error {
	if need <= there {
		return nil
	}
	return fmt.Errorf("%w: the histories of --rate times --duration operations and --records users "+
		"need about %.1f GiB of memory and %.1f GiB are free: expected less of them, or --no-check",
		ErrSettings, need/(1<<30), there/(1<<30))
}

// freeMemory returns how many bytes this process may take, from the text of /proc/meminfo and the memory limit of its
// cgroup. An empty text limits nothing.
func freeMemory(meminfo string, limit int64) float64 {
	there := map[string]float64{}
	for line := range strings.Lines(meminfo) {
		if words := strings.Fields(line); len(words) >= 2 {
			if kib, err := strconv.ParseFloat(words[1], 64); err == nil {
				there[words[0]] = kib * 1024
			}
		}
	}
	free, known := there["MemAvailable:"]
	if free += there["SwapFree:"]; !known {
		free = 1 << 60
	}
	return min(free, float64(limit))
}

// AvailableMemory returns how many bytes this process may take.
func AvailableMemory() float64 {
	meminfo, _ := os.ReadFile("/proc/meminfo") // what cannot be read limits nothing
	return freeMemory(string(meminfo), proc.MemoryLimit())
}

// trialSize is how many bytes are written to see whether a folder takes anything: more than most reports have.
const trialSize = 1 << 20

// CheckWritableDir makes a folder if it is not there, and writes a file into it and removes it again, so that a run
// does not end without its results.
func CheckWritableDir(flag, dir string) error {
	err := os.MkdirAll(dir, 0o755)
	var file *os.File
	if err == nil {
		file, err = os.CreateTemp(dir, ".trial-")
	}
	if err == nil {
		if _, err = file.Write(make([]byte, trialSize)); err == nil {
			err = file.Sync() // some file systems find out only then that they are full
		}
		_ = file.Close()
		_ = os.Remove(file.Name())
	}
	if err != nil {
		return fmt.Errorf("%w: %s %s: expected a folder that can be written to: %w",
			ErrSettings, flag, filepath.Clean(dir), err)
	}
	return nil
}
