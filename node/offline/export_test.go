package offline

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/space"
)

func TestACopyThatIsSetAsideCanBeExportedUntilItYields(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 2)
	users := store.EntriesPart(nodetest.EmptyCopy(w.DB, 2), nodetest.Log(2, 1, 5, 1), true, 1)
	suffix, _ := nodetest.SuffixPart(w.DB, 2, nodetest.Log(2, 6, 8, 1)...)
	err := errors.Join(store.WriteBatch(w.DB, store.JoinParts(nil, []store.Part{users, suffix})), store.FlushShard(w.DB, 2))

	dir, asideErr := store.SetCopyAside(w.DB, 2, replica.Uncertain)
	export := Export{Dir: dir, File: filepath.Join(t.TempDir(), "users")}
	if err := errors.Join(err, asideErr, emptyReplica(w.DB, 2), export.Run(io.Discard)); err != nil {
		t.Fatal(err)
	}
	if text, _ := os.ReadFile(export.File); bytes.Count(text, []byte("\n")) != 8 {
		t.Errorf("got %s, want the 5 users of the replica and the 3 of the suffix", text)
	}

	ages := shard.Ages{Run: 10, Since: map[string]int64{filepath.Base(dir): 0}}
	for _, c := range []struct{ keepFor, shortfall, kept int64 }{{11, 0, 1}, {11, 1, 0}, {10, 0, 0}} {
		_ = os.Mkdir(dir, 0o700) // in place of one that was removed
		kept, _, err := store.PruneAsideCopies(w.Config.Data, ages, c.keepFor, c.shortfall)
		if int64(len(kept)) != c.kept || err != nil {
			t.Errorf("%+v: got %v, error %v", c, kept, err)
		}
	}
}

func TestLeftoversYieldFirstAndLostWritesOnlyToAnOperator(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 2)
	proof, err1 := store.SetCopyAside(w.DB, 2, replica.Proof)
	uncertain, err2 := store.SetCopyAside(w.DB, 2, replica.Uncertain)
	leftover, err3 := store.SetCopyAside(w.DB, 2, replica.Leftover)
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}

	for _, want := range [][]string{{leftover}, {uncertain}, nil} {
		if _, got, err := store.PruneAsideCopies(w.Config.Data, shard.Ages{}, space.Forever, 1); !slices.Equal(got, want) {
			t.Errorf("short of room: removed %q, error %v; want %q", got, err, want)
		}
	}

	kept, _, _ := store.PruneAsideCopies(w.Config.Data, shard.Ages{}, 0, 0)
	uncovered, _ := store.ForeignDirs(w.Config.Data)
	if len(kept) != 1 || !kept[0].LostWrites || kept[0].Shard != 2 || !slices.Contains(uncovered, proof) {
		t.Errorf("a purge keeps %+v and reports %q, want %s", kept, uncovered, proof)
	}

	for i, dir := range []string{w.Config.Data, proof + "/..", proof + "/", proof} {
		if err := (Forget{dir}).Run(io.Discard); (err == nil) != (i == 2) {
			t.Errorf("forgetting %s: got the error %v", dir, err)
		}
	}
}
