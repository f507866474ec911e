package store

import (
	"fmt"
	"os"
	"path/filepath"

	"tandem/shard"
)

// Leftover is the data that can still be read from a corrupt shard. It is saved as JSON under these field names.
type Leftover struct {
	Users       []shard.Record
	Epoch, Last uint64 // epoch and LSN of the last known write
	Unread      int    // number of buckets with a read error, or with fewer users than their stored count
	Beyond      uint64 // number of users in excess of their buckets' counts, a sign that deleted users reappeared
	Counted     uint64 // the sum of the stored counts that can be read

	Reservations []shard.Record `json:",omitempty"` // the check after the loss rebuilds the unreadable ones

	Found uint64 `json:"-"` // number of readable users
	Kept  bool   `json:"-"` // the data was loaded from a file that an earlier "node accept-loss" saved
}

// LeftoverPath returns the file in which "node accept-loss" keeps a Leftover while it replaces the replica.
func LeftoverPath(dir string, s int) string {
	return filepath.Join(dir, fmt.Sprintf("left-of-%02d.json", s))
}

// LoadLeftover reads the file at a LeftoverPath.
func LoadLeftover(path string) (Leftover, error) {
	left := Leftover{Kept: true}
	text, err := os.ReadFile(path)
	if err == nil {
		err = Unseal(text, &left)
	}
	left.Found = uint64(len(left.Users))

	return left, err
}

// ReadLeftover reads as much of corrupt shard s as possible. Unless collect is set, it only counts the records.
// hasHistory reports whether the shard's metadata records any epoch.
//
// An error means that the metadata is unreadable. left is still usable then, with two caveats: Epoch and Last may
// reflect only the newest user found, and the users have not been checked against the bucket counts.
func ReadLeftover(db DB, s int, collect bool) (left Leftover, hasHistory bool, err error) {
	var found Buckets           // the readable users
	var failed [len(found)]bool // a read error has ended the bucket
	for bucket := range len(found) {
		users := []byte{shard.UserPrefix, byte(bucket)}
		found[bucket], failed[bucket] = readRange(db, s, users, collect, &left)

		reservations := []byte{shard.ReservationPrefix, byte(bucket)}
		readRange(db, s, reservations, collect, &left) // lost ones are rebuilt from the users, so they are not counted
	}

	// The metadata may know of later writes than any readable user, such as deletions.
	scan := OpenScan(db, s)
	defer CloseScan(scan)

	var meta Meta
	w := WalkKind(scan, []byte{MetaPrefix})
	for Advance(&w) {
		AddMeta(&meta, w.Key, w.Value)
	}
	left.Found = Total(found)
	left.Counted = Total(meta.Counts)
	left.Last = max(left.Last, meta.Last)
	for _, first := range meta.History {
		left.Epoch = max(left.Epoch, first.Epoch)
	}

	// Compare the users with the stored counts.
	haveCounts := w.Err == nil
	for bucket := range len(found) {
		tooFew := haveCounts && found[bucket] < meta.Counts[bucket]
		if failed[bucket] || tooFew {
			left.Unread++
		}
		if haveCounts && found[bucket] > meta.Counts[bucket] {
			left.Beyond += found[bucket] - meta.Counts[bucket]
		}
	}

	return left, len(meta.History) > 0, w.Err
}

// readRange adds to left the users or reservations whose keys start with prefix: the byte of their kind, and a bucket.
// Each range has its own scan, because an iterator's error is permanent.
func readRange(db DB, s int, prefix []byte, collect bool, left *Leftover) (found uint64, failed bool) {
	scan := OpenScan(WithoutReadahead(db), s)
	defer CloseScan(scan)

	kind, bucket := prefix[0], prefix[1]
	w := WalkKind(scan, prefix)
	for Advance(&w) {
		records := &left.Users
		id, ok := shard.KeyID(w.Key)
		if kind == shard.ReservationPrefix {
			records = &left.Reservations
			id, ok = shard.ReservationKeyID(w.Key)
		}
		if !ok || w.Key[1] != bucket {
			break
		}

		r, err := DecodeValue(w.Value)
		if err != nil { // a lost user shows in its bucket's count
			continue
		}
		found++

		laterInEpoch := r.Epoch == left.Epoch && r.LSN > left.Last
		if r.Epoch > left.Epoch || laterInEpoch {
			left.Epoch, left.Last = r.Epoch, r.LSN
		}
		if collect {
			r.ID = id
			*records = append(*records, r)
		}
	}

	return found, w.Err != nil
}
