package purge

import (
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
)

func TestAgesContinueAfterARestart(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	suffix := shard.Suffix{Named: 4, Bytes: 100}
	var states atomic.Pointer[[]replica.State]
	states.Store(&[]replica.State{{Keeping: &replica.Keeping{Suffix: suffix}}})
	fakeLoops(t, w, &states)

	saved := shard.Ages{Run: int64(time.Hour), Since: map[string]int64{"aside": 0, shard.SuffixName(0, suffix): 0}}
	err := errors.Join(os.Mkdir(filepath.Join(w.Config.Data, "aside"), 0o700),
		store.WriteSealed(filepath.Join(w.Config.Data, store.AgesName), saved))
	if err != nil {
		t.Fatal(err)
	}

	go RunAges(&w.Node, &w.Replicas, w.Ages)
	for name := range saved.Since {
		nodetest.Await(t, "the age of "+name, func() bool { return shard.AgeOf(*w.Ages.Load(), name) > saved.Run })
	}
}
