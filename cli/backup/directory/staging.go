package directory

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"tandem/cli/backup/manifest"
)

// StagingLock is the file that marks a directory as a temporary copy, and that is locked while the copy is in use. It
// is created first and deleted last, so a kill leaves a directory that is marked or empty.
const StagingLock = "staging.lock"

// Stage makes an empty, private directory for a temporary copy of the backup in source, or takes over one that a killed
// process has left. remove deletes it.
func Stage(source, path string) (remove func(), err error) {
	err = os.Mkdir(path, 0o700)
	isNew := err == nil
	if errors.Is(err, os.ErrExist) {
		err = checkStaging(source, path)
	}
	if err != nil {
		return nil, err
	}

	held, err := lockStaging(path, isNew)
	if err != nil {
		return nil, err
	}
	if err = clearStaging(path); err != nil {
		unlock(held)
		return nil, err
	}

	return func() {
		if clearStaging(path) == nil {
			_ = os.Remove(held.Name()) // the next run deletes whatever remains
		}
		unlock(held)
		_ = os.Remove(path)
	}, nil
}

// checkStaging fails unless an existing path is ours to delete. Its parent is usually writable by all users.
func checkStaging(source, path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	entries, err := os.ReadDir(path)
	original, _ := os.Stat(source) // the copy reports a failure

	isOurs := info.IsDir() && int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid() && info.Mode().Perm() == 0o700
	others := slices.DeleteFunc(slices.Clone(entries), isCopied)
	isTemporary := len(entries) == 0 || (len(others) == 1 && others[0].Name() == StagingLock)
	if err != nil || !isOurs || !isTemporary || os.SameFile(info, original) {
		return fmt.Errorf("%s exists, and may be more than this user's temporary copy; delete it, or choose another", path)
	}

	return nil
}

// lockStaging marks and locks a directory. Child processes inherit the lock, because one that outlives a killed parent
// is still reading the copy.
func lockStaging(path string, isNew bool) (*os.File, error) {
	file, err := os.OpenFile(filepath.Join(path, StagingLock), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}

	err = syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	opened, _ := file.Stat()
	current, _ := os.Stat(file.Name()) // a run that was just ending has deleted the opened file

	switch {
	case errors.Is(err, syscall.EWOULDBLOCK) || !os.SameFile(opened, current):
		err = fmt.Errorf("%s exists, and another run or its restic is using it", path)
	case err != nil && !isNew: // on a file system without locks, only creating the directory shuts out other runs
		err = fmt.Errorf("%s exists, and cannot be locked: %w; delete it unless another run is using it", path, err)
	default:
		_, err = unix.FcntlInt(file.Fd(), unix.F_SETFD, 0)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}

	return file, nil
}

func clearStaging(path string) error {
	entries, err := os.ReadDir(path)
	for _, entry := range entries {
		if name := filepath.Join(path, entry.Name()); isCopied(entry) {
			err = errors.Join(err, os.Remove(name))
		}
	}

	return err
}

// isCopied reports whether Copy could have written an entry.
func isCopied(entry os.DirEntry) bool {
	name := entry.Name()

	return name == manifest.Name || name == manifest.TempName || manifest.IsFileName(name)
}
