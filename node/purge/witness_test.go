package purge

import (
	"errors"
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

// A former witness that also has a leftover replica of the shard keeps its column family, and deletes only the key
// range of the suffix. A purge must still remove the suffix from the files.
func TestPurgeRemovesAClearedSuffix(t *testing.T) {
	const name = "Qx7vK2mZp9Lw4Rt8"
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	storeDeletedUser(t, w.DB, 0, "other")

	part, suffix := nodetest.SuffixPart(w.DB, 0, shard.Entry{Result: shard.Created, ID: "b", Name: name, Epoch: 2, LSN: 9})
	err := errors.Join(store.WriteBatch(w.DB, store.JoinParts(nil, []store.Part{part})), store.FlushShard(w.DB, 0))
	store.Compact(w.DB, 0, space.AllBuckets())
	part = store.SuffixPart(0, store.FamilyID(w.DB, 0), &suffix, &replica.Effect{Suffix: &shard.Suffix{}})
	err = errors.Join(err, store.WriteBatch(w.DB, store.JoinParts(nil, []store.Part{part})))
	if err != nil || len(nodetest.FilesContaining(w.Config.Data, name)) == 0 {
		t.Fatalf("the name is in no file; error %v", err)
	}

	var states atomic.Pointer[[]replica.State]
	states.Store(&[]replica.State{serving})
	fakeLoops(t, w, &states)

	err = purgeShard(&w.Node, &w.Replicas, 0)
	if found := nodetest.FilesContaining(w.Config.Data, name); err != nil || len(found) > 0 {
		t.Errorf("got error %v, and the name in %v", err, found)
	}
}

// If the node is a witness only briefly during a pass of a purge, the writes that it stored are in WAL segments that
// this pass does not remove. The purge must make another pass.
func TestPurgeRepeatsAfterAShortNaming(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0, 1)
	var states atomic.Pointer[[]replica.State]
	states.Store(&[]replica.State{serving}) // the loops do not report shard 1, whose column family is empty
	fakeLoops(t, w, &states)

	progress := make(chan purgeProgress)
	go purge(&w.Node, &w.Replicas, Wire(w), time.Now(), true, progress)

	passes := 0
	p := <-progress
	for ; !p.ended; p = <-progress {
		if !strings.Contains(p.step, "new WAL segment") {
			continue
		}

		passes++
		if passes == 1 {
			if _, err := store.ChangeFamily(w.DB, 1, store.RenewCopy); err != nil {
				t.Fatal(err)
			}
		}
	}

	if p.err != nil || passes != 2 {
		t.Errorf("got error %v after %d passes, want success after 2", p.err, passes)
	}
}

// The node is named the witness again, so it clears the old suffix and keeps the column family.
func TestOnlyAClearedSuffixIsReclaimed(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	part, suffix := nodetest.SuffixPart(w.DB, 0, nodetest.Log(0, 2, 400, 2)...)
	suffix.Bytes = 400 << 10
	writeAndFlush(t, w.DB, part)

	witness := replica.State{Known: true, View: shard.View{Leader: 1, Backup: 2, Witness: shard.Witness{Named: 2}},
		Keeping: &replica.Keeping{Suffix: suffix}}
	info := bus.ReplicaInfo{State: witness, DB: w.DB}
	var r reclaimState
	if took, err := reclaim(&w.Node, &r, info); !isReclaimed(&witness) || took != 0 || err != nil {
		t.Fatalf("a suffix in use: managed %v, compacted for %v, error %v", isReclaimed(&witness), took, err)
	}

	writeAndFlush(t, w.DB, store.SuffixPart(0, store.FamilyID(w.DB, 0), &suffix, &replica.Effect{Suffix: &shard.Suffix{}}))
	witness.Keeping.Suffix = shard.Suffix{}
	for range 2 { // the first check waits for further deletes
		if _, err := reclaim(&w.Node, &r, info); err != nil {
			t.Fatal(err)
		}
	}
	if tables := store.TablesOf(w.DB, 0); tables.Bytes > 0 {
		t.Errorf("the cleared suffix still takes %d bytes", tables.Bytes)
	}
}
