package store

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/linxGnu/grocksdb"

	"tandem/shard"
)

// The start number and the nonces are flushed immediately, so they do not depend on any log.
func TestStartCountSurvivesLossOfTheWAL(t *testing.T) {
	dir, lost := t.TempDir(), t.TempDir()
	db, err := openForTest(Options{Data: dir, Shards: 1, CacheMB: 1})
	if err == nil {
		_, err = Claim(db, Identity{Format: Format})
	}
	if err != nil {
		t.Fatal(err)
	}
	for nonce := range uint64(3) {
		if start, _, err := RecordStart(db, 100+nonce); err != nil || start.Number != nonce+1 {
			t.Fatalf("got start %+v, error %v; want consecutive start numbers", start, err)
		}
	}
	names, err := ListDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if filepath.Ext(name) == ".log" || name == "archive" {
			continue
		}
		if err == nil {
			err = os.WriteFile(filepath.Join(lost, name), text, 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if db, err = Open(Options{Data: lost, Shards: 1, CacheMB: 1}, Mode{Lenient: true}); err != nil {
		t.Fatal(err)
	}
	start, former, err := RecordStart(db, 200)
	if err != nil || start.Number != 4 || !slices.Equal(former, []uint64{102, 101, 100}) {
		t.Errorf("got start %d, former nonces %d, error %v; want 4 and [102 101 100]", start.Number, former, err)
	}
}

// Corruption in an overwritten value is found at start-up, not later by a compaction.
func TestCorruptLocalKeyIsDetected(t *testing.T) {
	c := Options{Data: t.TempDir(), Shards: 1, CacheMB: 1}
	db, err := openForTest(c)
	for _, value := range []string{"an older value", "a newer one"} {
		if err == nil {
			err = PutLocal(db, "x", []byte(value))
		}
	}
	if err == nil {
		err = CheckLocal(db)
	}
	if err != nil {
		t.Fatal(err)
	}
	c.Data = copyOf(t, c.Data)
	tables, err := filepath.Glob(filepath.Join(c.Data, "*.sst"))
	if err != nil || len(tables) != 2 {
		t.Fatal(tables, err)
	}
	text, err := os.ReadFile(tables[0])
	if err == nil {
		text[bytes.Index(text, []byte("older"))] ^= 1
		err = os.WriteFile(tables[0], text, 0o600)
	}
	if err == nil {
		db, err = Open(c, Mode{})
	}
	if err != nil {
		t.Fatal(err)
	}
	if value, err := GetLocal(db, "x"); err != nil || string(value) != "a newer one" {
		t.Errorf("got %q, error %v; want the newer value", value, err)
	}
	if err = CheckLocal(db); !IsCorruption(err) {
		t.Errorf("corrupt overwritten value: got %v, want corruption", err)
	}
}

// A truncated table file cannot be opened. If it is not the first file of its level, an iterator may silently skip it.
func TestTruncatedFileOfLocalKeysIsDetected(t *testing.T) {
	c := Options{Data: t.TempDir(), Shards: 1, CacheMB: 1}
	db, err := openForTest(c)
	for _, key := range []string{identityKey, "y"} {
		if err == nil {
			err = PutLocal(db, key, fmt.Appendf(nil, `{"format":%d}`, Format))
			db.rocks.CompactRange(grocksdb.Range{Start: []byte(key), Limit: []byte(key)})
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	c.Data = copyOf(t, c.Data)
	tables, err := filepath.Glob(filepath.Join(c.Data, "*.sst"))
	if err != nil || len(tables) != 2 {
		t.Fatal(tables, err)
	}
	if err = os.Truncate(tables[len(tables)-1], 700); err == nil {
		db, err = Open(c, Mode{Lenient: true})
	}
	if err != nil {
		t.Fatal(err)
	}
	if err = CheckLocal(db); !IsCorruption(err) {
		t.Errorf("truncated file: got %v, want corruption", err)
	}
}

func TestDirectoryOfAnotherNodeIsRejected(t *testing.T) {
	db, err := openForTest(Options{Data: t.TempDir(), Shards: 24, CacheMB: 8})
	if err != nil {
		t.Fatal(err)
	}
	mine := Identity{Format: Format, Cluster: "test", Node: "db-0", Ring: "db-0,db-1,db-2", Shards: 24}
	first, err := Claim(db, mine)
	if err != nil || first.Store == "" {
		t.Fatal(first, err)
	}
	if again, err := Claim(db, mine); err != nil || again != first {
		t.Errorf("second claim: got %+v, error %v; want the same identity", again, err)
	}

	// A directory of another format is rejected unchanged.
	for format, says := range map[int]string{OldestFormat - 1: "does not read", NewestFormat + 1: "too old to read"} {
		other := first
		other.Format = format
		value, err := json.Marshal(other)
		if err = errors.Join(err, PutLocal(db, identityKey, value)); err != nil {
			t.Fatal(err)
		}
		if _, err = Claim(db, mine); !errors.Is(err, ErrDataDir) || !strings.Contains(err.Error(), says) {
			t.Errorf("format %d: got %v, want ErrDataDir with %q", format, err, says)
		}
		if kept, err := GetLocal(db, identityKey); err != nil || !bytes.Equal(kept, value) {
			t.Errorf("a directory of format %d was changed: %s, %v", format, kept, err)
		}
	}
	value, err := json.Marshal(first)
	if err = errors.Join(err, PutLocal(db, identityKey, value)); err != nil {
		t.Fatal(err)
	}
	for _, other := range []Identity{{Format, "else", "db-0", "db-0,db-1,db-2", 24, "", 0, 0, nil},
		{Format, "test", "db-1", "db-0,db-1,db-2", 24, "", 0, 0, nil},
		{Format, "test", "db-0", "db-0,db-1,db-2,db-3", 24, "", 0, 0, nil},
		{Format, "test", "db-0", "db-1,db-0,db-2", 24, "", 0, 0, nil},
		{Format, "test", "db-0", "db-0,db-1,db-2", 48, "", 0, 0, nil}} {
		if _, err := Claim(db, other); err == nil || !strings.Contains(err.Error(),
			"was created for node db-0 in the ring db-0,db-1,db-2 (") {
			t.Errorf("claim as %+v: got %v, want an error that names the stored identity", other, err)
		}
	}
}

func TestDirectoryOfAnEarlierFormatIsClaimedAsItIs(t *testing.T) {
	db, err := openForTest(Options{Data: t.TempDir(), Shards: 24, CacheMB: 8})
	mustDo(t, err)
	defer Close(db)

	mine := Identity{Format: Format, Cluster: "test", Node: "db-0", Ring: "db-0,db-1,db-2", Shards: 24}
	stored, err := Claim(db, mine)
	mustDo(t, err)

	for stored.Format = OldestFormat; stored.Format <= NewestFormat; stored.Format++ {
		mustDo(t, WriteIdentity(db, stored))
		if got, err := Claim(db, mine); err != nil || got != stored {
			t.Errorf("got %+v, error %v; want %+v", got, err, stored)
		}
		if got, err := Extend(db, stored, Format); err != nil || got.Format != max(stored.Format, Format) {
			t.Errorf("format %d extended to %d: got %d, error %v", stored.Format, Format, got.Format, err)
		}
	}
}

func TestResizedDirectoryKeepsItsSlotAndIgnoresTheRing(t *testing.T) {
	c := Options{Data: t.TempDir(), Shards: 24, CacheMB: 8}
	db, err := openForTest(c)
	mustDo(t, err)
	mine := Identity{Format: Format, Cluster: "test", Node: "db-0", Ring: "db-0,db-1,db-2", Shards: 24}
	first, err := Claim(db, mine)
	mustDo(t, err)

	stored, err := GetLocal(db, identityKey)
	if _, ok := SlotOf(first); ok || err != nil || bytes.Contains(stored, []byte("slot")) {
		t.Errorf("a new directory has the identity %s, error %v; want no slot", stored, err)
	}

	joining := mine
	joining.Ring = ""
	if got, err := Claim(db, joining); err != nil || got != first {
		t.Errorf("claim without a ring: got %+v, error %v; want %+v", got, err, first)
	}

	for _, slot := range []int{-1, shard.MaxNodes} {
		if _, err := AssignSlot(db, first, slot); err == nil {
			t.Errorf("slot %d was accepted", slot)
		}
	}
	_, err = AssignSlot(db, first, 0)
	mustDo(t, err)
	Close(db)

	if format, err := CheckFormat(c.Data); format != Format || err != nil {
		t.Fatalf("got format %d, error %v; want %d", format, err, Format)
	}
	db, err = openForTest(c)
	mustDo(t, err)

	mine.Ring = "db-3,db-0,db-1,db-2"
	got, err := Claim(db, mine)
	if slot, ok := SlotOf(got); err != nil || slot != 0 || !ok || got.Ring != first.Ring || got.Store != first.Store {
		t.Errorf("claim with another ring: got %+v, error %v; want the stored identity with slot 0", got, err)
	}

	for _, other := range []Identity{
		{Format: Format, Cluster: "else", Node: "db-0", Shards: 24},
		{Format: Format, Cluster: "test", Node: "db-1", Shards: 24},
		{Format: Format, Cluster: "test", Node: "db-0", Shards: 48},
	} {
		if _, err := Claim(db, other); !errors.Is(err, ErrOtherSettings) {
			t.Errorf("claim as %+v: got %v, want ErrOtherSettings", other, err)
		}
	}

	for _, malformed := range []string{`{"format":6,"slot":-1}`, `{"format":6,"slot":64}`} {
		mustDo(t, PutLocal(db, identityKey, []byte(malformed)))
		if _, err := Claim(db, mine); !errors.Is(err, ErrDataDir) || !strings.Contains(err.Error(), "may have a slot") {
			t.Errorf("identity %s: got %v, want an error about the slot", malformed, err)
		}
	}
}

// Raising a directory's format gives it no slot, so the node's number still comes from the ring.
func TestExtendedDirectoryStillComparesItsRing(t *testing.T) {
	db, err := openForTest(Options{Data: t.TempDir(), Shards: 24, CacheMB: 8})
	mustDo(t, err)
	defer Close(db)

	mine := Identity{Format: Format, Cluster: "test", Node: "db-1", Ring: "db-0,db-1,db-2", Shards: 24}
	first, err := Claim(db, mine)
	mustDo(t, err)
	_, err = Extend(db, first, NewestFormat)
	mustDo(t, err)

	if got, err := Claim(db, mine); err != nil || got.Format != NewestFormat || got.Slot != nil || NodeNumber(got) != 1 {
		t.Errorf("got %+v, error %v; want node 1 in format %d without a slot", got, err, NewestFormat)
	}

	mine.Ring = "db-1,db-0,db-2"
	if _, err := Claim(db, mine); !errors.Is(err, ErrOtherSettings) {
		t.Errorf("claim with another ring: got %v, want ErrOtherSettings", err)
	}
}
