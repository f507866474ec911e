package sim

import (
	"encoding/binary"
	"math"
	"slices"

	"tandem/shard"
	"tandem/shard/views"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// This file has the runs that begin with a cluster whose protocol is too old for a rolling upgrade (rule R22).

// storeOldStarts adds to a founder's store that each founder has run once, with a binary of the founding version.
func (w *simWorld) storeOldStarts(n *simNode, founding views.Bootstrap) {
	const number, nonce = 1, 1
	n.disk.start, n.disk.nonces = number, []uint64{nonce}

	for i, member := range founding.Members {
		index := uint64(2 + i) // after the founding snapshot
		entry := &raftpb.Entry{Term: proto.Uint64(1), Index: &index,
			Data: views.EncodeEntry(views.EntryStart, member, number, nonce, founding.Version)}
		key := binary.BigEndian.AppendUint64([]byte("e"), index)
		n.disk.entries[string(key)], _ = proto.Marshal(entry)
	}
}

// runMigration disturbs the first start after a migration. In half of the runs a store is missing, and the others
// must serve without it. Its node returns at once with an empty store, or later during the plan's faults. Either way,
// settle requires that it catches up.
func (w *simWorld) runMigration() {
	if w.chance(50) {
		w.counters["migration: all nodes start"]++
		for i := 0; i < 3 && len(w.plan.faults) > 0; i++ {
			w.after(w.delay(150*ms), func() { w.injectRandom(", during a migration") })
		}
		return
	}

	// Of the faults, only a crash is certain to leave the others a majority.
	w.noFaultsUntil = math.MaxInt64
	founders := w.rng.Perm(w.plan.layout.Nodes)
	missing, crashing := w.nodes[founders[0]], w.nodes[founders[1]]
	w.kill(missing, untilHealed)
	if w.chance(30) {
		w.counters["migration: a node starts with an empty store"]++
		w.wipe(missing, 0)
		w.bootNow(missing)
	}
	w.until(w.delay(300 * ms))
	w.kill(crashing, w.delay(100*ms))

	w.await("R22: a majority did not serve after the migration", func() bool {
		for s, v := range w.newest().Views {
			if !w.serves(w.nodes[v.Leader], s) && !w.awaitsComparison(s, v) {
				return false
			}
		}
		return w.newest().Version == shard.NewestVersion
	})

	w.counters["migration: a majority serves without a node"]++
	w.noFaultsUntil = 0
	w.after(w.delay(500*ms), func() { w.bootNow(missing) })
}

// checkMigration checks that a view service neither publishes a state that needs migration, nor lets a store join it.
func (w *simWorld) checkMigration(n *simNode, out []views.Effect) {
	c := &n.service
	publishesOld := func(fx views.Effect) bool { return fx.Kind == views.StateChanged && fx.State.Version < c.Mine.Least }

	switch {
	case slices.ContainsFunc(out, publishesOld):
		w.fail("R22: node %d publishes a cluster state of a version below %d", n.number, c.Mine.Least)
	case c.State.Version < c.Mine.Least && len(c.Conf.Learners) > 0:
		w.fail("R22: node %d lets the stores %x join at version %d", n.number, c.Conf.Learners, c.State.Version)
	}
}
