package sim

import (
	"math/bits"
	"slices"

	"tandem/internal/capability"
	"tandem/shard"
	"tandem/shard/views"
)

// This file has a gateway's clock, the periods of its writes (rule R118), and its surveys (rule R119).

// sampleEvery is the time between two pongs that tell a gateway the cluster's clock.
const sampleEvery = 50 * ms

// sampleClocks keeps a gateway's offsets current.
func (w *simWorld) sampleClocks(g *simGateway) {
	for _, n := range w.nodes {
		w.sampleClock(g, n)
	}
	w.after(sampleEvery, func() { w.sampleClocks(g) })
}

// sampleClock records what a pong of n would show, if one can arrive. Its transit makes the offset too small.
func (w *simWorld) sampleClock(g *simGateway, n *simNode) {
	place := len(w.nodes) + g.number
	reachable := n.up && !n.paused && !w.cut[place][n.number] && !w.cut[n.number][place]
	if reachable && g.number >= 0 && g.pausedAt == 0 {
		g.offsets[n.number] = w.reading(n) - g.clock.at(w.now) - w.clocks.Int64N(ms)
	}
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
	write.unanswered = append(write.unanswered, t)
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

// survey asks enough nodes to vouch for the gateway's views, for half of the counts and lists. Their later attempts do
// without, so the replica then asks its partner.
func (w *simWorld) survey(t *simAttempt) {
	op, g := t.op, t.gate
	if op.kind < opCount || op.filter.Fields != 0 || op.change.Request[1]%2 == 0 || op.attempts > 2 {
		return
	}

	slots := g.topology.Slots
	if g.topology.Revision == 0 {
		slots = slices.Repeat([]shard.Slot{{Status: shard.SlotActive}}, w.plan.layout.Nodes)
	}
	usable := ^(uint64(1) << w.clocks.IntN(len(slots)))
	asked := shard.SurveyedNodes(1<<t.node, usable, slots)
	isOld := func(n *simNode) bool { return asked>>n.number&1 == 1 && n.maxVersion < capability.Surveys }
	if asked == 0 || slices.ContainsFunc(w.nodes, isOld) {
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
			w.retry(t, 5*ms)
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
	w.counters["survey: succeeds"]++
	w.count("survey: succeeds during a resize", t.gate.topology.Operation.Kind != shard.NoOperation)
	if t.revision < t.latest {
		w.fail("R119: a survey finds the revision %d current, but %d existed before it began", t.revision, t.latest)
	}
}
