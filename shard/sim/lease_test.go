package sim

import (
	"tandem/shard"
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
		t.Grace = t.Lease + t.Lease/shard.Drift + w.times.Int64N(100)*ms
	}
	return t
}

// waitsOut draws the lease times for a process that is about to start. If the store's previous process had a longer
// grace period, it postpones the start and returns true.
func (w *simWorld) waitsOut(n *simNode) bool {
	n.timing = w.drawTiming(n)
	wait, process := lease.WaitOut(n.service.State.Version, n.disk.grace, n.timing.Grace), n.process
	if wait == 0 {
		n.disk.grace, n.shortens = n.timing.Grace, false
		return false
	}
	w.counters["lease times: a start waits for the previous, longer grace period"]++
	w.after(int64(float64(wait)/n.clock.drift), func() {
		if !n.up && n.process == process {
			n.disk.grace = 0 // the previous grace period has ended
			w.boot(n.number)
		}
	})
	return true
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

// timingsCompatible reports whether the handshake accepts the lease times of two nodes as compatible.
func (w *simWorld) timingsCompatible(n, p *simNode) bool {
	handshake := func(n *simNode) shard.Greeting {
		return shard.Greeting{Role: shard.RoleNode, Name: string(rune('a' + n.number)), Names: []string{"a", "b", "c", "d",
			"e", "f", "g", "h", "i"},
			Most: n.maxVersion, Lease: n.timing.Lease, Grace: n.timing.Grace}
	}
	mismatch, _ := shard.Fits(handshake(n), handshake(p), "")
	return mismatch == ""
}
