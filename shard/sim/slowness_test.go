package sim

import (
	"math/rand/v2"
	"slices"
)

// This file has the ways in which all machines can be slow (rule R30). With the option slow, one fault meets them, and
// the run checks liveness (slow_test.go). With withSlowness, they add to the many faults of a run that checks safety.

type slowness string

const (
	throttled   slowness = "throttled"    // each process runs for a part of each period, in its own phase
	inTurn      slowness = "in turn"      // the processes run one after another
	hiccups     slowness = "hiccups"      // each process pauses for random times
	slowDisks   slowness = "slow disks"   // all syncs take the same long time
	unevenDisks slowness = "uneven disks" // each node's syncs take a time that keeps changing
	oneFastDisk slowness = "one fast disk"
	slowNetwork slowness = "slow network"
	oneStarved  slowness = "one starved node"
	wasBusy     slowness = "was busy" // throttled, with slow disks; with the option slow, it ends before the fault
)

var slownesses = []slowness{throttled, inTurn, hiccups, slowDisks, unevenDisks, oneFastDisk, slowNetwork, oneStarved, wasBusy}

// slowPlan says how slow a run's machines become. The zero value keeps them fast.
type slowPlan struct {
	kind slowness
	by   int64 // the longest pause, sync or round trip
}

// planSlowness adds a slowness to a run with many faults. It is milder than with the option slow, and the run longer, so
// that the nodes measure it, and still get far enough between two faults.
func planSlowness(o options, seed uint64, p plan) plan {
	if !o.has(withSlowness) {
		return p
	}

	rng := rand.New(rand.NewPCG(seed, 107))
	p.slowness = slowPlan{kind: drawOne(rng, slownesses...), by: (30 + rng.Int64N(170)) * ms}
	if rng.IntN(4) == 0 {
		p.slowness = slowPlan{kind: drawOne(rng, stragglings...), by: p.slowness.by + 100*ms}
	}
	p.length *= 2
	p.every = max(p.every, 400*ms)

	return p
}

// slowTime returns how much longer than on fast machines a shard may take to serve again. That covers finding a fault,
// an election, a view change, a witness's first sync and a write. Each sync may first wait for one in flight.
func (w *simWorld) slowTime() int64 {
	const steps = 24

	return steps * w.plan.slowness.by
}

// beginSlowness makes all machines slow at once, until endSlowness.
func (w *simWorld) beginSlowness() {
	kind, by, nodes := w.plan.slowness.kind, w.plan.slowness.by, int64(len(w.nodes))
	if w.isSlow = kind != ""; !w.isSlow {
		return
	}
	w.tracef("FAULT %s, by %d ms", kind, by/ms)
	w.counters["slowness: "+string(kind)]++

	if slices.Contains(stragglings, kind) {
		w.sicken(w.nodes[w.rng.IntN(w.plan.layout.Nodes)])
		return
	}

	runs := 10*ms + w.delay(by/2)
	if kind == inTurn {
		runs = by / (nodes + 2)
	}

	for i, n := range w.nodes {
		cycle := func() int64 { w.pause(n, by-runs); return by }

		switch kind {
		case throttled:
			w.whileSlow(w.delay(by), cycle)
		case inTurn:
			w.whileSlow(int64(i)*by/nodes, cycle)
		case hiccups:
			w.whileSlow(0, func() int64 {
				lasts := min(1+int64(w.rng.ExpFloat64()*float64(by)/5), by)
				w.pause(n, lasts)
				return lasts + 10*ms + w.delay(40*ms)
			})
		case slowDisks:
			n.disk.extra = by
		case unevenDisks:
			w.whileSlow(0, func() int64 { n.disk.extra = w.delay(by); return 200*ms + w.delay(800*ms) })
		case oneFastDisk:
			n.disk.extra = by * int64(min(i, 1))
		case slowNetwork:
			w.whileSlow(0, func() int64 {
				for to := range w.nodes {
					w.slow[i][to] = w.delay(by / 2)
				}
				return w.delay(200 * ms)
			})
		case oneStarved:
			if i == 0 {
				w.whileSlow(0, cycle)
			}
		case wasBusy:
			w.whileSlow(w.delay(by), cycle)
			n.disk.extra = by / 2
		}
	}
}

// whileSlow repeats step, which returns the time until its next call.
func (w *simWorld) whileSlow(first int64, step func() int64) {
	w.after(first, func() {
		if w.isSlow {
			w.whileSlow(step(), step)
		}
	})
}

func (w *simWorld) endSlowness() {
	if !w.isSlow {
		return
	}

	w.isSlow = false
	for _, n := range w.nodes {
		n.disk.extra, n.distance, n.choked = 0, 0, false
		clear(w.slow[n.number])
	}
}

// isSilent reports whether a peer's pause can end a connection, or prevent one. On slow machines it must outlast a real
// node's timeout. A node that has been paused itself reads what has arrived before it gives up.
func (w *simWorld) isSilent(n, peer *simNode) bool {
	if !peer.paused || !w.isSlow {
		return peer.paused
	}

	since := peer.pausedAt
	if n.pausedAt < since {
		since = max(since, n.resumedAt)
	}

	return w.now-since >= 100*ms+w.lagOf(n).Message
}
