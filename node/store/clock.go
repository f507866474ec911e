package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"tandem/node/internal/durable"
	"tandem/shard"
)

const (
	// clockName is the file in the data directory that has the node's last reading of the cluster's clock.
	clockName = "clock.json"

	// clockBytes is its size. It fits into one sector, so overwriting it is atomic, and works on a full disk too.
	clockBytes = 160
)

// ReadClock returns the reading that a data directory has saved, or the zero value if it has none.
func ReadClock(dir string) (saved shard.SavedClock, err error) {
	text, err := os.ReadFile(filepath.Join(dir, clockName))
	if errors.Is(err, fs.ErrNotExist) {
		return saved, nil
	}
	if err == nil {
		err = Unseal(text, &saved)
	}

	return saved, err
}

// OpenClock opens the file for SaveClock.
func OpenClock(dir string) (*os.File, error) {
	file, err := os.OpenFile(filepath.Join(dir, clockName), os.O_CREATE|os.O_WRONLY|unix.O_DSYNC, 0o644)
	if err != nil {
		return nil, err
	}

	return file, durable.SyncDir(dir)
}

// SaveClock durably replaces the saved reading.
func SaveClock(file *os.File, reading shard.SavedClock) error {
	text, err := Seal(reading)
	if err == nil {
		_, err = file.WriteAt(fmt.Appendf(nil, "%-*s\n", clockBytes-1, text), 0)
	}

	return err
}
