package directory

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// lockName is the empty file that a running backup locks. The lock is released when the process exits or is killed.
const lockName = "lock"

// A backup tries the lock several times before it concludes that another backup is running, because IsLocked in another
// process also takes the lock for an instant.
const (
	lockAttempts = 5
	lockPause    = 20 * time.Millisecond
)

// lock takes the directory's lock, which lasts until the returned file is closed.
func lock(dir string) (*os.File, error) {
	file, err := os.OpenFile(filepath.Join(dir, lockName), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}

	for range lockAttempts {
		if err = syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err == nil {
			return file, nil
		}
		time.Sleep(lockPause)
	}
	_ = file.Close() // nothing was written

	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, fmt.Errorf("another backup is running in %s", dir)
	}

	return nil, fmt.Errorf("lock %s: %w", file.Name(), err)
}

// IsLocked reports whether a backup is running in a directory. It writes nothing.
func IsLocked(dir string) bool {
	file, err := os.Open(filepath.Join(dir, lockName))
	if err != nil {
		return false
	}
	defer file.Close()

	return errors.Is(syscall.Flock(int(file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}
