// Package scratch finds a place on a disk for large temporary files.
package scratch

import (
	"cmp"
	"os"

	"golang.org/x/sys/unix"
)

// Dir is like os.TempDir, but avoids a /tmp that is in memory, as on Debian 13. TMPDIR takes precedence.
func Dir() string { return cmp.Or(os.Getenv("TMPDIR"), firstOnDisk("/tmp", "/var/tmp")) }

// firstOnDisk returns the first directory that is writable and on a disk, or else the first of all.
func firstOnDisk(dirs ...string) string {
	for _, dir := range dirs {
		if inMemory, _ := InMemory(dir); !inMemory && unix.Access(dir, unix.W_OK|unix.X_OK) == nil {
			return dir
		}
	}

	return dirs[0]
}

// InMemory reports whether a path is on Linux's tmpfs or ramfs.
func InMemory(path string) (bool, error) {
	const tmpfs, ramfs = 0x01021994, 0x858458f6 // see statfs(2); package unix names them only on Linux

	var system unix.Statfs_t
	err := unix.Statfs(path, &system)
	kind := uint32(system.Type)

	return kind == tmpfs || kind == ramfs, err
}
