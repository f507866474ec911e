package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"tandem/shard"
	"tandem/shard/walcheck"
)

// applyToMap applies a batch of puts and deletes to a map keyed by family and key, and reports whether its keys are
// sorted.
func applyToMap(t *testing.T, into map[string]string, batch []byte) bool {
	t.Helper()
	count, last, ordered := uint32(0), "", true
	for rest := batch[batchPrefixSize:]; len(rest) > 0; {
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
		t.Errorf("the batch has %d records, but its header counts %d", count, binary.LittleEndian.Uint32(batch[8:]))
	}
	return ordered
}

// A merged batch has each key once, and the same effect as the original batches applied in order.
func TestMergedBatches(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 4}
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 1))
		lsn, counts, all := [4]uint64{}, [4]Buckets{}, []Part{}
		want, got := map[string]string{}, map[string]string{}
		for range 1 + rng.IntN(12) {
			parts := []Part{{Bytes: appendBatchHead(nil, walcheck.BatchHead{Start: 1, Number: 2})}}
			for range 1 + rng.IntN(4) {
				s, entries := rng.IntN(4), []shard.Entry{}
				for range 1 + rng.IntN(5) {
					lsn[s]++
					entries = append(entries, shard.Entry{Result: shard.Created + shard.Result(rng.IntN(3)), Epoch: 1, LSN: lsn[s],
						ID: fmt.Sprint("u", rng.IntN(9)), Name: fmt.Sprint(seed, lsn[s])})
				}
				parts = append(parts, EntriesPart(Copy{Layout: l, Shard: s, Family: uint32(2 + s), Counts: &counts[s]}, entries, lsn[s] == 1, 1))
			}
			all = append(all, parts...)
			applyToMap(t, want, JoinParts(nil, parts))
		}
		merged, err := MergeParts(all)
		if err != nil {
			t.Fatal(err)
		}
		if !applyToMap(t, got, merged) {
			t.Errorf("seed %d: the keys are not in order: %q", seed, merged)
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: got %q from the merged batch, want %q as from the separate ones", seed, got, want)
		}
	}
}

// sortedOrder first sorts by only the start of each key and the low byte of its column family id. Records that are
// equal in both must still end up in order.
func TestSortingKeysThatStartAlike(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	records := make([]mergeRecord, 3000)
	for i := range records {
		key := make([]byte, rng.IntN(11))
		for k := range key {
			key[k] = byte(rng.IntN(2))
		}
		records[i] = mergeRecord{data: key, family: 256 * rng.Uint32N(2), keyEnd: uint16(len(key))}
	}

	order := sortedOrder(records)
	last := map[uint32]int{} // by column family: the loop index of its previous record
	for i, position := range order {
		r := &records[position]
		if before, seen := last[r.family]; seen {
			keys := bytes.Compare(records[order[before]].data, r.data)
			if keys > 0 || keys == 0 && (order[before] >= position || before != i-1) {
				t.Fatalf("record %d, %+v, follows record %d, %+v", position, r, order[before], records[order[before]])
			}
		}
		last[r.family] = i
	}
}

// A range deletion cannot be sorted among keys.
func TestRangesAreNotMerged(t *testing.T) {
	if _, err := MergeParts([]Part{WipePart(1, 2)}); !errors.Is(err, ErrBatch) {
		t.Errorf("merging a range deletion: got %v, want ErrBatch", err)
	}
}

// BenchmarkMergeParts merges 1,000 creates of 24 shards.
func BenchmarkMergeParts(b *testing.B) {
	l, counts, all := shard.Layout{Nodes: 3, Shards: 24}, [24]Buckets{}, []Part{}
	lsn := [24]uint64{}
	for i := range 100 {
		parts := []Part{{Bytes: appendBatchHead(nil, walcheck.BatchHead{Start: 1, Number: 2})}}
		for j := range 10 {
			id := fmt.Sprint("user-", i*10+j)
			s, _ := shard.ShardOf(l, id)
			lsn[s]++
			entries := []shard.Entry{{Result: shard.Created, Epoch: 1, LSN: lsn[s], ID: id, Name: "name", Email: "e@example.org"}}
			parts = append(parts, EntriesPart(Copy{Layout: l, Shard: s, Family: uint32(2 + s), Counts: &counts[s]}, entries, lsn[s] == 1, 1))
		}
		all = append(all, parts...)
	}
	for b.Loop() {
		if _, err := MergeParts(all); err != nil {
			b.Fatal(err)
		}
	}
}
