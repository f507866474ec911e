package store

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"tandem/node/internal/durable"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// envelope is the format of the JSON files in a data directory.
type envelope struct {
	Data json.RawMessage `json:"data"`
	CRC  uint32          `json:"crc"` // CRC-32C of Data
}

// Seal encodes a value as JSON with a checksum.
func Seal(value any) ([]byte, error) {
	data, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}

	return json.Marshal(envelope{Data: data, CRC: crc32.Checksum(data, castagnoli)})
}

// Unseal verifies the checksum of a result of Seal, and decodes it into value, which must be a pointer.
func Unseal(text []byte, value any) error {
	var e envelope
	if err := json.Unmarshal(text, &e); err != nil {
		return err
	}
	if crc := crc32.Checksum(e.Data, castagnoli); crc != e.CRC {
		return fmt.Errorf("checksum mismatch: computed CRC32C %d, stored %d", crc, e.CRC)
	}

	return json.Unmarshal(e.Data, value)
}

// WriteSealed atomically and durably replaces a file with the result of Seal.
func WriteSealed(path string, value any) error {
	text, err := Seal(value)
	if err != nil {
		return err
	}

	return errors.Join(WriteFileAtomic(path, text), durable.SyncDir(filepath.Dir(path)))
}

// WriteFileAtomic atomically replaces a file, and syncs its contents. The caller must sync the directory.
func WriteFileAtomic(path string, text []byte) error {
	temp := path + ".new"
	f, err := os.OpenFile(temp, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}

	_, err = f.Write(text)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}

	return os.Rename(temp, path)
}

// AgesName is the file in the data directory that keeps shard.Ages across restarts.
const AgesName = "ages.json"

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
