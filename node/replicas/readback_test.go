package replicas

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
)

// RocksDB keeps a flushed file open and its index in memory, so only a second opening notices a damaged end.
func TestReadBackFindsDamageInTheFiles(t *testing.T) {
	var records []shard.Record
	for _, entry := range nodetest.Log(0, 1, 100, 1) {
		records = append(records, shard.RecordOf(&entry))
	}

	for place, offset := range map[string]int{"nowhere": 0, "a block": 20, "the footer": -1} {
		w, _ := newWitness(t, 1, nodetest.Log(0, 11, 12, 4))
		_, err := store.ChangeFamily(w.DB, 0, store.StageCopy)
		part := store.RecordsPart(nodetest.EmptyCopy(w.DB, 0), records)
		part.Staged = true
		batch := store.JoinParts(nil, []store.Part{store.Retarget(part, store.FamilyFor(w.DB, &part))})
		if err = errors.Join(err, store.WriteBatch(w.DB, batch), store.FlushStaged(w.DB, 0)); err != nil {
			t.Fatal(err)
		}

		if offset != 0 {
			tables, _ := filepath.Glob(filepath.Join(w.Config.Data, "*.sst"))
			newest := tables[len(tables)-1]
			text, _ := os.ReadFile(newest)
			text[(len(text)+offset)%len(text)] ^= 1
			if err := os.WriteFile(newest, text, 0o600); err != nil {
				t.Fatal(err)
			}
		}

		flushed := make(chan struct{})
		close(flushed)
		readBack(&w.Node, &w.Replicas, w.DB, 0, replica.Effect{Staged: true}, flushed)

		e := (<-w.Loops[0].In)[0]
		for e.Partial {
			e = (<-w.Loops[0].In)[0]
		}
		if verified := e.Reason == "" && e.Digest == shard.DigestOf(records); verified != (offset == 0) {
			t.Errorf("damage in %s: got the digest %v and the error %q", place, e.Digest, e.Reason)
		}
	}
}
