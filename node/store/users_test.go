package store

import (
	"errors"
	"maps"
	"testing"

	"github.com/linxGnu/grocksdb"

	"tandem/shard"
)

// readShard returns the LSN of each user of shard 0, reading them in small chunks.
func readShard(db DB) (map[string]uint64, error) {
	scan := OpenScan(db, 0)
	defer CloseScan(scan)

	found := map[string]uint64{}
	cursor, err := NewCursor(scan)
	for err == nil && !cursor.Done {
		var users []shard.Record
		users, cursor, err = ReadUsers(scan, cursor, 70, 1<<20)
		for _, u := range users {
			found[u.ID] = u.LSN
		}
	}

	return found, err
}

// Whichever file's first block is corrupt, a read of the shard is complete and current, or it fails.
func TestAScanNeverHidesAnUnreadableFile(t *testing.T) {
	t.Parallel()
	l := leveledStore(t)

	for _, level := range []int{0, 1, 3} {
		for _, file := range tablesAt(l.db, familyName(0), level) {
			found, err := readShard(corruptCopy(t, l.db, file.Name, firstBlock))
			if err == nil && !maps.Equal(found, l.live) || err != nil && !IsCorruption(err) || level == 1 && err == nil {
				t.Errorf("%s on level %d: got %d of %d users, error %v; want all users or corruption", file.Name, level, len(found), len(l.live), err)
			}
		}
	}
}

// If a scan silently dropped a level that has only updates, no count would change. The older versions of those users
// must still not appear.
func TestAScanNeverReturnsOlderVersions(t *testing.T) {
	t.Parallel()
	l := leveledStore(t)
	family := firstHandle(l.db)
	l.db.rocks.CompactRangeCF(family, grocksdb.Range{})

	for round := range uint64(4) { // a fourth file on level 0 triggers its compaction
		var err error
		for id := range l.live {
			value, bad := GetUser(l.db, 0, userKey(id))
			user, odd := DecodeValue(value)
			value = encodeValue(nil, &shard.Record{Name: user.Name, Epoch: 1, LSN: 1000 + round})
			err = errors.Join(err, bad, odd, l.db.rocks.PutCF(l.db.write, family, userKey(id), value))
		}
		mustDo(t, err, FlushShard(l.db, 0))
	}
	compactLevel0(t, l.db)

	scan := OpenScan(corruptCopy(t, l.db, tablesAt(l.db, familyName(0), 1)[1].Name, firstBlock), 0)
	defer CloseScan(scan)
	err := WalkScan(scan, []byte{shard.UserPrefix}, []byte(EndOfKeys), func(_, value []byte) bool {
		user, _ := DecodeValue(value)
		if user.LSN != 1003 {
			t.Errorf("got a user at LSN %d, want 1003", user.LSN)
		}
		return user.LSN == 1003
	})
	if !IsCorruption(err) {
		t.Errorf("got %v, want corruption", err)
	}
}

// A user that appears or disappears without going through the write path is corruption, in any bucket.
func TestAScanIsCheckedAgainstTheCounts(t *testing.T) {
	t.Parallel()
	l := leveledStore(t)
	family := firstHandle(l.db)
	value := encodeValue(nil, &shard.Record{})

	for _, key := range [][]byte{shard.AppendKey(nil, 0, "first"), shard.AppendKey(nil, 255, "last")} {
		mustDo(t, l.db.rocks.PutCF(l.db.write, family, key, value))
		if _, err := readShard(l.db); !errors.Is(err, shard.ErrScan) || !IsCorruption(err) {
			t.Errorf("with an extra user: got %v, want ErrScan", err)
		}
		mustDo(t, l.db.rocks.DeleteCF(l.db.write, family, key))
	}

	if found, err := readShard(l.db); err != nil || !maps.Equal(found, l.live) {
		t.Errorf("intact shard: got %d users, want %d; error %v", len(found), len(l.live), err)
	}

	mustDo(t, l.db.rocks.DeleteCF(l.db.write, family, userKey("u7")))
	if _, err := readShard(l.db); !errors.Is(err, shard.ErrScan) {
		t.Errorf("with a missing user: got %v, want ErrScan", err)
	}
}
