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
	"tandem/shard/views"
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

	go RunAges(&w.Node, &w.Replicas, w.Links, w.Ages)
	for name := range saved.Since {
		nodetest.Await(t, "the age of "+name, func() bool { return shard.AgeOf(*w.Ages.Load(), name) > saved.Run })
	}
}

func TestDroppedCopyDoesNotExpireWhileItsShardIsDown(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	own := shard.View{Epoch: 1, Leader: w.Self, Backup: 1, InSync: true}
	w.Cluster.State.Store(&views.State{Views: []shard.View{own, own, {Epoch: 1, Leader: 1, Backup: 2, InSync: true}}})
	var states atomic.Pointer[[]replica.State]
	states.Store(&[]replica.State{{Known: true, View: own, LeaseUntil: 1 << 62},
		{Shard: 1, Known: true, View: own, Damage: replica.Damage{Reason: "a bad block"}}})
	fakeLoops(t, w, &states)

	const served, corrupt, dead = "dropped-1-shard-00", "dropped-1-shard-01", "dropped-1-shard-02"
	saved := shard.Ages{Run: int64(time.Hour), Since: map[string]int64{served: 0, corrupt: 0, dead: 0}}
	err := store.WriteSealed(filepath.Join(w.Config.Data, store.AgesName), saved)
	for name := range saved.Since {
		err = errors.Join(err, os.Mkdir(filepath.Join(w.Config.Data, name), 0o700))
	}
	if err != nil {
		t.Fatal(err)
	}

	go RunAges(&w.Node, &w.Replicas, w.Links, w.Ages)
	nodetest.Await(t, "the age of the served shard's copy", func() bool { return shard.AgeOf(*w.Ages.Load(), served) > 0 })
	for _, name := range []string{corrupt, dead} {
		if age := shard.AgeOf(*w.Ages.Load(), name); age != 0 {
			t.Errorf("%s has the age %d, want 0", name, age)
		}
	}

	states.Store(&[]replica.State{{Shard: 1, Known: true, View: own, LeaseUntil: 1 << 62}})
	nodetest.Await(t, "the count to go on", func() bool { return shard.AgeOf(*w.Ages.Load(), corrupt) > saved.Run })
}
