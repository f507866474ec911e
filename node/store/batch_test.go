package store

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"tandem/shard"
	"tandem/shard/views"
)

func TestBatchIsReadBackAsItWasWritten(t *testing.T) {
	entries := someEntries()
	counts := Buckets{}
	one := EntriesPart(Copy{testLayout, 5, 9, &counts, nil, nil}, entries, false, 1234)
	two := EntriesPart(Copy{testLayout, 6, 10, &Buckets{}, nil, nil}, entries[:1], false, 1235)
	if Total(counts) != 1 || one.Last != 10 {
		t.Errorf("%d users and last LSN %d, want 1 and 10", Total(counts), one.Last)
	}
	parts, err := ReadBatch(JoinParts(nil, []Part{one, two}), nil)
	if err != nil {
		t.Fatal(err)
	}
	want := []Logged{{Shard: 5, Stamp: 1234, Entries: entries}, {Shard: 6, Stamp: 1235, Entries: entries[:1]}}
	if !reflect.DeepEqual(parts, want) {
		t.Errorf("\n got %+v\nwant %+v", parts, want)
	}
}

func TestTruncatedBatchIsRejected(t *testing.T) {
	part := EntriesPart(Copy{testLayout, 5, 9, &Buckets{}, nil, nil}, someEntries(), false, 1)
	whole := JoinParts(nil, []Part{part})
	rejected := 0
	for cut := range whole {
		if _, err := ReadBatch(whole[:cut], nil); errors.Is(err, ErrBatch) || errors.Is(err, ErrValue) {
			rejected++
		}
	}
	// Not every truncation is rejected: a batch cut between two records is well-formed, and only the WAL's checksums
	// detect that.
	if rejected < len(whole)*3/4 {
		t.Errorf("%d of %d truncated batches were rejected, want at least three quarters", rejected, len(whole))
	}
}

func FuzzReadBatch(f *testing.F) {
	part := EntriesPart(Copy{testLayout, 5, 9, &Buckets{}, nil, nil}, someEntries(), false, 1)
	f.Add(JoinParts(nil, []Part{part, part}))
	f.Add([]byte("\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x05\x01\x02ua\x00"))
	f.Fuzz(func(t *testing.T, b []byte) {
		parts, err := ReadBatch(bytes.Clone(b), nil)
		if err == nil && len(b) < batchPrefixSize && len(parts) > 0 {
			t.Error("got entries from a batch that is shorter than its prefix")
		}
	})
}

func FuzzDecodeValue(f *testing.F) {
	f.Add(encodeValue(nil, &shard.Record{Name: "Ada", Email: "ada@example.org", Group: -5, Epoch: 3, LSN: 7}))
	f.Add(encodeValue(nil, &shard.Record{Name: "Ada", Attributes: `{"a":1}`, Created: 5, Updated: 9}))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := DecodeValue(b)
		if err != nil {
			return
		}
		again, err := DecodeValue(encodeValue(nil, &r))
		if err != nil || again != r {
			t.Errorf("%+v became %+v (%v)", r, again, err)
		}
	})
}

func BenchmarkBuildPart(b *testing.B) {
	entries, counts := someEntries(), Buckets{}
	b.ReportAllocs()
	for b.Loop() {
		EntriesPart(Copy{testLayout, 5, 9, &counts, nil, nil}, entries, false, 1)
	}
}

func TestBucketsAreReadBack(t *testing.T) {
	if s, _, ok := ReadBucket(appendBucket(nil, 300, 1<<40)); s != 300 || !ok {
		t.Errorf("got %d users, ok %v; want 300", s, ok)
	}
	if _, _, ok := ReadBucket([]byte{1, 2, 3}); ok {
		t.Error("a value with trailing bytes was accepted")
	}
}

func TestSavedEntriesShareABatchWithShards(t *testing.T) {
	entries := someEntries()
	one := EntriesPart(Copy{testLayout, 5, 9, &Buckets{}, nil, nil}, entries, false, 1234)
	part := RaftPart(7, []views.SavedEntry{{Key: "e\x00\x01", Value: []byte("entry")}, {Key: "e\x00\x02", Delete: true},
		{Key: "h", Value: nil}}, nil)
	want := []Logged{{Shard: 5, Stamp: 1234, Entries: entries}}
	for _, parts := range [][]Part{{part, one}, {one, part}, {part, one, part}} {
		got, err := ReadBatch(JoinParts(nil, parts), nil)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%v\n got %+v\nwant %+v", err, got, want)
		}
	}
	if got, err := ReadBatch(JoinParts(nil, []Part{part}), nil); err != nil || len(got) != 0 {
		t.Errorf("Raft part alone: got %v, error %v; want no entries", got, err)
	}
}
