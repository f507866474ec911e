package store

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"tandem/node/wal/format"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
)

var update = flag.Bool("update", false, "write the golden bytes instead of comparing with them")

// golden compares bytes with a file in testdata/golden. They must not change, because other releases read them.
func golden(t *testing.T, name string, got []byte) {
	t.Helper()
	path := filepath.Join("testdata", "golden", name+".hex")
	if *update {
		if err := os.WriteFile(path, []byte(hex.Dump(got)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if hex.Dump(got) != string(want) {
		t.Errorf("%s: got\n%swant\n%s", path, hex.Dump(got), want)
	}
}

// splitRecords returns the key and value of each record of a part, in order. A LogData record counts as a key.
func splitRecords(t *testing.T, b []byte) (keys, values [][]byte) {
	t.Helper()
	for len(b) > 0 {
		tag := b[0]
		b = b[1:]
		if tag != tagLogData {
			_, n := binary.Uvarint(b) // the column family
			b = b[n:]
		}
		key, rest, err := cutBytes(b)
		var value []byte
		if err == nil && tag != tagLogData && tag != tagFamilyDelete {
			value, rest, err = cutBytes(rest)
		}
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, key)
		values = append(values, value)
		b = rest
	}
	return keys, values
}

// The values from which the golden bytes were made.
const (
	goldenShard       = 5
	goldenFamily      = 9
	goldenRaftFamily  = 7
	goldenPartStamp   = 1234
	goldenWindowStamp = 77
)

// goldenCopy returns an empty copy of goldenShard.
func goldenCopy() Copy {
	return Copy{Layout: testLayout, Shard: goldenShard, Family: goldenFamily, Counts: &Buckets{}}
}

// goldenPart writes someEntries to c, as the first of their epoch.
func goldenPart(c Copy) Part {
	const startsEpoch = true
	return EntriesPart(c, someEntries(), startsEpoch, goldenPartStamp)
}

// keyAndValue returns a record as the golden files of metadata hold it.
func keyAndValue(key, value []byte) []byte { return slices.Concat(key, []byte(" "), value) }

func TestGoldenEntriesPart(t *testing.T) {
	part := goldenPart(goldenCopy())
	golden(t, "batch-part", part.Bytes)

	got, err := ReadBatch(JoinParts(nil, []Part{part}), nil)
	if err != nil {
		t.Fatal(err)
	}
	want := []Logged{{Shard: goldenShard, Stamp: goldenPartStamp, Entries: someEntries()}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("read back %+v, want %+v", got, want)
	}
}

// A part of entries begins with its header.
func TestGoldenPartHeader(t *testing.T) {
	keys, _ := splitRecords(t, goldenPart(goldenCopy()).Bytes)
	golden(t, "logdata-header", keys[0])
}

// The first entry's user follows the part's header.
func TestGoldenUser(t *testing.T) {
	keys, values := splitRecords(t, goldenPart(goldenCopy()).Bytes)
	golden(t, "user-key", keys[1])
	golden(t, "user-value", values[1])

	got, err := DecodeValue(values[1])
	if err != nil {
		t.Fatal(err)
	}
	want := shard.Record{Name: "Ada", Email: "ada@example.org", Group: -5, Epoch: 3, LSN: 7}
	if got != want {
		t.Errorf("read back %+v, want %+v", got, want)
	}
}

// A part that starts an epoch ends with the counts of its buckets, and then the epoch's first LSN.
func TestGoldenMetadata(t *testing.T) {
	keys, values := splitRecords(t, goldenPart(goldenCopy()).Bytes)
	epoch := len(keys) - 1
	bucket := epoch - 1
	golden(t, "meta-bucket", keyAndValue(keys[bucket], values[bucket]))
	golden(t, "meta-epoch", keyAndValue(keys[epoch], values[epoch]))
}

func TestGoldenWipePart(t *testing.T) {
	golden(t, "wipe-part", WipePart(goldenShard, goldenFamily).Bytes)
}

func TestGoldenRecordsPart(t *testing.T) {
	records := []shard.Record{{ID: "a", Name: "Ada", Email: "e", Group: 7, Epoch: 3, LSN: 7}}
	golden(t, "records-part", RecordsPart(goldenCopy(), records).Bytes)
}

// The last record of a snapshot is the window of recent requests.
func TestGoldenWindow(t *testing.T) {
	c := goldenCopy()
	goldenPart(c) // counts the users
	entries := someEntries()
	end := &replica.Effect{LSN: 10, History: []shard.Position{{Epoch: 3, LSN: 7}}, Entries: entries}
	part := SnapshotEndPart(goldenShard, goldenFamily, end, *c.Counts, EncodeWindow(entries, goldenWindowStamp))

	_, values := splitRecords(t, part.Bytes)
	window := values[len(values)-1]
	golden(t, "meta-window", keyAndValue([]byte(MetaWindow), window))

	got, stamp, err := ReadWindow(window)
	if err != nil {
		t.Fatal(err)
	}
	if stamp != goldenWindowStamp {
		t.Errorf("read back the stamp %d, want %d", stamp, goldenWindowStamp)
	}
	if !reflect.DeepEqual(got, entries) {
		t.Errorf("read back %+v, want %+v", got, entries)
	}
}

func TestGoldenRaftPart(t *testing.T) {
	saved := []views.SavedEntry{
		{Key: "e\x00\x01", Value: []byte("entry")},
		{Key: "e\x00\x02", Delete: true},
	}
	golden(t, "raft-part", RaftPart(goldenRaftFamily, saved, nil).Bytes)
}

func TestGoldenLogNote(t *testing.T) {
	golden(t, "log-note", encodeLogNote(format.Note{LogID: 1 << 56, Flushed: 2, Void: 3, Begun: 4}))
}

func TestGoldenIdentity(t *testing.T) {
	want := Identity{
		Format:  OldestFormat,
		Cluster: "tandem",
		Node:    "db-0",
		Ring:    "db-0,db-1,db-2",
		Shards:  24,
		Store:   "2f0c5b5e-7a4c-4a52-9d0a-0123456789ab",
	}
	text, err := json.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	golden(t, "identity", text)

	var got Identity
	if err = json.Unmarshal(text, &got); err != nil {
		t.Fatal(err)
	}
	if got != want {
		t.Errorf("read back %+v, want %+v", got, want)
	}
}

// A header of another version is rejected with an error that says so, whatever follows it.
func TestHeadersOfOtherVersionsAreRejected(t *testing.T) {
	const startsEpoch = false
	part := EntriesPart(goldenCopy(), someEntries(), startsEpoch, goldenPartStamp)
	const tagSize = 1
	_, lengthSize := binary.Uvarint(part.Bytes[tagSize:])

	versions := map[string]byte{
		"zero":    0,
		"older":   partHeaderVersion - 1,
		"newer":   editedHeaderVersion + 1,
		"highest": 255,
	}
	for name, version := range versions {
		t.Run(name, func(t *testing.T) {
			part.Bytes[tagSize+lengthSize] = version
			_, err := ReadBatch(JoinParts(nil, []Part{part}), nil)
			if !errors.Is(err, ErrBatch) {
				t.Fatalf("got %v, want ErrBatch", err)
			}
			if !strings.Contains(err.Error(), "expected version 3") {
				t.Errorf("got %v, want an error that names version 3", err)
			}
		})
	}
}
