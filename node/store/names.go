package store

// A data directory may also be a mount point or an account's home. So whatever moves, links or deletes a store goes by
// the names in this file, which must cover all that any release or its RocksDB creates there.

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"tandem/node/wal"
)

var (
	manifestFile = regexp.MustCompile(`^MANIFEST-\d+$`)
	tableFile    = regexp.MustCompile(`^\d+\.sst$`)

	// databaseFile matches the names that show that a directory has a store. No new store is created beside one.
	databaseFile = regexp.MustCompile(`^(CURRENT|IDENTITY|(MANIFEST|OPTIONS)-\d+|\d+\.(sst|log)|` + wal.DirName + `)$`)

	// auxiliaryFile matches RocksDB's lock, its info logs and its temporary files.
	auxiliaryFile = regexp.MustCompile(`^(LOCK|LOG|LOG\.old\.\d+|(OPTIONS-)?\d+\.dbtmp)$`)

	// leftoverFile matches the files in which "node accept-loss" saves the readable users of a shard.
	leftoverFile = regexp.MustCompile(`^left-of-\d+\.json(\.new|\.[\dT.]+Z)?$`)

	// noteNames are the files that a node keeps beside RocksDB's.
	noteNames = [...]string{UnusableName, leftOutName, MarksName, ScrubsName, AgesName, wal.SyncNoteName, probeName}
)

// ContainsStore reports whether a directory with these entries contains a store, or the remains of one.
func ContainsStore(names []string) bool {
	return slices.ContainsFunc(names, databaseFile.MatchString)
}

// isStoreFile reports whether an entry of a data directory is part of its store.
func isStoreFile(name string) bool {
	name = strings.TrimSuffix(name, ".new") // see WriteFileAtomic
	return databaseFile.MatchString(name) || auxiliaryFile.MatchString(name) || slices.Contains(noteNames[:], name)
}

// movesWithStore reports whether an entry of dir is part of its store, or was made from it by an interrupted command.
func movesWithStore(dir, name string) bool {
	if name == "archive" { // MigratableFormat keeps old WAL files there, but people use the name too
		archived, _ := ListDir(filepath.Join(dir, name))
		return slices.ContainsFunc(archived, func(file string) bool {
			return strings.HasSuffix(file, ".log") && databaseFile.MatchString(file)
		})
	}

	isCopy := isTemporary(name, extractPrefix) || isTemporary(name, linkedCopyPrefix) || isTemporary(name, SalvagePrefix)
	return isStoreFile(name) || isCopy || leftoverFile.MatchString(name)
}

// isTemporary reports whether os.MkdirTemp could have made a name from prefix.
func isTemporary(name, prefix string) bool {
	number, found := strings.CutPrefix(name, prefix)
	return found && number != "" && strings.Trim(number, "0123456789") == ""
}
