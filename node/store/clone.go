package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"golang.org/x/sys/unix"
)

// copyStep is how many bytes of a copy are written between syncs, so that the WAL's syncs never wait for more.
const copyStep = 4 << 20

// unlinkable has, by name, the files that must be copied because a hard link was refused, as it always is on some file
// systems. They are open, so they stay readable if a compaction removes them.
type unlinkable map[string]*os.File

func closeAll(files unlinkable) {
	for _, f := range files {
		f.Close()
	}
}

// cloneFiles gives another directory the files of a database or an extract, as hard links or else as copies.
func cloneFiles(from, to string) error {
	files, err := listFiles(from, clonedFile)
	if err != nil {
		return err
	}
	var own []string
	for _, name := range files {
		if !IsForeignLog(from, name) {
			own = append(own, name)
		}
	}

	refused := unlinkable{}
	defer closeAll(refused)

	if err := linkFiles(from, to, own, refused); err != nil {
		return err
	}

	return copyFiles(refused, to, nil)
}

// listFiles returns the names of the regular files in dir that match a pattern.
func listFiles(dir string, pattern *regexp.Regexp) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if entry.Type().IsRegular() && pattern.MatchString(entry.Name()) {
			names = append(names, entry.Name())
		}
	}

	return names, err
}

// linkFiles hard-links the named files into another directory, except those that are there already. It adds those that
// it cannot link to refused.
func linkFiles(from, to string, names []string, refused unlinkable) error {
	var errs []error
	for _, name := range names {
		if refused[name] != nil {
			continue
		}

		path := filepath.Join(from, name)
		if err := os.Link(path, filepath.Join(to, name)); err == nil || errors.Is(err, fs.ErrExist) {
			continue
		}

		f, err := os.Open(path)
		switch {
		case err == nil:
			refused[name] = f
		case errors.Is(err, fs.ErrNotExist): // RocksDB has just removed it
		default:
			errs = append(errs, err)
		}
	}

	return errors.Join(errs...)
}

// copyFiles writes synced copies into dir, and signals progress, unless it is nil, after each step. It returns ErrFull
// unless they fit with a margin, which keeps a large copy from using up Reserve and making writes wait.
func copyFiles(files unlinkable, dir string, progress chan<- struct{}) error {
	var need uint64
	for _, source := range files {
		if info, err := source.Stat(); err == nil {
			need += uint64(info.Size())
		}
	}
	need += min(need, 2*Reserve.maxBytes)

	var disk unix.Statfs_t
	_ = unix.Statfs(dir, &disk) // a disk of unknown size sets no limit
	if free, size := fileSystemBytes(&disk); size > 0 && free < need {
		return fmt.Errorf("%w: no space left: %d KiB are free in %s, but without hard links a copy needs %d KiB",
			ErrFull, free>>10, dir, need>>10)
	}

	for name, source := range files {
		target, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
		if err != nil {
			return err
		}

		for atEnd := false; !atEnd && err == nil; {
			var n int64
			n, err = io.Copy(target, io.LimitReader(source, copyStep))
			err = errors.Join(err, target.Sync())
			atEnd = n < copyStep
			if progress != nil {
				progress <- struct{}{}
			}
		}
		if err = errors.Join(err, target.Close()); err != nil {
			return fmt.Errorf("copying %s, because a hard link was refused: %w", source.Name(), err)
		}
	}

	return nil
}

// linkedCopyPrefix starts the name of each directory that LinkedCopy creates.
const linkedCopyPrefix = "look-"

// LinkedCopy creates a copy of a data directory's database in a new subdirectory, with cloneFiles, and returns its
// path. Opening and writing to the copy does not change the original. The path may be set even if there is an error.
func LinkedCopy(dir string) (string, error) {
	if _, err := checkFormat(dir, NewOptions()); err != nil {
		return "", err
	}

	linked, err := os.MkdirTemp(dir, linkedCopyPrefix)
	if err != nil {
		return "", err
	}

	return linked, cloneFiles(dir, linked)
}
