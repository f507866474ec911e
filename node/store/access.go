package store

import (
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"

	"tandem/node/wal"
)

// CheckAccess returns an error unless this process may read the store in dir, and write where a node has to.
func CheckAccess(dir string) error {
	names, _ := ListDir(dir) // the check of "." finds the cause

	for _, name := range append([]string{"."}, names...) {
		var mode uint32 = unix.R_OK
		switch {
		case name == "." || name == wal.DirName || name == "LOCK": // in the first two, a node creates files
			mode |= unix.W_OK
		case !isStoreFile(name): // it may belong to anyone
			continue
		}

		path := filepath.Join(dir, name)
		if err := unix.Faccessat(unix.AT_FDCWD, path, mode, unix.AT_EACCESS); err != nil {
			return &fs.PathError{Op: "access", Path: path, Err: err}
		}
	}

	return nil
}
