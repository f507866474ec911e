package purge

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/space"
)

// The states of node 0's replica of a shard.
var (
	absent   = replica.State{Known: true, View: shard.View{Leader: 1, Backup: 2, InSync: true}, Copy: replica.CopyMissing}
	dropped  = replica.State{Known: true, View: absent.View, Copy: replica.CopyEmpty}
	learning = replica.State{Known: true, View: shard.View{Leader: 1}, Standing: replica.Learning}
	serving  = replica.State{Known: true, View: shard.View{Backup: 1}}
)

// fakeLoops responds to a purge in place of the WAL loop and the replica loops, with the given state of each shard.
func fakeLoops(t *testing.T, w *bus.Wiring, states *atomic.Pointer[[]replica.State]) {
	loop := bus.NewReplicaLoop()
	w.Loops = []*bus.ReplicaLoop{loop}
	w.ByShard = slices.Repeat(w.Loops, w.Layout.Shards)
	nodetest.BeginWAL(t, w)

	go func() {
		for {
			select {
			case reply := <-loop.Inspect:
				var infos []bus.ReplicaInfo
				for s, state := range *states.Load() {
					state.Shard = s
					if state.Copy == replica.CopyInUse {
						infos = append(infos, bus.ReplicaInfo{State: state, DB: w.DB})
					} else {
						infos = append(infos, bus.ReplicaInfo{Absent: true})
					}
				}
				reply <- infos
			case events := <-loop.In: // a ConfirmationAsked
				events[0].Caller.(chan shard.Reply) <- shard.Reply{}
			case reply := <-w.Purges.Seal:
				reply <- 0
			case reply := <-w.Purges.Retire:
				reply <- nil
			case <-t.Context().Done():
				return
			}
		}
	}()
}

// storeDeletedUser leaves a deleted user with the given name in a table file of shard s.
func storeDeletedUser(t *testing.T, db store.DB, s int, name string) {
	t.Helper()
	c := nodetest.EmptyCopy(db, s)

	for i, entry := range []shard.Entry{{Result: shard.Created, Name: name}, {Result: shard.Deleted}} {
		entry.ID, entry.Epoch, entry.LSN = "a", 1, uint64(i+1)
		writeAndFlush(t, db, store.EntriesPart(c, []shard.Entry{entry}, i == 0, 1))
	}
}

// writeAndFlush puts a part into a table file of its own.
func writeAndFlush(t *testing.T, db store.DB, part store.Part) {
	t.Helper()

	err := errors.Join(store.WriteBatch(db, store.JoinParts(nil, []store.Part{part})), store.FlushShard(db, part.Shard))
	if err != nil {
		t.Fatal(err)
	}
}

// Shard 1 is being moved to this node when the purge begins. Shard 2 arrives during the purge, and shard 0 leaves.
// Shard 3 never has a column family.
func TestPurgeCoversReplicasThatMove(t *testing.T) {
	t.Parallel()
	const name = "Qx7vK2mZp9Lw4Rt8"
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0, 1, 2)
	storeDeletedUser(t, w.DB, 1, name)
	if len(nodetest.FilesContaining(w.Config.Data, name)) == 0 {
		t.Fatal("the name is in no file")
	}

	var states atomic.Pointer[[]replica.State]
	states.Store(&[]replica.State{serving, learning, dropped, absent})
	fakeLoops(t, w, &states)

	progress := make(chan purgeProgress)
	go purge(&w.Node, &w.Replicas, Wire(w), time.Now(), true, progress)

	<-progress
	select {
	case p := <-progress:
		t.Fatalf("got step %q, want the purge to wait for the learner", p.step)
	case <-time.After(3 * pollInterval):
	}
	states.Store(&[]replica.State{serving, serving, dropped, absent})

	passes := 0
	for p := <-progress; ; p = <-progress {
		if strings.Contains(p.step, "new WAL segment") {
			passes++
		}
		if passes == 1 && strings.Contains(p.step, "1 of 2") {
			storeDeletedUser(t, w.DB, 2, name)
			states.Store(&[]replica.State{dropped, serving, serving, absent})
		}
		if p.ended {
			if p.err != nil || passes != 2 {
				t.Errorf("got error %v after %d passes, want success after 2", p.err, passes)
			}
			break
		}
	}

	if found := nodetest.FilesContaining(w.Config.Data, name); len(found) > 0 {
		t.Errorf("the name is still in %v", found)
	}
	if shards := store.Shards(w.DB); !slices.Equal(shards, []int{0, 1, 2}) {
		t.Errorf("got column families for %v, want no new one", shards)
	}
}

func TestPurgeSkipsAReplicaThatLeavesBeforeItsTurn(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0, 1)
	var states atomic.Pointer[[]replica.State]
	states.Store(&[]replica.State{serving, serving})
	fakeLoops(t, w, &states)

	progress := make(chan purgeProgress)
	go purge(&w.Node, &w.Replicas, Wire(w), time.Now(), true, progress)

	p := <-progress
	for ; !p.ended; p = <-progress {
		if strings.Contains(p.step, "1 of 2") {
			states.Store(&[]replica.State{serving, dropped})
		}
	}
	if p.err != nil {
		t.Error(p.err)
	}
}

// Shard 0 moves away. Its event log must disappear from STATUS and the metrics.
func TestReclaimForgetsAReplicaThatLeaves(t *testing.T) {
	t.Parallel()
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0, 1)
	w.Retention.For = space.Forever
	var states atomic.Pointer[[]replica.State]
	states.Store(&[]replica.State{serving, serving})
	fakeLoops(t, w, &states)

	go RunReclaim(&w.Node, &w.Replicas, bus.ReadOnly(w.Ages), w.EventLogs)
	nodetest.Await(t, "two event logs", func() bool { return len(*w.EventLogs.Load()) == 2 })

	states.Store(&[]replica.State{dropped, serving})
	nodetest.Await(t, "one event log", func() bool { return len(*w.EventLogs.Load()) == 1 })
}

func TestReclaimForgetsAReplacedFamily(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	infos := []bus.ReplicaInfo{{State: serving, DB: w.DB}}
	replicas := []reclaimState{{family: store.FamilyID(w.DB, 0), events: eventLog{first: 7}}}

	if forgetReplaced(replicas, infos); replicas[0].events.first != 7 {
		t.Fatal("forgot a replica that is unchanged")
	}
	if _, err := store.ChangeFamily(w.DB, 0, store.RenewCopy); err != nil {
		t.Fatal(err)
	}
	if forgetReplaced(replicas, infos); replicas[0].events.first != 0 {
		t.Error("the new copy has the start of the old copy's event log")
	}
}

func TestCompareCopies(t *testing.T) {
	held := localCopy{held: true, family: 4, stamp: 7}

	for name, c := range map[string]struct {
		before, after    localCopy
		arrived, rebuilt bool
	}{
		"unchanged":          {held, held, false, false},
		"never here":         {localCopy{}, localCopy{}, false, false},
		"dropped":            {held, localCopy{family: 5}, false, false},
		"arrived":            {localCopy{family: 4}, held, true, false},
		"arrived, then left": {localCopy{family: 4}, localCopy{family: 5}, true, false},
		"left, then arrived": {held, localCopy{held: true, family: 5}, true, false},
		"rebuilt":            {held, localCopy{held: true, family: 4, stamp: 8}, false, true},
	} {
		arrived, rebuilt := compareCopies(map[int]localCopy{0: c.before}, map[int]localCopy{0: c.after})
		if arrived != c.arrived || rebuilt != c.rebuilt {
			t.Errorf("%s: got arrived %v, rebuilt %v; want %v, %v", name, arrived, rebuilt, c.arrived, c.rebuilt)
		}
	}
}

func TestAPurgeDoesNotWaitForAFileThatNothingUses(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	db, err := nodetest.OpenStore(store.Options{Data: dir, Shards: 1, CacheMB: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close(db)

	orphan := filepath.Join(dir, "000002.sst") // RocksDB has passed this number
	if err := errors.Join(os.WriteFile(orphan, nil, 0o600), awaitReleased(db)); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(orphan); err == nil {
		t.Error("the file remains")
	}
}
