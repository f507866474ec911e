package sim

import (
	"math/bits"
	"slices"

	"tandem/shard"
	"tandem/shard/views"
)

// This file has a gateway's clock, the periods of its writes (rule R118), and its surveys (rule R119).

// sampleEvery is the time between two pongs that tell a gateway the cluster's clock.
const sampleEvery = 50 * ms

// sampleClocks keeps a gateway's offsets current.
func (w *simWorld) sampleClocks(g *simGateway) {
	var latest int64
	for _, n := range w.nodes {
		if w.sampleClock(g, n) {
			latest = g.offsets[n.number]
		}
	}

	// A real gateway soon closes a silent connection. This one keeps using it, so its offset must not run ahead.
	for _, n := range w.nodes {
		if latest != 0 && !w.reaches(g, n) {
			g.offsets[n.number] = min(g.offsets[n.number], latest)
		}
	}
	w.after(sampleEvery, func() { w.sampleClocks(g) })
}

// reaches reports whether a gateway and a node can exchange frames.
func (w *simWorld) reaches(g *simGateway, n *simNode) bool {
	place := len(w.nodes) + g.number

	return g.pausedAt == 0 && n.up && !n.paused && !w.cut[place][n.number] && !w.cut[n.number][place]
}

// sampleClock records what a pong of n shows, and reports whether one arrives. Its transit makes the offset too small.
func (w *simWorld) sampleClock(g *simGateway, n *simNode) bool {
	arrives := g.number >= 0 && w.reaches(g, n)
	if arrives {
		g.offsets[n.number] = w.reading(n) - g.clock.at(w.now) - w.clocks.Int64N(ms)
	}

	return arrives
}

// estimate returns the cluster's clock as a gateway expects it at n. A node's own jobs use its reading.
func (w *simWorld) estimate(g *simGateway, n *simNode) int64 {
	if g.number < 0 {
		return w.reading(w.nodes[len(w.nodes)+g.number])
	}
	if g.processes[n.number] != n.process { // the handshake of a new connection
		g.processes[n.number] = n.process
		g.offsets[n.number] = w.reading(n) - g.clock.at(w.now)
	}

	return g.clock.at(w.now) + g.offsets[n.number]
}

// setPeriod fixes when an attempt of a write may start. The first attempt fixes the write's expiry.
func (w *simWorld) setPeriod(t *simAttempt) {
	write := t.op
	if j := write.job; j != nil && j.write != nil && j.write.change.Request == write.change.Request {
		write = j.write // several steps may carry it
	}

	lasts := attemptTimeout - 2*ms
	if w.options.has(slow | straggler) { // a real gateway gives a late write longer to start
		lasts += min(w.now-t.op.invoked, 1000*ms)
	}

	now := w.estimate(t.gate, w.nodes[t.node])
	if write.expiry == 0 {
		write.expiry = now + shard.WriteLife
	}

	write.unanswered = slices.DeleteFunc(write.unanswered, func(a *simAttempt) bool { return a.answered })
	var abandoned int64
	for _, a := range write.unanswered {
		if a.startBy <= w.now {
			abandoned = max(abandoned, a.period.Deadline)
		}
	}

	t.startBy, t.period = w.now+lasts, shard.PeriodOf(write.expiry, now+lasts, abandoned)
	if !w.options.has(slow | straggler) { // no write of those runs can be rejected; see simplify
		write.unanswered = append(write.unanswered, t)
	}
}

// pauseGateway pauses a gateway with its clock. Its requests get that much longer.
func (w *simWorld) pauseGateway(g *simGateway, lasts int64) {
	if g.pausedAt > 0 {
		return
	}

	g.pausedAt = w.now
	g.clock.change(w.now, 0, 0)
	w.after(lasts, func() { w.resumeGateway(g) })
}

func (w *simWorld) resumeGateway(g *simGateway) {
	g.clock.change(w.now, 0, g.clock.drift)
	for _, d := range g.backlog {
		d.op.paused = max(d.op.paused, w.now-d.op.invoked)
		w.after(w.delay(sampleEvery), d.run) // so a pong may come first, and a timeout before a response
	}
	g.pausedAt, g.backlog = 0, nil
}

// deferred is what a paused gateway has yet to do for a request.
type deferred struct {
	op  *simOp
	run func()
}

// atGateway schedules run on the gateway of an attempt after d. It is deferred while the gateway is paused.
func (w *simWorld) atGateway(t *simAttempt, d int64, run func()) {
	w.after(d, func() {
		if t.gate.pausedAt > 0 {
			t.gate.backlog = append(t.gate.backlog, deferred{t.op, run})
			return
		}
		run()
	})
}

// survey asks nodes to vouch for the gateway's views, for half of the reads: the backup for a get, and half of the
// nodes for a count or a list. Later attempts do without, so the replica then asks its partner.
func (w *simWorld) survey(t *simAttempt) {
	op, g := t.op, t.gate
	if op.kind == opWrite || op.filter.Fields != 0 || op.change.Request[1]%2 == 0 || op.attempts > 2 {
		return
	}

	slots := g.topology.Slots
	if g.topology.Revision == 0 {
		slots = slices.Repeat([]shard.Slot{{Status: shard.SlotActive}}, w.plan.layout.Nodes)
	}

	var asked uint64
	switch v := g.views[op.shard]; {
	case op.kind != opGet:
		usable := ^(uint64(1) << w.clocks.IntN(len(slots)))
		asked = shard.SurveyedNodes(1<<t.node, usable, slots)
	case op.attempts == 1 && v.InSync && v.Leader == t.node && g.number >= 0:
		asked, t.epoch = 1<<v.Backup, v.Epoch
	}
	if asked == 0 {
		return
	}

	t.revision, t.unvouched = shard.RevisionOf(g.views, &g.topology), bits.OnesCount64(asked)
	t.latest = shard.RevisionOf(w.newest().Views, &w.newest().Topology)
	for _, n := range w.nodes {
		if asked>>n.number&1 == 1 {
			w.askToVouch(t, n)
		}
	}
}

func (w *simWorld) askToVouch(t *simAttempt, n *simNode) {
	place := len(w.nodes) + t.gate.number
	receive := func(vouches bool) {
		switch {
		case !vouches && !t.done:
			w.counters["survey: is refused"]++
			t.done = true
			w.after(w.delay(ms), func() { w.attempt(t.op, t.gate, t.node) })
		case vouches:
			if t.unvouched--; t.unvouched == 0 && t.held != nil {
				t.held()
			}
		}
	}

	if !n.up {
		w.atGateway(t, ms, func() { receive(false) })
		return
	}
	w.on(n, w.delay(ms), func() {
		vouches := shard.Vouches(views.SettledRevision(&n.service), t.revision)
		if !w.cut[place][n.number] && !w.cut[n.number][place] {
			w.atGateway(t, w.delay(ms), func() { receive(vouches) })
		}
	})
}

// checkSurvey checks that when a request began, no node had applied later views than its survey has found current.
func (w *simWorld) checkSurvey(t *simAttempt) {
	if t.op.kind == opGet { // it asks too few nodes for that
		w.count("survey: spares a get its confirmation", t.unvouched == 0)
		return
	}

	w.counters["survey: succeeds"]++
	w.count("survey: succeeds during a resize", t.gate.topology.Operation.Kind != shard.NoOperation)
	if t.revision < t.latest {
		w.fail("R119: a survey finds the revision %d current, but %d existed before it began", t.revision, t.latest)
	}
}
