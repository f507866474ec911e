package store

import (
	"testing"
	"time"
)

func TestFlushesAndCompactionsRest(t *testing.T) {
	db, _ := layeredShard(t)
	defer Close(db)

	values := make([][]byte, garbageUsers+8)
	for i := range values {
		values[i] = noise(i, 300)
	}

	// Each flush writes 3 MB, and four start a compaction. That is many steps on any CPU.
	flush := func() {
		for round := range 8 {
			for n := range garbageUsers {
				mustDo(t, db.rocks.PutCF(db.write, firstHandle(db), garbageKey(n), values[round+n]))
			}
			mustDo(t, FlushShard(db, 0))
		}
	}

	SetPauses(db, 0, 1000)
	flush()
	CompactUsers(db, 0)
	if rested := SetPauses(db, 1000, 0); rested != 0 {
		t.Fatalf("flushes or a manual compaction rested for %d ns, want only automatic compactions to", rested)
	}

	flush()
	byFlushes := SetPauses(db, 0, 1000)
	if byFlushes == 0 {
		t.Error("flushes did not rest")
	}

	mustDo(t, SetCompactions(db, true))
	for db.rocks.GetPropertyCF("rocksdb.num-files-at-level0", firstHandle(db)) != "0" {
		time.Sleep(time.Millisecond)
	}
	if SetPauses(db, 0, 0) == byFlushes {
		t.Error("an automatic compaction did not rest")
	}
}
