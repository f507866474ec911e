package wal

import (
	"encoding/binary"
	"testing"

	"tandem/node/wal/format"
)

// newDatabase returns a database in a new directory, which keeps its note in memory.
func newDatabase(t *testing.T) Database {
	var saved format.Note
	return Database{
		Dir:      t.TempDir(),
		ReadNote: func() (format.Note, error) { return saved, nil },
		SaveNote: func(note format.Note) error { saved = note; return nil },
	}
}

// appendBatch appends a batch of the given size, which begins with its sequence number.
func appendBatch(t *testing.T, l Log, size int) Log {
	t.Helper()
	l.Sequence++
	batch := make([]byte, size)
	binary.LittleEndian.PutUint64(batch, l.Sequence)

	var err error
	if blocks, needed := NeedsSegment(l, batch); needed {
		l, err = NextSegment(l, blocks)
	}
	if err == nil {
		l, err = Append(l, batch)
	}
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// recoverLog recovers the WAL of a database that has applied none of its batches.
func recoverLog(db Database) (format.Recovery, error) {
	note, _ := db.ReadNote()
	found, _, err := Recover(db.Dir, note, 0, nil)
	return format.End(found, format.Tables{}), err
}
