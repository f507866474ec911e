package store

import (
	"bytes"
	"testing"

	"github.com/vmihailenco/msgpack/v5"

	"tandem/internal/fieldtest"
	"tandem/shard"
)

func TestStoredUserKeepsEveryField(t *testing.T) {
	user := fieldtest.Filled[shard.Record]()

	got, err := DecodeValue(encodeValue(nil, &user))
	if err != nil {
		t.Fatal(err)
	}
	fieldtest.Check(t, "a stored user", got, user, "ID") // the id is in the key
}

func TestStoredEntryKeepsEveryField(t *testing.T) {
	entry := fieldtest.Filled[shard.Entry]()
	var stored bytes.Buffer
	if err := encodeEntry(msgpack.NewEncoder(&stored), &entry); err != nil {
		t.Fatal(err)
	}

	got, err := decodeEntry(msgpack.NewDecoder(&stored))
	if err != nil {
		t.Fatal(err)
	}
	fieldtest.Check(t, "a stored entry", got, entry, "Before", "Replaced") // these are not part of its array
}

func TestStoredEventKeepsEveryField(t *testing.T) {
	entry := fieldtest.Filled[shard.Entry]()
	part := WithEvents(Part{}, Copy{Values: &Encoder{}}, []shard.Entry{entry})
	stored, _, err := cutRecord(part.Bytes)
	if err != nil {
		t.Fatal(err)
	}

	got, err := decodeEvents(stored.key, stored.value)
	if err != nil {
		t.Fatal(err)
	}
	fieldtest.Check(t, "a stored event", got[0], entry, "Request", "Before", "Replaced", "Edits") // the feed needs none of these
}
