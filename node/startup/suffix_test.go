package startup

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard"
	"tandem/shard/replica"
)

// witnessed is a shard of which node 0 is neither the leader nor the backup.
const witnessed = 1

// restart closes a store, which flushes nothing, and loads the witnessed shard as a new process would.
func restart(t *testing.T, old *bus.Wiring) (*bus.Wiring, Replica) {
	t.Helper()
	store.Close(old.DB)

	wiring := nodetest.Wiring(t, old.Config.Data, nodetest.Layout, 0)
	found, err := readWAL(wiring, []int{witnessed})
	if err = errors.Join(err, replayWAL(wiring, found.recovery)); err != nil {
		t.Fatal(err)
	}
	all, _, err := LoadReplicas(wiring, []int{witnessed}, nodetest.BeginWAL(t, wiring))
	if err != nil {
		t.Fatal(err)
	}

	return wiring, all[witnessed]
}

// appendToWAL syncs a part to the WAL without writing it to RocksDB.
func appendToWAL(t *testing.T, db store.DB, log wal.Log, part store.Part) {
	t.Helper()

	var err error
	log, batch := store.EncodeBatch(db, log, []store.Part{part}, nil)
	if blocks, needed := wal.NeedsSegment(log, batch); needed {
		log, err = wal.NextSegment(log, blocks)
	}
	if err == nil {
		_, err = wal.Append(log, batch)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestSuffixSurvivesRestarts(t *testing.T) {
	t.Parallel()
	for _, beside := range []string{"nothing", "an interrupted snapshot", "a leftover copy"} {
		for _, flushed := range []bool{false, true} {
			wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, witnessed)
			log := nodetest.BeginWAL(t, wiring)

			var last uint64
			switch c := nodetest.EmptyCopy(wiring.DB, witnessed); beside {
			case "an interrupted snapshot":
				log = nodetest.Store(t, wiring, log, store.RecordsPart(c, []shard.Record{{ID: "a", Epoch: 1, LSN: 2}}))
			case "a leftover copy":
				log = nodetest.Store(t, wiring, log, store.EntriesPart(c, nodetest.Entries(), true, 1))
				last = 10
			}

			part, want := nodetest.SuffixPart(wiring.DB, witnessed, nodetest.Log(witnessed, 21, 25, 4)...)
			if flushed {
				nodetest.Store(t, wiring, log, part)
				if err := store.Flush(wiring.DB, true); err != nil {
					t.Fatal(err)
				}
			} else {
				appendToWAL(t, wiring.DB, log, part)
			}

			for range 2 { // twice, to check that the first start does not wipe the suffix
				var r Replica
				wiring, r = restart(t, wiring)
				if !reflect.DeepEqual(r.Suffix, want) || r.Last != last || r.Corruption != "" {
					t.Errorf("beside %s, flushed %v: got %+v, LSN %d, corruption %q; want %+v and LSN %d", beside, flushed,
						r.Suffix, r.Last, r.Corruption, want, last)
				}
				if _, hasData, _ := readReplica(wiring, witnessed); hasData != (last > 0) {
					t.Errorf("beside %s, flushed %v: got other data %t after a start", beside, flushed, hasData)
				}
			}

			clearing := store.SuffixPart(witnessed, store.FamilyID(wiring.DB, witnessed), &want,
				&replica.Effect{Suffix: &shard.Suffix{}})
			appendToWAL(t, wiring.DB, nodetest.BeginWAL(t, wiring), clearing)
			wiring, r := restart(t, wiring)
			if r.Suffix.Named != 0 || r.Last != last || r.Corruption != "" {
				t.Errorf("beside %s, cleared: got %+v, LSN %d, corruption %q", beside, r.Suffix, r.Last, r.Corruption)
			}
			store.Close(wiring.DB)
		}
	}
}

// A damaged suffix must be reported as corrupt, never as empty. A backup that is told that the suffix is empty would
// take over without the writes in it.
func TestDamagedSuffixIsCorruptAndNeverEmpty(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ key, value, want string }{
		{store.SuffixKey, "", "no description"},
		{store.SuffixKey, "\xc1", "decoding its description"},
		{store.SuffixKey, "\xc0", "witness since epoch 0"},
		{store.SuffixKey, "\x97\x04\x04\x1a\x19\x90\x00\x00", "LSNs 26 to 25"},
		{store.SuffixKey, "\x97\x04\x04\x14\x14\x90\x00\x00", "entries after its end"},
		{nodetest.SuffixKey(21), "", "LSN 21"},
		{nodetest.SuffixKey(25), "", "LSN 25"},
		{nodetest.SuffixKey(25), "\x01", "LSN 25"},
	} {
		wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, witnessed)
		part, _ := nodetest.SuffixPart(wiring.DB, witnessed, nodetest.Log(witnessed, 21, 25, 4)...)
		nodetest.Store(t, wiring, nodetest.BeginWAL(t, wiring), part)
		nodetest.Overwrite(t, wiring.DB, witnessed, c.key, c.value)
		if err := store.Flush(wiring.DB, true); err != nil {
			t.Fatal(err)
		}

		for range 2 { // twice, to check that the first start does not wipe the damaged suffix
			var r Replica
			wiring, r = restart(t, wiring)
			if !strings.Contains(r.Corruption, c.want) {
				t.Errorf("%q = %q: got corruption %q, want %q", c.key, c.value, r.Corruption, c.want)
			}
		}
		store.Close(wiring.DB)
	}
}
