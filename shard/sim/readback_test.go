package sim

import (
	"maps"
	"slices"

	"tandem/shard"
	"tandem/shard/replica"
)

// readBack reads a received snapshot from a node's disk, once that has stored it. In some runs, the disk now and then
// has damaged it.
func (w *simWorld) readBack(n *simNode, s int, fx replica.Effect) {
	w.write(n, simPart{shard: -1, probed: func() {
		w.on(n, w.delay(2*ms), func() {
			e := &replica.Event{Kind: replica.SnapshotRead, Shard: s, Serial: fx.Serial}
			received := n.disk.shards[s]
			if fx.Staged {
				received = received.staged
			}

			if received == nil || w.seed%4 == 0 && !w.loadEnded && w.files.IntN(4) == 0 {
				e.Reason = "a block of the snapshot"
				w.counters["repair: a snapshot cannot be read back"]++
			} else {
				e.Digest = shard.DigestOf(slices.Collect(maps.Values(received.records)))
			}
			w.step(n, e)
		})
	}})
}

// checkReadBack checks that a step completes a snapshot only if it was read back without an error (rule R27).
func (w *simWorld) checkReadBack(n *simNode, e *replica.Event, out []replica.Effect) {
	completes := slices.ContainsFunc(out, func(fx replica.Effect) bool {
		return fx.Kind == replica.Swap || fx.Kind == replica.PersistHistory && !fx.Staged
	})
	if completes && (e.Kind != replica.SnapshotRead || e.Reason != "") {
		w.fail("R27: node %d accepts a snapshot of shard %d that it has not read back", n.number, e.Shard)
	}
}
