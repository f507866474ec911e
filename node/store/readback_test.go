package store

import (
	"testing"

	"github.com/linxGnu/grocksdb"
)

func TestReadBackIsApartFromTheLiveDirectory(t *testing.T) {
	db, err := openForTest(Options{Data: t.TempDir(), Shards: 6, CacheMB: 1})
	mustDo(t, err)
	db, err = AddFamilies(db, []int{2})
	mustDo(t, err)
	defer Close(db)
	mustDo(t, WriteBatch(db, JoinParts(nil, []Part{someUsers(db, 1, 100, true)})))
	mustDo(t, FlushShard(db, 2))

	flushed, err := OpenFlushed(db, 2, false, nil)
	mustDo(t, err)
	defer Close(flushed)
	if left, _ := ForeignDirs(db.dir); flushed.rocks.Name() == db.dir || len(left) > 0 {
		t.Errorf("opened %s and left %q, want a temporary directory that is gone", flushed.rocks.Name(), left)
	}

	mustDo(t, WriteBatch(db, JoinParts(nil, []Part{WipePart(2, FamilyID(db, 2))})))
	db.rocks.CompactRangeCF(db.families[2].Load().handle, grocksdb.Range{})
	if read, _, err := ReadLeftover(flushed, 2, false); err != nil || read.Found != 100 {
		t.Errorf("got %d users and the error %v after a compaction, want 100", read.Found, err)
	}
}
