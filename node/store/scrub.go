package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// ScrubsName is the file in the data directory that keeps each shard's last ScrubResult across restarts.
const ScrubsName = "scrub.json"

// ScrubResult is the outcome of the last comparison of a shard's replicas.
type ScrubResult struct {
	Compared int64  `json:"compared"`          // time of the comparison, in Unix ms
	Dispute  string `json:"dispute,omitempty"` // how the replicas differ; "" if they are equal
	Alone    bool   `json:"alone,omitempty"`   // the replicas differ, and this one leads with its backup out of sync
}

// ReadScrubResults returns the results by shard. The map is empty, never nil, if the file is missing or unreadable.
func ReadScrubResults(dir string) (map[int]ScrubResult, error) {
	results := map[int]ScrubResult{}

	text, err := os.ReadFile(filepath.Join(dir, ScrubsName))
	if errors.Is(err, fs.ErrNotExist) {
		return results, nil
	}
	if err == nil {
		err = Unseal(text, &results)
	}
	if err != nil {
		return map[int]ScrubResult{}, fmt.Errorf("reading %s: %w", ScrubsName, err)
	}

	return results, nil
}

// WriteScrubResults durably replaces the file of results.
func WriteScrubResults(dir string, results map[int]ScrubResult) error {
	return WriteSealed(filepath.Join(dir, ScrubsName), results)
}
