package sim

import "tandem/shard"

// planBusy changes the plan of some single-fault seeds, so that they test busy disks and CPUs, and reset
// connections (rules R29, R30, R120).
func planBusy(seed uint64, p plan) plan {
	switch seed % 64 {
	case 7, 39:
		p.faults, p.length = []fault{noisyDisks}, 4500*ms
	case 23:
		p.faults, p.length = []fault{slowDisk}, 3000*ms
	case 31:
		p.faults, p.length = []fault{saturated}, 3000*ms
	case 47:
		p.faults = []fault{twoPauses}
	case 11:
		p.faults = []fault{resetLinks}
	case 55:
		p.faults = []fault{slowData}
	}
	return p
}

// makeNoise stalls all disks repeatedly, with slightly different start and end times, and checks that this causes no
// view change. It then kills victim, whose shards the other nodes must take over in time.
func (w *simWorld) makeNoise(victim *simNode) {
	views := len(w.epochs)
	at := int64(1)

	for at < 2000*ms {
		lasts := 190*ms + w.delay(210*ms) // all stalls overlap for at least 100 ms
		for _, n := range w.nodes {
			until := w.now + at + lasts + w.delay(90*ms)
			w.after(at+w.delay(90*ms), func() {
				n.disk.hungUntil = until
				w.stalled = max(w.stalled, until+attemptTimeout)
			})
		}
		at += lasts + 90*ms + w.delay(300*ms)
	}

	w.after(at, func() {
		if len(w.epochs) > views {
			w.fail("got %d view changes while all disks were slow together, want none", len(w.epochs)-views)
		}

		// Requests that the last stall delayed may miss their budget.
		w.stalled = max(w.stalled, w.now+latencyBudget-attemptTimeout)
		w.kill(victim, 1000*ms)
	})
}

// slowDown adds a fixed delay to every sync of one disk for 2 s. The delay ranges from barely noticeable to more than a
// request's latency budget.
func (w *simWorld) slowDown(n *simNode) {
	n.slowed = true
	n.disk.extra = 10*ms + w.delay(290*ms)
	w.after(2000*ms, func() { n.disk.extra = 0 })
}

// delayData delays a leader's data connection to its backup, but not the pings between them. After a short delay the
// leader must keep its backup. After a longer one it may drop the backup, which must then get back in sync promptly.
func (w *simWorld) delayData(n *simNode) {
	_, backup := shard.Pair(w.plan.layout, n.number)
	views, lasts := len(w.epochs), 60*ms+w.delay(340*ms)

	s := n.links[backup]
	s.due[0] = max(s.due[0], w.now+lasts)

	w.after(lasts+150*ms, func() {
		if lasts < 140*ms && len(w.epochs) > views {
			w.fail("the leader dropped a backup that was only %d ms late, want no view change", lasts/ms)
		}
		if !w.healthy() {
			w.fail("the cluster is still unhealthy 150 ms after a backup's delay ended, want all replicas in sync")
		}
	})
}

// pauseTwice pauses a node twice: first too briefly for a timeout, and soon afterwards for the given time. The other
// nodes must not mistake the slow pings of the first pause for sustained load, which would extend their timeouts and
// delay the takeover during the second.
func (w *simWorld) pauseTwice(n *simNode, lasts int64) {
	w.pause(n, 40*ms+w.delay(15*ms))
	w.after(300*ms, func() { w.pause(n, lasts) })
}

// saturate delays all frames between nodes by increasing amounts, as saturated CPUs do, and at one point by more than a
// timeout. It checks that this causes no view change.
func (w *simWorld) saturate() {
	views := len(w.epochs)
	delayAll := func(by int64) {
		for from := range w.nodes {
			for to := range w.nodes {
				w.slow[from][to] = by
			}
		}
	}

	delayAll(10 * ms)
	w.after(500*ms, func() { delayAll(26 * ms) })
	w.after(1200*ms, func() { delayAll(80 * ms) })
	w.after(1300*ms, func() { delayAll(26 * ms) })
	w.after(1800*ms, func() {
		delayAll(0)
		if len(w.epochs) > views {
			w.fail("got %d view changes while the CPUs were saturated, want none", len(w.epochs)-views)
		}
	})
	w.stalled = w.now + 1800*ms + latencyBudget
}
