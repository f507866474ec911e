package offline

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
)

func TestACopyThatIsSetAsideCanBeExportedAndForgotten(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 2)
	users := store.EntriesPart(nodetest.EmptyCopy(w.DB, 2), nodetest.Log(2, 1, 5, 1), true, 1)
	suffix, _ := nodetest.SuffixPart(w.DB, 2, nodetest.Log(2, 6, 8, 1)...)
	err := errors.Join(store.WriteBatch(w.DB, store.JoinParts(nil, []store.Part{users, suffix})), store.FlushShard(w.DB, 2))

	dir, asideErr := store.SetCopyAside(w.DB, 2, replica.Proof, shard.Position{Epoch: 1, LSN: 8})
	export := Export{Dir: dir, File: filepath.Join(t.TempDir(), "users")}
	if err := errors.Join(err, asideErr, emptyReplica(w.DB, 2), export.Run(io.Discard)); err != nil {
		t.Fatal(err)
	}
	if text, _ := os.ReadFile(export.File); bytes.Count(text, []byte("\n")) != 8 {
		t.Errorf("got %s, want the 5 users of the replica and the 3 of the suffix", text)
	}

	if err := export.Run(io.Discard); err == nil || !strings.Contains(err.Error(), "nothing was exported") {
		t.Errorf("exporting to the same file again: got the error %v", err)
	}

	for i, path := range []string{w.Config.Data, dir + "/..", dir + "/", dir} {
		if err := (Forget{Dir: path}).Run(io.Discard); (err == nil) != (i == 2) {
			t.Errorf("forgetting %s: got the error %v", path, err)
		}
	}
}
