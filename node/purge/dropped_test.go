package purge

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/views"
)

func TestADroppedCopyAgesOnlyWhileItsShardIsOnTwoDisks(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	w.Cluster.State.Store(&views.State{Views: []shard.View{{InSync: true}, {}}})
	copies := []string{"dropped-1-shard-00", "dropped-1-shard-01"}
	for _, name := range copies {
		if err := os.Mkdir(filepath.Join(w.Config.Data, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}

	if names, _ := listAging(&w.Node, nil); !slices.Equal(names, copies[:1]) {
		t.Errorf("got %q aging, want only %s", names, copies[0])
	}
}
