package migrate

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"tandem/node/internal/durable"
	"tandem/node/store"
	"tandem/shard"
)

// Keys of a shard's metadata in format 2.
const (
	bucketKey = "mc" // + bucket → its number of users and the LSN of its last write, varints
	epochKey  = "mh" // + epoch, 8 bytes → the LSN of its first write, 8 bytes
	windowKey = "mw" // the recent request ids, as received with a snapshot

	// oldBucketKey and oldPositionKey were written in format 1, and can still occur in a directory of format 2. If a
	// bucket has both a bucketKey and an oldBucketKey, the bucketKey wins.
	oldBucketKey   = "mb" // + bucket → its number of users, 8 bytes
	oldPositionKey = "mp" // epoch and LSN of the last write, 8 bytes each
)

// errMismatch reports data that passes its checksums but is not what a node writes.
var errMismatch = errors.New("inconsistent data")

// Shard is the result of verifying the node's replica of a shard.
type Shard struct {
	Number     int
	Users      uint64
	Corruption string // why the replica must not be served; empty if it is intact

	last    uint64 // LSN of the replica's last write; 0 if it has none, or has only part of a snapshot
	counts  store.Buckets
	oldKeys []string // the keys of format 1 that the shard still has
}

// verifyShard reads a whole shard, and checks its users against the stored count of each bucket.
func verifyShard(db database, number int) (Shard, error) {
	family := fmt.Sprintf(shardFamily, number)
	s := Shard{Number: number}

	// First read every block with range deletions ignored: only such a scan is certain to report an unreadable block.
	if err := scan(db, family, true, func(_, _ []byte) error { return nil }); err != nil {
		return s, err
	}

	// Read the bucket counts with point lookups. The iterator's results are checked against these counts, so the counts
	// must not come from the iterator.
	keys := []string{oldPositionKey}
	for _, prefix := range []string{oldBucketKey, bucketKey} {
		for bucket := range len(s.counts) {
			keys = append(keys, prefix+string([]byte{byte(bucket)}))
		}
	}
	for _, key := range keys {
		value, err := get(db, family, key)
		if err != nil {
			return s, err
		}
		if value == nil {
			continue
		}
		if err := addMeta(&s, key, value); err != nil {
			return s, err
		}
	}

	// The shard has no completed write. If it has users, they are from an incomplete snapshot, and the node drops them
	// when it starts.
	if s.last == 0 {
		return s, nil
	}

	var found store.Buckets
	epochs := 0
	err := scan(db, family, false, func(key, value []byte) error {
		if _, isUser := shard.KeyID(key); isUser {
			found[key[1]]++
			if _, err := store.DecodeValue(value); err != nil {
				return fmt.Errorf("%w: key %q: %w", errMismatch, key, err)
			}
			return nil
		}

		switch name := string(key[:min(len(key), 2)]); {
		case name == epochKey && len(key) == 10 && len(value) == 8:
			epochs++
		case (name == bucketKey || name == oldBucketKey) && len(key) == 3:
		case (name == windowKey || name == oldPositionKey) && len(key) == 2:
		default:
			return fmt.Errorf("%w: unknown key %q", errMismatch, key)
		}
		return nil
	})
	if err != nil {
		return s, err
	}

	for bucket, stored := range s.counts {
		if found[bucket] != stored {
			return s, fmt.Errorf("%w: bucket %d has %d users, but its stored count is %d", errMismatch, bucket,
				found[bucket], stored)
		}
		s.Users += stored
	}
	if epochs == 0 {
		return s, fmt.Errorf("%w: the shard's metadata is incomplete: it has writes up to LSN %d, but no history of "+
			"the epochs (leadership terms) in which they were made", errMismatch, s.last)
	}

	return s, nil
}

// addMeta updates the counts and the last LSN of s from a metadata key.
func addMeta(s *Shard, key string, value []byte) error {
	users, lsn, ok := store.ReadBucket(value)
	switch {
	case strings.HasPrefix(key, bucketKey) && ok:
		s.counts[key[2]] = users
		s.last = max(s.last, lsn)
	case strings.HasPrefix(key, oldBucketKey) && len(value) == 8:
		s.counts[key[2]] = binary.BigEndian.Uint64(value)
		s.oldKeys = append(s.oldKeys, key)
	case key == oldPositionKey && len(value) == 16:
		s.last = max(s.last, binary.BigEndian.Uint64(value[8:]))
		s.oldKeys = append(s.oldKeys, key)
	default:
		return fmt.Errorf("%w: key %q has a malformed value of %d bytes", errMismatch, key, len(value))
	}

	return nil
}

// convertMeta returns the changes that leave a shard with the metadata of format 5 only.
func convertMeta(s Shard) []change {
	family := fmt.Sprintf(shardFamily, s.Number)
	changes := []change{{family, windowKey, nil}}
	if len(s.oldKeys) == 0 {
		return changes
	}

	for _, key := range s.oldKeys {
		changes = append(changes, change{family, key, nil})
	}
	for bucket, users := range s.counts {
		value := binary.AppendUvarint(binary.AppendUvarint(nil, users), s.last)
		changes = append(changes, change{family, bucketKey + string([]byte{byte(bucket)}), value})
	}

	return changes
}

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
