package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// ErrUnreadable is the class of a data folder of which nothing can be read.
var ErrUnreadable = errors.New("nothing in the data folder can be read")

// asidePrefix begins the name of the folder, within the data folder, to which what cannot be used any more is moved.
const asidePrefix = "set-aside-"

// storeFile matches the names of a database's own files. Where one of them is there, no new database is made. RocksDB's
// logs are numbered, unlike a program's log in the parent of a data directory.
var storeFile = regexp.MustCompile(`^(CURRENT|MANIFEST-|IDENTITY|OPTIONS-)|\.sst$|^(\d+\.log|` + logFolder + `)$`)

// HoldsStore tells from the names in a folder whether there is, or was, a database in it.
func HoldsStore(names []string) bool {
	return slices.ContainsFunc(names, storeFile.MatchString)
}

// NamesIn returns the names in a folder. Error: of the file system.
func NamesIn(folder string) ([]string, error) {
	files, err := os.ReadDir(folder)
	names := []string{}
	for _, f := range files {
		names = append(names, f.Name())
	}
	return names, err
}

// NameManifest writes CURRENT anew if it names no manifest that is there, and there is only one. It tells whether it
// has done so.
func NameManifest(folder string, names []string) bool {
	path := filepath.Join(folder, "CURRENT")
	text, err := os.ReadFile(path)
	isOther := func(n string) bool { return !strings.HasPrefix(n, "MANIFEST-") }
	manifests := slices.DeleteFunc(slices.Clone(names), isOther)
	unread := err != nil && !errors.Is(err, os.ErrNotExist)
	if len(manifests) != 1 || unread || err == nil && string(text) == manifests[0]+"\n" {
		return false
	}
	err = WriteWhole(path, []byte(manifests[0]+"\n"))
	return err == nil && SyncFolder(folder) == nil
}

// ErrOldCopy is the class of a store that was put back to an older state: other processes may have promised in its name
// what is not in it.
var ErrOldCopy = errors.New("the store is an old copy of itself")

// VoidName is the file of the data folder that says why its store may not be used any more. The next start sets the
// store aside, this file with it.
const VoidName = "void.txt"

// MarkVoid notes, synced, why the store in a folder may not be used any more.
func MarkVoid(folder string, why error) error {
	err := errors.Join(WriteWhole(filepath.Join(folder, VoidName), []byte(why.Error())), SyncFolder(folder))
	if err != nil {
		return fmt.Errorf("cannot note that the store may not be used any more: %w", err)
	}
	return nil
}
