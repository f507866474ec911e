package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tandem/node/internal/durable"
)

// recoveryName is the file that marks a data directory while "node recover" is changing it.
const recoveryName = "recovering.json"

// Swap lists the moves of stores that "node recover" still has to make in a data directory, to replace the current
// store with one that was set aside. The zero value means that no move remains.
type Swap struct {
	Out string `json:"out,omitempty"` // the set-aside directory into which the current store is moved first
	In  string `json:"in,omitempty"`  // the set-aside directory whose store then becomes the current one

	Revival Revival `json:"revival,omitzero"` // if set, the node itself finishes the swap when it starts
}

// Revival says how a former store joins again (rule R100).
type Revival struct {
	Member  uint64 `json:"member"`  // the store's Raft member id
	Resized bool   `json:"resized"` // the cluster's nodes have changed, which the store may not know
}

// SwapFor returns the moves that make the store at path the current one of a data directory.
func SwapFor(dir, path string, now time.Time) Swap {
	if path == dir {
		return Swap{}
	}

	return Swap{Out: asidePrefix + now.UTC().Format(asideTimeFormat), In: filepath.Base(path)}
}

// AsideStores returns the paths of the stores that were set aside in a data directory, newest first.
func AsideStores(dir string) ([]string, error) {
	files, err := os.ReadDir(dir)

	var paths []string
	for _, file := range slices.Backward(files) {
		if file.IsDir() && strings.HasPrefix(file.Name(), asidePrefix) {
			paths = append(paths, filepath.Join(dir, file.Name()))
		}
	}

	return paths, err
}

// CheckRecovered returns ErrDataDir if a run of "node recover" on the data directory has not finished. Some of the
// cluster's directories may then have the recovered Raft state, and others the old state.
func CheckRecovered(dir string) error {
	_, err := os.Stat(filepath.Join(dir, recoveryName))
	if IsDiskError(err) {
		return err
	}
	if err != nil { // there is no marker, or no accessible directory, which the start reports later
		return nil
	}

	return fmt.Errorf("%w: a recovery of %s has not finished: stop all nodes and run `tandem-node recover` again, "+
		"with the same directories", ErrDataDir, dir)
}

// PendingSwap returns the moves that an interrupted recovery still has to make.
func PendingSwap(dir string) (Swap, error) {
	path := filepath.Join(dir, recoveryName)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Swap{}, nil
	}
	if err != nil {
		return Swap{}, err
	}

	var swap Swap
	if err := Unseal(text, &swap); err != nil {
		return Swap{}, fmt.Errorf("%w: %s is corrupt (%w): restore the directory from a copy", ErrDataDir, path, err)
	}

	return swap, nil
}

// BeginRecovery durably records that a data directory is being recovered, and which moves remain. A node refuses to
// start on the directory until EndRecovery is called.
func BeginRecovery(dir string, swap Swap) error {
	return WriteSealed(filepath.Join(dir, recoveryName), swap)
}

// FinishSwap makes the recorded moves: first the current store out, then the set-aside store in. It can be interrupted
// and repeated at any point, because the first move is recorded as done before the second begins.
func FinishSwap(dir string, swap Swap) error {
	if swap.Out != "" {
		if err := moveStore(dir, filepath.Join(dir, swap.Out)); err != nil {
			return err
		}
		// If there was no current store, the directory swap.Out is empty, so remove it. Otherwise Remove fails, as
		// intended.
		_ = os.Remove(filepath.Join(dir, swap.Out))
		if err := BeginRecovery(dir, Swap{In: swap.In, Revival: swap.Revival}); err != nil {
			return err
		}
	}

	if swap.In == "" {
		return nil
	}

	if err := moveStore(filepath.Join(dir, swap.In), dir); err != nil {
		return err
	}
	if err := BeginRecovery(dir, Swap{Revival: swap.Revival}); err != nil {
		return err
	}

	// The directory stays if it has other files, which earlier releases set aside with the store.
	if err := os.Remove(filepath.Join(dir, swap.In)); !errors.Is(err, fs.ErrExist) {
		return err
	}

	return nil
}

// moveStore durably moves the store in one directory to another.
func moveStore(from, to string) error {
	names, err := ListDir(from)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(to, 0o755); err != nil {
		return err
	}

	for _, name := range names {
		if !movesWithStore(from, name) {
			continue
		}
		if err := os.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}

	return errors.Join(durable.SyncDir(to), durable.SyncDir(from))
}

// EndRecovery lets nodes start in a data directory again, even if its store was marked as stale or left out. It also
// removes any LinkedCopy left by an interrupted inspection.
func EndRecovery(dir string) error {
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}

	for _, file := range files {
		switch name := file.Name(); {
		case name == UnusableName, name == leftOutName:
			err = os.Remove(filepath.Join(dir, name))
		case isTemporary(name, linkedCopyPrefix):
			_, err = removeOwn(filepath.Join(dir, name))
		}
		if err != nil {
			return err
		}
	}
	if err := durable.SyncDir(dir); err != nil {
		return err
	}

	// The marker goes last, so that an interrupted call leaves the recovery unfinished, and is repeated.
	if err := os.Remove(filepath.Join(dir, recoveryName)); err != nil {
		return err
	}

	return durable.SyncDir(dir)
}
