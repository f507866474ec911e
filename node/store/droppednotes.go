package store

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"tandem/node/internal/durable"
	"tandem/shard/replica"
)

// "node forget" has only a dropped copy's directory to go by. So the node and "node export" note there why it may go.
// Neither note takes a block of the disk, which may be full. A copy without a note counts as needed.

// exportNote matches the empty file that says that a copy was exported whole. It has the copy's state at that time.
var exportNote = regexp.MustCompile(`^exported-[0-9a-f]{8}$`)

// ExportNote returns the path of the note that stands for a dropped copy as it is now.
func ExportNote(dir string) (string, error) {
	names, err := ListDir(dir)
	state := crc32.New(castagnoli)
	for _, name := range names {
		if !databaseFile.MatchString(name) {
			continue
		}
		info, statErr := os.Stat(filepath.Join(dir, name))
		if err = errors.Join(err, statErr); statErr == nil {
			fmt.Fprintln(state, name, info.Size(), info.ModTime().UnixNano())
		}
	}

	return filepath.Join(dir, fmt.Sprintf("exported-%08x", state.Sum32())), err
}

// NoteExport creates a result of ExportNote, once the export is durable.
func NoteExport(note, export string) error {
	if err := durable.SyncDir(filepath.Dir(export)); err != nil {
		return err
	}

	return os.WriteFile(note, nil, 0o644)
}

// noteDispensable notes for how much longer a leader's answer shows that the cluster can do without a copy. The note
// is a modification time in the future, so it lapses by itself if the node stops or hangs.
func noteDispensable(dir string, left time.Duration) {
	if left > 0 || isDispensable(dir) {
		_ = os.Chtimes(filepath.Join(dir, extractNote), time.Time{}, time.Now().Add(left)) // otherwise it is needed
	}
}

func isDispensable(dir string) bool {
	info, err := os.Stat(filepath.Join(dir, extractNote))
	if err != nil {
		return false
	}
	left := time.Until(info.ModTime())

	return left > 0 && left <= time.Duration(replica.AnswerLife) // more means that the clock was set back
}

// IsSafeToForget reports whether a dropped copy was exported whole, is dispensable, or has no files left.
func IsSafeToForget(c AsideCopy) bool {
	names, listErr := ListDir(c.Path)
	note, err := ExportNote(c.Path)
	if listErr != nil || err != nil {
		return false
	}
	isExported := slices.Contains(names, filepath.Base(note))

	return isExported || !ContainsStore(names) || (c.Kind != replica.Proof && isDispensable(c.Path))
}
