package cluster

import (
	"io/fs"
	"path/filepath"
	"syscall"
)

// DiskUsage adds up the blocks that the file system has allocated to the files in a node's data directory.
func DiskUsage(dir string) (bytes uint64, files int, err error) {
	err = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		info, err := entry.Info()
		if err != nil {
			return nil // RocksDB has just deleted the file
		}
		if stat, ok := info.Sys().(*syscall.Stat_t); ok {
			bytes += uint64(stat.Blocks) * 512
			files++
		}
		return nil
	})

	return bytes, files, err
}
