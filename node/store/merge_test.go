package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"tandem/shard"
)

// takeBatch carries a batch of puts and deletes out in a map, by family and key, and tells whether its keys are in
// order.
func takeBatch(t *testing.T, into map[string]string, batch []byte) bool {
	t.Helper()
	count, last, ordered := uint32(0), "", true
	for rest := batch[batchHead:]; len(rest) > 0; {
		tag := rest[0]
		rest = rest[1:]
		family := uint64(0)
		if tag != tagLogData {
			var n int
			family, n = binary.Uvarint(rest)
			rest = rest[n:]
		}
		key, more, err := cutBytes(rest)
		value := []byte(nil)
		if rest = more; tag == tagFamilyPut && err == nil {
			value, rest, err = cutBytes(rest)
		}
		if err != nil {
			t.Fatal(err)
		}
		if tag == tagLogData {
			continue
		}
		name := fmt.Sprintf("%03d %s", family, key)
		ordered = ordered && name > last
		last, count = name, count+1
		if delete(into, name); tag == tagFamilyPut {
			into[name] = string(value)
		}
	}
	if count != binary.LittleEndian.Uint32(batch[8:]) {
		t.Errorf("a batch of %d records says that it has %d", count, binary.LittleEndian.Uint32(batch[8:]))
	}
	return ordered
}

// What is merged leaves the tables as the batches do one after another, with each key once.
func TestMergedBatches(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 4}
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 1))
		lsn, counts, batches := [4]uint64{}, [4]Buckets{}, [][]byte{}
		want, got := map[string]string{}, map[string]string{}
		for range 1 + rng.IntN(12) {
			parts := []Part{{Bytes: appendBatchHead(nil, shard.BatchHead{Start: 1, Number: 2})}}
			for range 1 + rng.IntN(4) {
				s, entries := rng.IntN(4), []shard.Entry{}
				for range 1 + rng.IntN(5) {
					lsn[s]++
					entries = append(entries, shard.Entry{Result: shard.Created + shard.Result(rng.IntN(3)), Epoch: 1, LSN: lsn[s],
						ID: fmt.Sprint("u", rng.IntN(9)), Name: fmt.Sprint(seed, lsn[s])})
				}
				parts = append(parts, EntriesPart(Copy{l, s, uint32(2 + s), &counts[s], nil}, entries, lsn[s] == 1, 1))
			}
			batches = append(batches, JoinParts(nil, parts))
			takeBatch(t, want, batches[len(batches)-1])
		}
		merged, err := MergeBatches(batches)
		if err != nil {
			t.Fatal(err)
		}
		for i, batch := range merged {
			if !takeBatch(t, got, batch) {
				t.Errorf("seed %d: the keys of batch %d are not in order: %q", seed, i, batch)
			}
		}
		if !reflect.DeepEqual(got, want) || len(merged) > 4 {
			t.Fatalf("seed %d: %d merged: %q, one after another: %q", seed, len(merged), got, want)
		}
	}
}

// A range that is deleted has no place among keys in order.
func TestRangesAreNotMerged(t *testing.T) {
	if _, err := MergeBatches([][]byte{JoinParts(nil, []Part{WipePart(1, 2)})}); !errors.Is(err, ErrBatch) {
		t.Errorf("a batch that drops a shard is merged: %v", err)
	}
}

// BenchmarkMergeBatches merges 1,000 creates of 24 shards, as the tables get them under load.
func BenchmarkMergeBatches(b *testing.B) {
	l, counts, batches := shard.Layout{Nodes: 3, Shards: 24}, [24]Buckets{}, [][]byte{}
	lsn := [24]uint64{}
	for i := range 100 {
		parts := []Part{{Bytes: appendBatchHead(nil, shard.BatchHead{Start: 1, Number: 2})}}
		for j := range 10 {
			id := fmt.Sprint("user-", i*10+j)
			s, _ := shard.ShardOf(l, id)
			lsn[s]++
			entries := []shard.Entry{{Result: shard.Created, Epoch: 1, LSN: lsn[s], ID: id, Name: "name", Email: "e@example.org"}}
			parts = append(parts, EntriesPart(Copy{l, s, uint32(2 + s), &counts[s], nil}, entries, lsn[s] == 1, 1))
		}
		batches = append(batches, JoinParts(nil, parts))
	}
	for b.Loop() {
		if _, err := MergeBatches(batches); err != nil {
			b.Fatal(err)
		}
	}
}
