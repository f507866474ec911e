package directory

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"tandem/cli/backup/manifest"
)

// ErrNoBackup means that a directory has neither a manifest nor any other file of a backup.
var ErrNoBackup = errors.New("no backup")

// harmless lists the entries that a directory may have before its first backup. lost+found exists if the directory is a
// mount point.
var harmless = []string{lockName, offsiteName, StagingLock, manifest.TempName, "lost+found"}

// Dir is an open and locked backup directory. It stays the same directory if it is renamed, or another takes its name.
type Dir struct {
	*os.Root
	lock *os.File
}

// Close releases the directory and its lock.
func (d Dir) Close() {
	unlock(d.lock)
	_ = d.Root.Close() // it has nothing to flush
}

// unlock releases and closes a lock. Closing alone would leave it with a child process that is just being started.
func unlock(file *os.File) {
	_ = syscall.Flock(int(file.Fd()), syscall.LOCK_UN)
	_ = file.Close()
}

// Read returns the manifest of the backup in a directory.
func Read(dir *os.Root) (manifest.Manifest, error) {
	// List the directory before reading the manifest. A new backup writes its manifest before any shard file, so in
	// this order a backup that is just starting is not mistaken for one that has lost its manifest.
	entries, err := list(dir)
	if err != nil {
		return manifest.Manifest{}, err
	}

	m, err := manifest.Read(dir)
	if !errors.Is(err, os.ErrNotExist) {
		return m, err
	}
	if slices.ContainsFunc(entries, manifest.IsFileName) {
		return m, fmt.Errorf("%w: %s: missing", manifest.ErrCorrupt, filepath.Join(dir.Name(), manifest.Name))
	}

	return m, fmt.Errorf("%w in %s: it has no %s", ErrNoBackup, dir.Name(), manifest.Name)
}

// OpenToRead opens a directory for a restore or a verification. Until it is closed, a running backup deletes no file
// that a manifest has listed since.
func OpenToRead(path string) (Dir, error) {
	root, err := os.OpenRoot(path)
	if err != nil {
		return Dir{}, err
	}

	self, err := manifest.Open(root, ".", os.O_RDONLY)
	if err != nil {
		return Dir{}, errors.Join(err, root.Close())
	}
	_ = syscall.Flock(int(self.Fd()), syscall.LOCK_SH) // without locks, the reader may get manifest.ErrPruned

	return Dir{root, self}, nil
}

// OpenToWrite locks a directory for a run of the backup, and creates it if necessary. It also returns the manifest,
// which is the zero value if the backup is new.
func OpenToWrite(path string) (Dir, manifest.Manifest, error) {
	root, err := os.OpenRoot(path)
	if errors.Is(err, os.ErrNotExist) {
		if err = create(path); err == nil {
			root, err = os.OpenRoot(path)
		}
	}
	if err != nil {
		return Dir{}, manifest.Manifest{}, err
	}

	// Check the directory before locking it, so that no lock file is left in a directory that is used for something
	// else.
	if _, err = Read(root); errors.Is(err, ErrNoBackup) {
		err = checkEmpty(root)
	}

	dir := Dir{Root: root}
	var m manifest.Manifest
	if err == nil {
		dir.lock, err = lock(root)
	}
	if err == nil {
		handOver(root)
		m, err = resume(root)
	}
	if err != nil {
		dir.Close()
		return Dir{}, m, err
	}

	return dir, m, nil
}

// resume returns the manifest of a locked directory, after removing what was not committed.
func resume(dir *os.Root) (manifest.Manifest, error) {
	m, err := Read(dir)
	if errors.Is(err, ErrNoBackup) {
		return m, nil
	}

	Discard(dir)

	// Verify the files that this run will extend, because lines appended to a corrupt file could never be restored.
	for _, f := range m.Current {
		err = errors.Join(err, CheckFile(dir, f))
	}
	if err == nil {
		_, err = Trim(dir)
	}

	return m, err
}

// handOver gives the backup's owner the files that belong to root: the lock, if root has just created it, and what
// root wrote with an earlier release.
func handOver(dir *os.Root) {
	entries, _ := list(dir) // the next listing reports a failure
	for _, name := range entries {
		info, err := dir.Lstat(name)
		if err != nil || !info.Mode().IsRegular() || name != lockName && !manifest.IsFileName(name) {
			continue
		}

		// A file with another link may be part of something else.
		if stat := info.Sys().(*syscall.Stat_t); stat.Uid != 0 || stat.Nlink > 1 {
			continue
		}
		_ = inherit(dir, name) // opening the file reports a failure later
	}
}

// inherit applies manifest.Inherit to an entry of the directory.
func inherit(dir *os.Root, name string) error {
	file, err := manifest.Open(dir, name, os.O_RDONLY)
	if err != nil {
		return err
	}
	manifest.Inherit(dir, file)

	return file.Close()
}

// create makes a private directory and its missing parents, durably.
func create(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}

	existing := dir
	for _, err := os.Stat(existing); errors.Is(err, os.ErrNotExist); _, err = os.Stat(existing) {
		existing = filepath.Dir(existing)
	}
	if err = os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for made := dir; made != existing; made = filepath.Dir(made) {
		parent, err := os.Open(filepath.Dir(made))
		if err == nil {
			err = errors.Join(parent.Sync(), parent.Close())
		}
		if err != nil {
			return err
		}
	}

	return nil
}

// checkEmpty fails if a directory has entries other than the harmless ones.
func checkEmpty(dir *os.Root) error {
	entries, err := list(dir)
	for _, name := range entries {
		if !slices.Contains(harmless, name) {
			return fmt.Errorf("%s is not empty and has no backup: it contains %q; choose a new or empty directory",
				dir.Name(), name)
		}
	}

	return err
}

// list returns the names in a directory, in order.
func list(dir *os.Root) ([]string, error) {
	self, err := manifest.Open(dir, ".", os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer self.Close()

	names, err := self.Readdirnames(0)
	slices.Sort(names)

	return names, err
}

// lockName is the empty file that a running backup locks. The lock is released when the process exits or is killed.
const lockName = "lock"

// A backup tries the lock several times before it concludes that another backup is running, because IsLocked in another
// process also takes the lock for an instant.
const (
	lockAttempts = 5
	lockPause    = 20 * time.Millisecond
)

// lock takes the directory's lock, which lasts until the returned file is closed.
func lock(dir *os.Root) (*os.File, error) {
	file, err := manifest.Open(dir, lockName, os.O_RDWR|os.O_CREATE)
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
		return nil, fmt.Errorf("another backup is running in %s", dir.Name())
	}

	return nil, fmt.Errorf("lock %s: %w", file.Name(), err)
}

// IsLocked reports whether a backup is running in a directory. It writes nothing.
func IsLocked(dir *os.Root) bool {
	file, err := manifest.Open(dir, lockName, os.O_RDONLY)
	if err != nil {
		return false
	}
	defer unlock(file)

	return isContended(file, syscall.LOCK_SH)
}

// isContended tries to lock a file in the given mode, and reports whether another lock prevents that.
func isContended(file *os.File, mode int) bool {
	return errors.Is(syscall.Flock(int(file.Fd()), mode|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}
