package sim

import (
	"maps"
	"slices"

	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/views"
)

// simCopy is a point-in-time copy of a node's data directory.
type simCopy struct {
	member uint64
	at     int64
	disk   simDisk
}

// copyDisk copies the synced contents of a disk.
func copyDisk(d *simDisk) simDisk {
	c := newSimDisk(d.layout, d.slow)
	c.start, c.nonces, c.entries, c.marks, c.shards = d.start, d.nonces, maps.Clone(d.entries), maps.Clone(d.marks),
		copyShards(d.shards)
	c.doubtful, c.clock = d.doubtful, d.clock
	for _, s := range c.shards {
		s.wal = slices.Clone(s.wal)
	}
	return c
}

// backUp copies a node's data directory, whether or not its process is running. The last three copies are kept.
func (w *simWorld) backUp(n *simNode) {
	n.copies = append(n.copies[max(0, len(n.copies)-2):], simCopy{n.member, w.now, copyDisk(&n.disk)})
}

// atFaultLimit reports whether another fault would exceed what the protocol tolerates. That is the case until
// w.noFaultsUntil. It is also the case while a node runs on a stale copy that is still undetected, if the copy was made
// during the node's latest start: the start number cannot reveal such a copy.
func (w *simWorld) atFaultLimit() bool {
	if w.now < w.noFaultsUntil {
		return true
	}
	for _, n := range w.nodes {
		n.undetectable = n.undetectable && !w.healthy()
		n.rollbackPending = n.rollbackPending && !w.healthy()
		if n.undetectable {
			return true
		}
	}
	return false
}

// copyOf picks a saved copy of a node's data directory. If running is set, the copy is from the current start.
// Otherwise it is from an earlier start, so that its start number reveals it as stale.
//
// It returns nil if there is no such copy, if some store is not a member, or if some node does not know n's latest
// start.
func (w *simWorld) copyOf(n *simNode, running bool) *simCopy {
	if !w.allMembers() {
		return nil
	}
	for _, m := range w.nodes {
		if !m.spare && (m.service.State.Index != n.service.State.Index || m.service.State.Starts[n.number] != n.start) {
			return nil
		}
	}
	for i := range n.copies {
		c := &n.copies[i]
		if older := c.disk.start < n.disk.start; c.member == n.member && older != running &&
			c.disk.entries["s"] != nil && !slices.ContainsFunc(c.disk.shards,
			func(s *simShard) bool { return s.corrupt }) {
			return c
		}
	}
	return nil
}

// rollBack kills a node and replaces its data directory with a stale copy.
func (w *simWorld) rollBack(n *simNode, c *simCopy, down int64) {
	n.undetectable = c.disk.start == n.disk.start
	if n.undetectable {
		w.counters["stale copy: from the latest start"]++
	} else {
		w.counters["stale copy: from an earlier start"]++
	}
	w.kill(n, down)
	n.outdated = w.now-c.at > staleAfter && w.plan.outage == 0
	n.disk, n.rolledBack, n.rollbackPending = copyDisk(&c.disk), true, true
	for !n.undetectable && w.chance(40) {
		w.counters["stale copy: was started while unreachable"]++
		n.disk.start++
		n.disk.nonces = append([]uint64{w.rng.Uint64()}, n.disk.nonces[:min(len(n.disk.nonces), views.FormerStarts-1)]...)
	}
}

// restore rolls node n back to a stale copy of its data directory. With staleCopy only n is affected, and with
// staleCopyKillAll all other nodes are killed too. With staleCopyVote, the node in the argument other is partitioned
// first, and misses what n and the third node commit in Raft. The third node is then killed.
func (w *simWorld) restore(f fault, n, other *simNode, lasts int64) {
	var c *simCopy
	if !w.healthy() && w.chance(60) { // wait for the cluster to recover
		w.noFaultsUntil = w.now + 60*ms
		w.after(50*ms, func() {
			if w.noFaultsUntil = w.now; !w.loadEnded {
				w.restore(f, n, other, lasts)
			}
		})
		return
	}
	if w.healthy() {
		if c = w.copyOf(n, w.chance(50) && f != staleCopyVote); c == nil { // prepare a copy for the next such fault
			w.backUp(n)
			if w.chance(70) {
				w.kill(n, w.delay(20*ms))
			}
			return
		}
	}
	switch {
	case c == nil:
	case f == staleCopy:
		w.rollBack(n, c, lasts)
	case f == staleCopyKillAll:
		for _, m := range w.nodes {
			if m != n {
				w.kill(m, w.delay(lasts))
			}
		}
		w.rollBack(n, c, w.delay(lasts))
	case len(w.nodes) == 3:
		third := w.nodes[3-n.number-other.number]
		for _, m := range w.nodes {
			w.cut[other.number][m.number], w.cut[m.number][other.number] = true, true
		}
		w.noFaultsUntil = w.now + 900*ms
		w.after(150*ms+w.delay(150*ms), func() {
			if n.up && n.member == c.member && third.up && other.up {
				w.rollBack(n, c, w.delay(10*ms))
				w.kill(third, 300*ms+w.delay(300*ms))
			}
			w.endPartitions()
		})
	}
}

// discardStaleStore replaces a store that was found to be a stale copy with a new, empty one, as a real node does.
func (w *simWorld) discardStaleStore(n *simNode, why string) {
	w.counters["stale copy: detected and discarded"]++
	w.tracef("node %d: %s", n.number, why)
	if !n.rolledBack {
		w.fail("node %d was reported as a stale copy, but was never rolled back: %s", n.number, why)
	}
	w.on(n, 0, func() { w.wipe(n, w.delay(20*ms)) })
}

// checkStaleTakeover writes a shard off if an undetectable stale copy proposes itself as leader while the other replica
// is unavailable to compare logs. Both replicas are then faulty at the same time.
func (w *simWorld) checkStaleTakeover(n *simNode, peer int, proposals []shard.Proposal) {
	t := lease.DefaultTiming()
	for _, p := range proposals {
		for _, s := range n.sessions[peer].Shares {
			silent := w.clock(n)-max(n.sessions[peer].Pinged, s.Since) > t.Grace
			unchecked := s.Restarted || s.Unverified && !s.LeaderLastKnown && (silent || w.clock(n)-s.Since > t.FreshFor)
			if n.undetectable && !n.outdated && s.Shard == p.Shard && p.View.Leader == n.number && unchecked {
				w.writeOff(p.Shard, staleTakeover)
			}
		}
	}
}
