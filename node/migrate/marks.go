package migrate

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"tandem/node/internal/durable"
	"tandem/node/store"
	"tandem/shard"
)

// readMarks returns the shards that the file store.MarksName lists as corrupt, each with the reason. It accepts that
// file in format 2 and in format 5, because an interrupted migration may already have converted it.
func readMarks(dir string) (map[int]string, error) {
	path := filepath.Join(dir, store.MarksName)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	marks := map[int]struct {
		Why    string `json:"why"`    // the reason, in format 2
		Reason string `json:"reason"` // the reason, in format 5
	}{}
	if store.Unseal(text, &marks) != nil {
		if err := json.Unmarshal(text, &marks); err != nil {
			return nil, fmt.Errorf("%w: decoding %s: %w; remove the file, and the shards that it listed will be "+
				"verified like the others", ErrCorrupt, path, err)
		}
	}

	reasons := map[int]string{}
	for s, mark := range marks {
		reasons[s] = cmp.Or(mark.Reason, mark.Why, "marked as corrupt before the migration")
	}

	return reasons, nil
}

// writeMarks lists the corrupt shards in the file store.MarksName, in format 5. If there are none, it removes the file.
func writeMarks(dir string, shards []Shard) error {
	marks := map[int]shard.Mark{}
	for _, s := range shards {
		if s.Corruption != "" {
			marks[s.Number] = shard.Mark{Reason: s.Corruption}
		}
	}
	if len(marks) > 0 {
		return store.WriteMarks(dir, marks)
	}

	err := os.Remove(filepath.Join(dir, store.MarksName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	return errors.Join(err, durable.SyncDir(dir))
}
