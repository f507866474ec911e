package sim

import (
	"tandem/shard"
	"tandem/shard/lease"
)

// drawTiming returns the lease times for a process: the defaults or, if the plan has unequal times, random valid ones.
func (w *simWorld) drawTiming(n *simNode) lease.Timing {
	t := lease.DefaultTiming()
	if w.plan.unequal && !n.shortens && w.times.IntN(3) > 0 {
		most := []int64{300, 900}[w.times.IntN(2)]
		t.Lease = (40 + w.times.Int64N(most)) * ms
		t.Grace = t.Lease + t.Lease/shard.Drift + w.times.Int64N(100)*ms
	}
	return t
}

// waitsOut draws the lease times for a process that is about to start. If the store's previous process had a longer
// grace period, it postpones the start and returns true.
func (w *simWorld) waitsOut(n *simNode) bool {
	n.timing = w.drawTiming(n)
	wait, process := lease.WaitOut(n.disk.grace, n.timing.Grace), n.process
	if wait == 0 {
		n.disk.grace, n.shortens = n.timing.Grace, false
		return false
	}
	w.seen["lease times: a longer grace is waited out"]++
	w.after(int64(float64(wait)/n.rate), func() {
		if !n.up && n.process == process {
			n.disk.grace = 0 // the previous grace period has ended
			w.boot(n.number)
		}
	})
	return true
}

// shorten partitions a node from the other nodes, but not from the gateways, when its lease time exceeds a neighbour's
// grace period. Either that grace period was always shorter, or the neighbour is now restarted with the default times.
// It repeats until the load ends.
func (w *simWorld) shorten() {
	if w.calm {
		return
	}
	w.after(1+w.times.Int64N(300*ms), w.shorten)
	n := w.nodes[w.times.IntN(len(w.nodes))]
	a := w.nodes[(n.number+1+w.times.IntN(len(w.nodes)-1))%len(w.nodes)]
	grace := lease.DefaultTiming().Grace
	lowers := n.timing.Grace > grace
	if !n.up || a.timing.Lease <= min(n.timing.Grace, grace) {
		return
	}
	w.seen["lease times: a node that takes promises for long is cut off"]++
	w.note("FAULT node %d, which takes promises for %d ms, is cut off beside node %d, which keeps them for %d ms",
		a.number, a.timing.Lease/ms, n.number, n.timing.Grace/ms)
	for _, m := range w.nodes {
		w.cut[a.number][m.number], w.cut[m.number][a.number] = true, true
	}
	w.after(1+w.times.Int64N(1200*ms), w.mend)
	if lowers {
		w.seen["lease times: a grace is shortened"]++
		n.shortens = true
		w.kill(n, 1+w.times.Int64N(20*ms))
	}
}

// fit reports whether the handshake accepts the lease times of two nodes as compatible. Blind runs connect them
// regardless, as if the handshake did not carry the times.
func (w *simWorld) fit(n, p *simNode) bool {
	says := func(n *simNode) shard.Greeting {
		return shard.Greeting{Role: shard.RoleNode, Name: string(rune('a' + n.number)), Names: []string{"a", "b", "c", "d",
			"e"},
			Lease: n.timing.Lease, Grace: n.timing.Grace}
	}
	misfit, _ := shard.Fits(says(n), says(p), "")
	return w.plan.blind || misfit == ""
}
