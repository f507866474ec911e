package store

import "sync/atomic"

// rangeDeletions marks the column families that may have a range deletion, by their ids. Only their scans need a second
// iterator. Ids that share an element are marked together, which costs nothing but speed.
type rangeDeletions [4096]atomic.Pointer[struct{}]

func mayHaveRangeDeletions(db DB, family uint32) bool {
	return db.ranges[int(family)%len(db.ranges)].Load() != nil
}

// noteRangeDeletion must be called before a range deletion is written to a column family.
func noteRangeDeletion(db DB, family uint32) {
	db.ranges[int(family)%len(db.ranges)].Store(&struct{}{})
}

// noteRangeDeletions must be called before a batch is written.
func noteRangeDeletions(db DB, batch []byte) {
	for rest := batch[min(batchPrefixSize, len(batch)):]; len(rest) > 0; {
		var r record
		r, rest, _ = cutRecord(rest) // RocksDB rejects a malformed batch
		if r.tag == tagFamilyRange {
			noteRangeDeletion(db, r.family)
		}
	}
}

// noteStoredRangeDeletions must be called for a column family that was opened with its files.
func noteStoredRangeDeletions(db DB, f *family) {
	if sums, err := sumTables(db, f, allLevels); err != nil || sums.rangeDeletions > 0 {
		noteRangeDeletion(db, f.id)
	}
}
