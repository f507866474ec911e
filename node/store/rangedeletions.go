package store

import (
	"sync/atomic"

	"github.com/linxGnu/grocksdb"
)

// rangeDeletions marks the column families that may have a range deletion, by their ids. Only their scans need a second
// iterator. Ids that share an element are marked together, which costs nothing but speed.
type rangeDeletions [4096]atomic.Bool

func mayHaveRangeDeletions(db DB, family uint32) bool {
	return db.ranges[int(family)%len(db.ranges)].Load()
}

// noteRangeDeletion must be called before a range deletion is written to a column family.
func noteRangeDeletion(db DB, family uint32) {
	db.ranges[int(family)%len(db.ranges)].Store(true)
}

// NoteRangeDeletions must be called before a batch is written.
func NoteRangeDeletions(db DB, data []byte) {
	batch := grocksdb.WriteBatchFrom(data)
	defer batch.Destroy()

	for records := batch.NewIterator(); records.Next(); { // RocksDB rejects a malformed batch
		if r := records.Record(); r.Type == grocksdb.WriteBatchCFRangeDeletion {
			noteRangeDeletion(db, uint32(r.CF))
		}
	}
}

// noteStoredRangeDeletions must be called once a database is open.
func noteStoredRangeDeletions(db DB) {
	for i := range numWithStaged(db) {
		f := familyAt(db, i)
		if f == nil {
			continue
		}
		if sums, err := sumTables(db, f, allLevels); err != nil || sums.rangeDeletions > 0 {
			noteRangeDeletion(db, f.id)
		}
	}
}
