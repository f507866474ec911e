package loop

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

const mebibyte = 1 << 20

// footprint returns the MiB that running servers take on disk, below dir, and in memory.
func footprint(dir string, servers []int) (disk, memory float64, err error) {
	err = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		var file unix.Stat_t
		if err == nil {
			err = unix.Lstat(path, &file)
		}
		if errors.Is(err, fs.ErrNotExist) { // a server has just deleted it
			return nil
		}

		disk += float64(file.Blocks) * unix.S_BLKSIZE / mebibyte
		return err
	})
	if err != nil {
		return 0, 0, fmt.Errorf("measure the disk space: %w", err)
	}

	// The proportional set size counts memory that processes share only once, such as PostgreSQL's buffers.
	for _, pid := range servers {
		kib, err := readKiB(fmt.Sprintf("/proc/%d/smaps_rollup", pid), "Pss:")
		if err != nil {
			return 0, 0, fmt.Errorf("read the memory of process %d: %w", pid, err)
		}
		memory += float64(kib) / 1024
	}
	return disk, memory, nil
}

// readKiB returns the number after a label in a file of /proc.
func readKiB(path, label string) (kib int, err error) {
	text, err := os.ReadFile(path)
	if err == nil {
		_, rest, _ := strings.Cut(string(text), label)
		_, err = fmt.Sscan(rest, &kib)
	}
	return kib, err
}
