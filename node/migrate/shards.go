package migrate

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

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

// Sizes in the keys and values above, in bytes.
const (
	nameSize   = 2 // of the name that a key begins with
	numberSize = 8 // of an epoch, an LSN or a count
)

// errMismatch reports data that passes its checksums but is not what a node writes.
var errMismatch = errors.New("inconsistent data")

// Shard is the result of verifying the node's replica of a shard.
type Shard struct {
	Number     int
	Users      uint64
	Corruption string // why the replica must not be served; empty if it is intact

	last    uint64        // LSN of the replica's last write; 0 if it has none, or has only part of a snapshot
	counts  store.Buckets // the stored number of users in each bucket
	oldKeys []string      // the keys of format 1 that the shard still has
}

// verifyShard reads a whole shard, and checks its users against the stored count of each bucket.
func verifyShard(db database, number int) (Shard, error) {
	family := fmt.Sprintf(shardFamily, number)
	s := Shard{Number: number}

	// First read every block with range deletions ignored: only such a scan is certain to report an unreadable block.
	if err := scan(db, family, rawKeys, func(_, _ []byte) error { return nil }); err != nil {
		return s, err
	}

	if err := readMeta(db, family, &s); err != nil {
		return s, err
	}

	// The shard has no completed write. If it has users, they are from an incomplete snapshot, and the node drops them
	// when it starts.
	if s.last == 0 {
		return s, nil
	}

	var found store.Buckets
	epochs := 0
	err := scan(db, family, liveKeys, func(key, value []byte) error {
		if _, isUser := shard.KeyID(key); isUser {
			bucket := key[1]
			found[bucket]++
			if _, err := store.DecodeValue(value); err != nil {
				return fmt.Errorf("%w: key %q: %w", errMismatch, key, err)
			}
			return nil
		}

		name := string(key[:min(len(key), nameSize)])
		suffixSize := len(key) - nameSize
		switch {
		case name == epochKey && suffixSize == numberSize && len(value) == numberSize:
			epochs++
		case (name == bucketKey || name == oldBucketKey) && suffixSize == 1: // readMeta has checked the value
		case (name == windowKey || name == oldPositionKey) && suffixSize == 0:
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

// readMeta reads a shard's bucket counts and last LSN into s. It uses point lookups, because the iterator's results are
// checked against these counts. The keys of format 1 come first, so that those of format 2 override them.
func readMeta(db database, family string, s *Shard) error {
	keys := []string{oldPositionKey}
	for _, prefix := range []string{oldBucketKey, bucketKey} {
		for bucket := range len(s.counts) {
			keys = append(keys, prefix+string([]byte{byte(bucket)}))
		}
	}
	for _, key := range keys {
		value, err := get(db, family, key)
		if err != nil {
			return err
		}
		if value == nil {
			continue
		}
		if err := addMeta(s, key, value); err != nil {
			return err
		}
	}

	return nil
}

// addMeta updates the counts and the last LSN of s from a metadata key.
func addMeta(s *Shard, key string, value []byte) error {
	users, lsn, ok := store.ReadBucket(value)
	switch {
	case strings.HasPrefix(key, bucketKey) && ok:
		s.counts[key[nameSize]] = users
		s.last = max(s.last, lsn)
	case strings.HasPrefix(key, oldBucketKey) && len(value) == numberSize:
		s.counts[key[nameSize]] = binary.BigEndian.Uint64(value)
		s.oldKeys = append(s.oldKeys, key)
	case key == oldPositionKey && len(value) == 2*numberSize:
		s.last = max(s.last, binary.BigEndian.Uint64(value[numberSize:]))
		s.oldKeys = append(s.oldKeys, key)
	default:
		return fmt.Errorf("%w: key %q has a malformed value of %d bytes", errMismatch, key, len(value))
	}

	return nil
}

// convertMeta returns the changes that leave a shard with the metadata of format 5 only.
func convertMeta(s Shard) []change {
	family := fmt.Sprintf(shardFamily, s.Number)
	changes := []change{remove(family, windowKey)}
	if len(s.oldKeys) == 0 {
		return changes
	}

	for _, key := range s.oldKeys {
		changes = append(changes, remove(family, key))
	}
	for bucket, users := range s.counts {
		value := binary.AppendUvarint(binary.AppendUvarint(nil, users), s.last)
		changes = append(changes, put(family, bucketKey+string([]byte{byte(bucket)}), value))
	}

	return changes
}
