package offline

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
)

func TestACopyThatIsSetAsideCanBeExportedUntilItYields(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 2)
	users := store.EntriesPart(nodetest.EmptyCopy(w.DB, 2), nodetest.Log(2, 1, 5, 1), true, 1)
	suffix, _ := nodetest.SuffixPart(w.DB, 2, nodetest.Log(2, 6, 8, 1)...)
	err := errors.Join(store.WriteBatch(w.DB, store.JoinParts(nil, []store.Part{users, suffix})), store.FlushShard(w.DB, 2))
	if _, err := store.SetCopyAside(w.DB, 2, -1); !errors.Is(err, store.ErrFull) {
		t.Errorf("without room: got %v, want ErrFull", err)
	}

	dir, asideErr := store.SetCopyAside(w.DB, 2, 0)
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
