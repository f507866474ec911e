package store

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"tandem/internal/slow"
	"tandem/shard"
	"tandem/shard/space"
)

// manifests returns the names of a store's manifests, and their contents.
func manifests(db DB) (names []string, content []byte) {
	names, _ = filepath.Glob(filepath.Join(db.dir, "MANIFEST-*"))
	for _, name := range names {
		more, _ := os.ReadFile(name) // RocksDB may have removed it since
		content = append(content, more...)
	}

	return names, content
}

func TestRenewManifestErasesTheKeysOfFormerFiles(t *testing.T) {
	t.Parallel()
	db := openIndexed(t)
	c := Copy{Layout: testLayout, Family: FamilyID(db, 0), Counts: &Buckets{}}
	flush := func(result shard.Result, id string) {
		writeParts(t, db, EntriesPart(c, []shard.Entry{{Result: result, ID: id, Epoch: 1, LSN: 1}}, false, 1))
		if err := FlushShard(db, 0); err != nil {
			t.Fatal(err)
		}
	}

	for round := range 3 {
		id := fmt.Sprint("deleted-user-", round)
		flush(shard.Created, id)
		flush(shard.Deleted, id)
		Compact(db, 0, space.AllBuckets())
		if _, content := manifests(db); !bytes.Contains(content, []byte(id)) {
			t.Fatal("the manifest lacks the id even before, so the test would prove nothing")
		}

		scan := OpenScan(db, 0) // it must not keep the long key alive
		err := RenewManifest(db)
		CloseScan(scan)
		if err != nil {
			t.Fatal(err)
		}
		if names, content := manifests(db); bytes.Contains(content, []byte(id)) {
			t.Fatalf("round %d: %v still have the id", round, names)
		}
	}

	// The renewed manifest begins with the state before the compaction, so it is full, and is replaced once more.
	flush(shard.Created, "a")
	settled, content := manifests(db)
	if len(content) > maxManifestBytes(1)/8 {
		t.Errorf("the manifest has %d bytes, so it still has the long key", len(content))
	}

	flush(shard.Created, "b")
	flush(shard.Created, "c")
	if names, _ := manifests(db); !slices.Contains(settled, names[len(names)-1]) {
		t.Errorf("later flushes have replaced %v by %v", settled, names)
	}
}

// PutLocal flushes the column family of the long key too, and other flushes use the manifest meanwhile.
func TestRenewManifestDuringOtherFlushes(t *testing.T) {
	t.Parallel()
	db := openIndexed(t)

	puts := slow.Size[byte](60, 18)
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := range puts {
			if err := PutLocal(db, PurgeKey, []byte{i + 1}); err != nil {
				t.Error(err)
			}
		}
	})

	for range puts / 3 {
		before, _ := manifests(db)
		if err := RenewManifest(db); err != nil {
			t.Error(err)
		}
		if after, _ := manifests(db); slices.Contains(after, before[0]) {
			t.Errorf("%s is still there", before[0])
		}
	}
	writer.Wait()

	if got, err := db.rocks.GetBytes(db.read, []byte(PurgeKey)); err != nil || !bytes.Equal(got, []byte{puts}) {
		t.Errorf("got the local value %v and the error %v, want the last one", got, err)
	}
}
