package directory

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"tandem/gateway/backup/manifest"
	"tandem/gateway/backup/shardfile"
)

// ErrNoBackup means that a directory has neither a manifest nor any other file of a backup.
var ErrNoBackup = errors.New("no backup")

// harmless lists the entries that a directory may have before its first backup. lost+found exists if the directory is a
// mount point.
var harmless = []string{lockName, manifest.TempName, "lost+found"}

// Read returns the manifest of the backup in a directory.
func Read(dir string) (manifest.Manifest, error) {
	// List the directory before reading the manifest. A new backup writes its manifest before any shard file, so in
	// this order a backup that is just starting is not mistaken for one that has lost its manifest.
	entries, err := os.ReadDir(dir)
	if err != nil {
		return manifest.Manifest{}, err
	}

	m, err := manifest.Read(dir)
	if !errors.Is(err, os.ErrNotExist) {
		return m, err
	}
	for _, entry := range entries {
		if manifest.IsFileName(entry.Name()) {
			return m, fmt.Errorf("%w: %s: missing", manifest.ErrCorrupt, filepath.Join(dir, manifest.Name))
		}
	}

	return m, fmt.Errorf("%w in %s: it has no %s", ErrNoBackup, dir, manifest.Name)
}

// Open prepares a directory for a run of the backup, and creates it if necessary. It returns the directory's lock,
// which the caller must close, and its manifest, which is the zero value if the backup is new.
func Open(dir string) (*os.File, manifest.Manifest, error) {
	// Check the directory before locking it, so that no lock file is left in a directory that is used for something
	// else.
	_, err := Read(dir)
	if errors.Is(err, ErrNoBackup) || errors.Is(err, os.ErrNotExist) {
		err = create(dir)
	}
	if err != nil {
		return nil, manifest.Manifest{}, err
	}

	locked, err := lock(dir)
	if err != nil {
		return nil, manifest.Manifest{}, err
	}

	m, err := Read(dir)
	if errors.Is(err, ErrNoBackup) {
		return locked, m, nil
	}

	// Verify the files that this run will extend, because lines appended to a corrupt file could never be restored.
	for _, f := range m.Current {
		err = errors.Join(err, shardfile.Check(dir, f))
	}
	if err == nil {
		err = Trim(dir)
	}
	if err != nil {
		return nil, m, errors.Join(err, locked.Close())
	}

	return locked, m, nil
}

// create makes a private directory, or accepts an empty one.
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
		if err = manifest.SyncDir(filepath.Dir(made)); err != nil {
			return err
		}
	}

	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if !slices.Contains(harmless, entry.Name()) {
			return fmt.Errorf("%s is not empty and has no backup: it contains %q; choose a new or empty directory", dir,
				entry.Name())
		}
	}

	return err
}

// Trim removes uncommitted data: it deletes shard files that the manifest does not list, and truncates the others to
// their listed lengths. The caller must hold the lock.
func Trim(dir string) error {
	m, err := manifest.Read(dir)
	if err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}

	// Make the current manifest durable before deleting anything. If a run crashed during a commit, a power loss could
	// otherwise bring back the previous manifest, which may need the deleted files.
	if err = manifest.SyncDir(dir); err != nil {
		return err
	}

	committed := map[string]int64{}
	for _, f := range manifest.Files(m) {
		committed[f.Name()] = f.Bytes
	}

	for _, entry := range entries {
		name := entry.Name()
		if !manifest.IsFileName(name) && name != manifest.TempName {
			continue
		}

		path := filepath.Join(dir, name)
		info, err := os.Stat(path)
		switch {
		case committed[name] == 0:
			err = os.Remove(path)
		case err == nil && info.Size() > committed[name]:
			err = os.Truncate(path, committed[name])
		}
		if err != nil {
			return err
		}
	}

	return nil
}
