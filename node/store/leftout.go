package store

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// leftOutName is the file that has the epoch of a recovery which has left the store out (rule R99).
const leftOutName = "left-out.json"

// Values that take the place of a recovery's epoch. 0 means that the store is not left out.
const (
	unknownEpoch = 1 // the record is corrupt; never stored

	// Forked means that the store is out because a majority has continued from a stale copy (rule R93).
	Forked = 2
)

// MarkLeftOut durably records that the store in dir predates the recovery of the given epoch.
func MarkLeftOut(dir string, epoch uint64) error {
	return WriteSealed(filepath.Join(dir, leftOutName), epoch)
}

// LeftOutIn returns the epoch that MarkLeftOut has recorded, or 0. A corrupt record still keeps the store out.
func LeftOutIn(dir string) (epoch uint64, err error) {
	text, err := os.ReadFile(filepath.Join(dir, leftOutName))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if Unseal(text, &epoch) != nil {
		epoch = unknownEpoch
	}

	return epoch, err
}

// IsLeftOut reports whether the store in dir is left out, and if so, whether by a fork instead of a recovery.
func IsLeftOut(dir string) (leftOut, forked bool, err error) {
	epoch, err := LeftOutIn(dir)
	if err != nil {
		return false, false, err
	}

	return epoch > 0, epoch == Forked, nil
}
