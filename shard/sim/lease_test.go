package sim

import (
	"tandem/shard/lease"
)

// drawTiming returns the lease times for a process: the defaults or, if the plan has unequal times, random valid ones.
func (w *simWorld) drawTiming(n *simNode) lease.Timing {
	t := lease.DefaultTiming()
	t.AloneAfter = w.plan.aloneAfter
	if w.plan.movable && !w.options.has(straggler) { // shorten the wait before handovers, which moves depend on
		t.SteadyFor = 250 * ms
	}
	if w.plan.clocks.longLease {
		t.Lease = 10 * t.Grace
	}
	if w.plan.unequal && !n.shortens && w.times.IntN(3) > 0 {
		limit := []int64{300, 900}[w.times.IntN(2)]
		t.Lease = (40 + w.times.Int64N(limit)) * ms
		t.Grace = t.Lease + t.Lease/10 + w.times.Int64N(100)*ms
	}
	return t
}

// partitionLongLease tests unequal lease times. It picks nodes a and n such that a's lease time exceeds n's grace
// period, and partitions a from all nodes, but not from the gateways. If n's grace period is longer than the default,
// the default counts instead, and n is restarted with the default times. This repeats until the load ends.
func (w *simWorld) partitionLongLease() {
	if w.loadEnded {
		return
	}
	w.after(1+w.times.Int64N(300*ms), w.partitionLongLease)
	n := w.nodes[w.times.IntN(len(w.nodes))]
	a := w.nodes[(n.number+1+w.times.IntN(len(w.nodes)-1))%len(w.nodes)]
	grace := lease.DefaultTiming().Grace
	lowers := n.timing.Grace > grace
	if !n.up || a.timing.Lease <= min(n.timing.Grace, grace) {
		return
	}
	w.counters["lease times: a node with a long lease time is partitioned"]++
	w.tracef("FAULT node %d (lease time %d ms) is partitioned; node %d has a grace period of %d ms",
		a.number, a.timing.Lease/ms, n.number, n.timing.Grace/ms)
	for _, m := range w.nodes {
		w.cut[a.number][m.number], w.cut[m.number][a.number] = true, true
	}
	w.after(1+w.times.Int64N(1200*ms), w.endPartitions)
	if lowers {
		w.counters["lease times: a grace period is shortened"]++
		n.shortens = true
		w.kill(n, 1+w.times.Int64N(20*ms))
	}
}
