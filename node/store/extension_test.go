package store

import (
	"errors"
	"slices"
	"testing"

	"tandem/shard"
	"tandem/shard/replica"
)

// extendedEntries returns creates with every form of the extension, and then entries without one.
func extendedEntries() []shard.Entry {
	var entries []shard.Entry
	for i, user := range []shard.Record{
		{Created: 1790000000123, Updated: 1790000000123},
		{Created: 1780000000000, Updated: 1790000000123, Attributes: `{"role":"admin"}`},
		{Updated: 1790000000123},                         // created before times were recorded
		{Created: shard.MaxTime, Updated: 1790000000123}, // imported with a time in the future
		{Attributes: `{"é":null}`},
		{},
	} {
		user.Name = "Ada"
		e := shard.Entry{Result: shard.Created, ID: string(rune('a' + i)), Epoch: 3, LSN: uint64(i + 1), Wall: 1790000000123}
		setUser(&e, &user)
		entries = append(entries, e)
	}

	return append(entries, someEntries()...)
}

func TestAttributesAndTimesSurviveEveryEncoding(t *testing.T) {
	db, c := openEventStore(t)
	entries := extendedEntries()
	part := WithEvents(EntriesPart(c, entries, true, 1), c, entries)

	// A suffix tells a Before from an extension by what follows the array.
	witnessed := slices.Clone(entries)
	witnessed[1].Before = shard.Before{Known: true, EmailHash: 5, Group: 6}
	suffix := shard.Suffix{Named: 3, End: uint64(len(entries)), History: []shard.Position{{Epoch: 3, LSN: 1}}}
	applyParts(t, db, part, SuffixPart(0, c.Family, &shard.Suffix{}, &replica.Effect{Suffix: &suffix, Entries: witnessed}))

	scan := OpenScan(db, 0)
	defer CloseScan(scan)

	if got, err := ReadBatch(JoinParts(nil, []Part{part}), nil); err != nil || !slices.Equal(got[0].Entries, entries) {
		t.Errorf("WAL: got %+v, %v", got, err)
	}
	if got, _, err := ReadWindow(EncodeWindow(entries, 1)); err != nil || !slices.Equal(got, entries) {
		t.Errorf("window: got %+v, %v", got, err)
	}
	if got, err := ReadSuffixEntries(scan, &suffix, 0, 100, 1<<20); err != nil || !slices.Equal(got, witnessed) {
		t.Errorf("suffix: got %+v, %v", got, err)
	}
	if got := readEventsOf(t, db, 0, 6, 100, 1<<20); !slices.Equal(got, entries[:6]) {
		t.Errorf("events: got %+v", got)
	}

	for _, e := range entries[:6] {
		want := shard.RecordOf(&e)
		_, bucket := shard.ShardOf(testLayout, e.ID)
		_, fromSnapshot := splitRecords(t, RecordsPart(Copy{testLayout, 0, 1, &Buckets{}, nil, nil}, []shard.Record{want}).Bytes)

		value, readErr := GetFrom(scan, shard.AppendKey(nil, bucket, e.ID))
		got, err := DecodeValue(value)
		if got.ID = e.ID; got != want || errors.Join(readErr, err) != nil || !slices.Equal(value, fromSnapshot[0]) {
			t.Errorf("user: got %+v, %v, %v, and %x from a snapshot; want %+v", got, readErr, err, fromSnapshot[0], want)
		}
	}
}

// The events without an extension have the bytes that release 9d73a358 reads. golden_test.go and TestSuffixFormat have
// those of the other encodings.
func TestGoldenExtensions(t *testing.T) {
	c, entries := Copy{testLayout, 5, 9, &Buckets{}, &Encoder{}, nil}, extendedEntries()

	golden(t, "events-part", WithEvents(Part{}, c, someEntries()).Bytes)
	golden(t, "extended-part", WithEvents(EntriesPart(c, entries[:2], false, 1), c, entries[:2]).Bytes)
	golden(t, "extended-window", EncodeWindow(entries[:2], 77))
}

func TestMalformedExtensionsAreRejected(t *testing.T) {
	for _, extension := range []struct {
		elements byte
		bytes    string
	}{{1, "\x01"}, {4, "\x01\x01\xa0\x01"}, {2, "\x01"}, {2, "\xa1a\x01"}, {3, "\x01\x01\x07"}, {3, "\x01\x01\xa7{}"}} {
		value := append([]byte{0x95 + extension.elements}, "\x01\x01\xa0\xa0\x00"+extension.bytes...)
		if _, err := DecodeValue(value); !errors.Is(err, ErrValue) {
			t.Errorf("user %x: got %v, want ErrValue", value, err)
		}

		events := append([]byte{0x92, 1, 0x91, 0x96 + extension.elements}, "\x02\x00\xa1a\xa0\xa0\x00"+extension.bytes...)
		if _, err := decodeEvents(lsnKey(eventPrefix, 5), events); !IsCorruption(err) {
			t.Errorf("events %x: got %v, want corruption", events, err)
		}
	}
}
