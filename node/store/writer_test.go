package store

import (
	"errors"
	"strings"
	"testing"
)

func TestAWriterAppliesBatchesAndReportsTheirErrors(t *testing.T) {
	db := openIndexed(t)
	writer, err := StartWriter(db)
	if err != nil {
		t.Fatal(err)
	}

	users, part := indexedUsers(db, 0, 30)
	if err := WriteWith(writer, JoinParts(nil, []Part{part})); err != nil {
		t.Fatal(err)
	}
	if wrong := checkIndexes(t, db, users); wrong != 0 {
		t.Errorf("got the wrong indexes %b", wrong)
	}
	if stored, _ := CachedUser(db, 0, []byte(MetaIndexes)); stored == "" {
		t.Error("the batch was not applied")
	}

	err = WriteWith(writer, JoinParts(nil, []Part{{Bytes: []byte{0x7f}, Records: 1}}))
	if !errors.Is(err, ErrStore) || !strings.Contains(err.Error(), "unknown WriteBatch tag") {
		t.Errorf("a malformed batch: got %v, want RocksDB's error", err)
	}
}
