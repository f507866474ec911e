package store

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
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
