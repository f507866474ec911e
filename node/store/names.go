package store

// A data directory may also be a mount point or an account's home. So whatever moves, links or deletes a store goes by
// the names in this file, which must cover all that any release or its RocksDB creates there, and little else. RocksDB
// is held to them too (ownfiles.cc).

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"tandem/node/wal"
)

// fileNumber matches a number as RocksDB writes it in a name.
const fileNumber = `(\d{6}|[1-9]\d{6,})`

var (
	manifestFile = regexp.MustCompile(`^MANIFEST-` + fileNumber + `$`)
	tableFile    = regexp.MustCompile(`^` + fileNumber + `\.sst$`)
	logFile      = regexp.MustCompile(`^` + fileNumber + `\.log$`) // see IsForeignLog

	// databaseFile matches the names that show that a directory has a store. No new store is created beside one.
	databaseFile = regexp.MustCompile(`^(CURRENT|IDENTITY|(MANIFEST|OPTIONS)-` + fileNumber + `|` + fileNumber +
		`\.(sst|log)|` + wal.DirName + `)$`)

	// rocksFile also matches RocksDB's lock, its temporary files, and the info logs of earlier releases.
	rocksFile = regexp.MustCompile(databaseFile.String() + `|^(LOCK|LOG|LOG\.old\.\d{16}|(OPTIONS-)?` + fileNumber +
		`\.dbtmp)$`)

	// clonedFile matches the files that a clone of a database or of an extract needs.
	clonedFile = regexp.MustCompile(databaseFile.String() + `|^` + extractNote + `$`)

	// temporaryCopy matches the directories that os.MkdirTemp makes for copies of a store or of a shard.
	temporaryCopy = regexp.MustCompile(`^(` + extractPrefix + `|` + linkedCopyPrefix + `|` + SalvagePrefix + `)\d+$`)

	// leftoverFile matches the files in which "node accept-loss" saves the readable users of a shard.
	leftoverFile = regexp.MustCompile(`^left-of-\d+\.json(\.new|\.[\dT.]+Z)?$`)

	// noteNames are the files that a node keeps beside RocksDB's.
	noteNames = [...]string{UnusableName, leftOutName, MarksName, ScrubsName, AgesName, clockName,
		wal.SyncNoteName, probeName}
)

// ContainsStore reports whether a directory with these entries contains a store, or the remains of one.
func ContainsStore(names []string) bool {
	return slices.ContainsFunc(names, databaseFile.MatchString)
}

// IsForeignLog reports whether an entry of dir is named like a file of RocksDB's WAL, but is none, as 20260105.log may
// well be. RocksDB's files are empty, except in MigratableFormat and just after it.
func IsForeignLog(dir, name string) bool {
	if !logFile.MatchString(name) {
		return false
	}

	path := filepath.Join(dir, name)
	info, err := os.Lstat(path)
	switch {
	case err != nil:
		return false
	case !info.Mode().IsRegular():
		return true
	case info.Size() == 0: // RocksDB numbers its files in turn, and at each start the manifest follows the WAL
		current, _ := os.ReadFile(filepath.Join(dir, "CURRENT"))
		newest, _ := strconv.ParseUint(strings.Trim(string(current), "MANIFEST-\n"), 10, 64)
		number, _ := strconv.ParseUint(strings.TrimSuffix(name, ".log"), 10, 64)
		return number > newest
	}

	// The first record has a checksum (4 bytes), a length (2) and a type (1), and begins with a sequence number (8).
	var head [15]byte
	file, err := os.Open(path)
	if err == nil {
		defer file.Close()
		_, err = file.Read(head[:])
	}
	if err != nil && err != io.EOF { // a failing disk must not hide writes
		return errors.Is(err, fs.ErrPermission)
	}
	const whole, firstFragment = 1, 2
	beginsRecord := head[6] == whole || head[6] == firstFragment

	return !beginsRecord || head[13] != 0 || head[14] != 0
}

// IsLog reports whether a name from ListDir is that of a file of RocksDB's WAL.
func IsLog(name string) bool { return logFile.MatchString(name) }

// isStoreFile reports whether a name from ListDir is part of the directory's store.
func isStoreFile(name string) bool {
	replaced := strings.TrimSuffix(name, ".new") // see WriteFileAtomic
	isReplaceable := replaced == "CURRENT" || manifestFile.MatchString(replaced) || slices.Contains(noteNames[:], replaced)

	return isReplaceable || rocksFile.MatchString(name)
}

// movesWithStore reports whether an entry of dir is part of its store, or was made from it by an interrupted command.
func movesWithStore(dir, name string) bool {
	if name != "archive" {
		return isStoreFile(name) || temporaryCopy.MatchString(name) || leftoverFile.MatchString(name)
	}

	// MigratableFormat keeps old WAL files there, but people use the name too.
	archive := filepath.Join(dir, name)
	entries, _ := os.ReadDir(archive)
	for _, entry := range entries {
		if IsLog(entry.Name()) && !IsForeignLog(archive, entry.Name()) {
			return true
		}
	}

	return false
}

// isTemporary reports whether os.MkdirTemp could have made a name from prefix.
func isTemporary(name, prefix string) bool {
	number, found := strings.CutPrefix(name, prefix)
	return found && number != "" && strings.Trim(number, "0123456789") == ""
}

// removeOwn deletes a directory with a store, or with a copy of one or of a shard. Other files stay, and the directory
// with them. That is no error, because a name alone does not prove that the directory was ours.
func removeOwn(dir string) (isGone bool, err error) {
	if info, err := os.Lstat(dir); err != nil || !info.IsDir() {
		return err != nil, ignoreMissing(err)
	}

	// Empty the directory, and the temporary copies that turn up in it.
	dirs := []string{dir}
	for i := 0; i < len(dirs); i++ {
		parent := dirs[i]
		entries, listErr := os.ReadDir(parent) // sorted, so CURRENT is still there when IsForeignLog needs it
		err = errors.Join(err, ignoreMissing(listErr))

		for _, entry := range entries {
			name := entry.Name()
			path := filepath.Join(parent, name)

			var removeErr error
			switch {
			case IsForeignLog(parent, name): // it stays, although isStoreFile would accept its name
			case name == wal.DirName:
				var unexpected []string
				_, unexpected, removeErr = wal.ListSegments(parent)
				if removeErr == nil {
					removeErr = wal.Remove(parent, unexpected)
				}
			case temporaryCopy.MatchString(name) && entry.IsDir():
				dirs = append(dirs, path)
			case isTemporary(name, checkPrefix):
				removeErr = os.RemoveAll(path)
			case isStoreFile(name), name == extractNote, exportNote.MatchString(name):
				removeErr = os.Remove(path)
			}
			err = errors.Join(err, ignoreMissing(removeErr))
		}
	}

	// Remove the directories that are empty now. The innermost go first, and dir last.
	for _, path := range slices.Backward(dirs) {
		dirErr := ignoreMissing(os.Remove(path))
		isGone = dirErr == nil
		if !errors.Is(dirErr, unix.ENOTEMPTY) {
			err = errors.Join(err, dirErr)
		}
	}

	return isGone, err
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	return err
}
