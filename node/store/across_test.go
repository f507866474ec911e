package store

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"tandem/internal/slow"
	"tandem/shard"
)

var acrossDir = flag.String("across.dir", "", "directory in which TestAcrossVersions continues another build's store")

const (
	acrossShards = 8
	acrossUsers  = 600 // per shard; enough for three levels of small files
)

// acrossState is what the store must contain.
type acrossState struct {
	LSN  uint64
	Live [acrossShards]map[string]uint64 // the LSN of each user
}

// A store written with one version of RocksDB can be read and written with the others. The script .ci/storage runs this
// test on the same directory with each RocksDB version in turn. Each shard is wiped and then flushed a different number
// of times, so that the pieces of the wipe's range deletion end up on different levels.
func TestAcrossVersions(t *testing.T) {
	t.Parallel()
	dir := cmp.Or(*acrossDir, t.TempDir())
	record := filepath.Join(dir, "expected.json")
	options := Options{Data: filepath.Join(dir, "store"), Shards: acrossShards, CacheMB: 1, TableKB: 16}

	var state acrossState
	text, err := os.ReadFile(record)
	isNew := errors.Is(err, fs.ErrNotExist)
	if !isNew && json.Unmarshal(text, &state) != nil {
		t.Fatalf("cannot read %s: %v", record, err)
	}

	db, err := Open(options, Mode{Compactions: true, Create: isNew})
	if err == nil && isNew {
		db, err = AddFamilies(db, heldBy(shard.Layout{Nodes: 1, Shards: acrossShards}, 0))
	}
	if err != nil {
		t.Fatal(err)
	}
	defer Close(db)
	checkAcross(t, db, &state)

	rng := rand.New(rand.NewPCG(state.LSN, 1))
	for s := 0; s < acrossShards; s += slow.Size(1, 4) {
		writeAcross(t, db, s, &state, rng, acrossUsers, false)
		writeAcross(t, db, s, &state, rng, 50, true)
		for range s + 1 {
			writeAcross(t, db, s, &state, rng, 30, false)
		}
	}
	checkAcross(t, db, &state)

	text, err = json.Marshal(state)
	if err = errors.Join(err, os.WriteFile(record, text, 0o600)); err != nil {
		t.Fatal(err)
	}
}

// writeAcross flushes n random writes to shard s, optionally after a wipe, and waits for the compactions that follow.
func writeAcross(t *testing.T, db DB, s int, state *acrossState, rng *rand.Rand, n int, wipe bool) {
	t.Helper()
	var parts []Part
	if wipe {
		parts = append(parts, WipePart(s, FamilyID(db, s)))
	}
	if wipe || state.Live[s] == nil {
		state.Live[s] = map[string]uint64{}
	}

	var records []shard.Record
	for _, i := range rng.Perm(acrossUsers)[:n] {
		state.LSN++
		id := fmt.Sprint("u", i)
		records = append(records, shard.Record{ID: id, Name: randomName(rng), Epoch: 1, LSN: state.LSN})
		state.Live[s][id] = state.LSN
	}
	parts = append(parts, RecordsPart(Copy{shard.Layout{Nodes: 1, Shards: 1}, s, FamilyID(db, s), &Buckets{}, nil, nil}, records))
	if err := errors.Join(WriteBatch(db, JoinParts(nil, parts)), FlushShard(db, s)); err != nil {
		t.Fatal(err)
	}

	for deadline := time.Now().Add(time.Minute); isCompacting(db, s); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("the compactions of shard %d do not end", s)
		}
	}
}

func isCompacting(db DB, s int) bool {
	pending, _ := db.rocks.GetIntPropertyCF("rocksdb.compaction-pending", db.families[s].Load().handle)
	running, _ := db.rocks.GetIntProperty("rocksdb.num-running-compactions")

	return pending+running > 0
}

// checkAcross compares every shard with the expected state, by a scan and by point reads.
func checkAcross(t *testing.T, db DB, state *acrossState) {
	t.Helper()
	for s, live := range state.Live {
		found := map[string]uint64{}
		scan := OpenScan(db, s)
		err := WalkScan(scan, []byte{shard.UserPrefix}, []byte(EndOfKeys), func(key, value []byte) bool {
			id, _ := shard.KeyID(key)
			r, _ := DecodeValue(value) // a value that cannot be decoded gives LSN 0, which fails the comparison
			found[id] = r.LSN
			return true
		})
		CloseScan(scan)
		if err != nil || !maps.Equal(found, live) {
			t.Fatalf("shard %d has %d users, expected %d, or other versions of them: %v", s, len(found), len(live), err)
		}

		for i := range acrossUsers {
			id := fmt.Sprint("u", i)
			value, err := GetUser(db, s, userKey(id))
			if r, _ := DecodeValue(value); err != nil || r.LSN != live[id] {
				t.Fatalf("shard %d: %s is at LSN %d, expected %d: %v", s, id, r.LSN, live[id], err)
			}
		}
	}
}
