package sim

import (
	"math/rand/v2"
	"slices"
	"testing"

	"tandem/shard"
)

// This file has the machines' clocks, their faults, and the clock that the nodes share (rule R118).

// simClock is a machine's boot-time clock. Its last stretch is the current one.
type simClock struct {
	stretches []stretch
	drift     float64 // its rate while it has no fault
}

// stretch is a time during which a clock runs evenly.
type stretch struct {
	since, reading int64 // when it begins, in virtual time and on the clock
	rate           float64
}

func newClock(now, uptime int64, drift float64) simClock {
	return simClock{stretches: []stretch{{since: now, reading: uptime, rate: drift}}, drift: drift}
}

func (c *simClock) rate() float64 { return c.stretches[len(c.stretches)-1].rate }

func (c *simClock) at(now int64) int64 {
	s := &c.stretches[len(c.stretches)-1]

	return s.reading + int64(float64(now-s.since)*s.rate)
}

// change makes a clock leap, and go on at some rate.
func (c *simClock) change(now, leap int64, rate float64) {
	c.stretches = append(c.stretches, stretch{since: now, reading: c.at(now) + leap, rate: rate})
}

// momentOf returns the virtual time at which a clock reached a reading. The checks order events by it.
func (c *simClock) momentOf(reading int64) int64 {
	i := len(c.stretches) - 1
	for i > 0 && c.stretches[i].reading >= reading {
		i--
	}

	s, end := c.stretches[i], int64(1<<62)
	if i+1 < len(c.stretches) {
		end = c.stretches[i+1].since
	}
	if s.rate == 0 {
		return end
	}

	return s.since + int64(min(float64(reading-s.reading)/s.rate, float64(end-s.since)))
}

// clock returns a node's local time.
func (w *simWorld) clock(n *simNode) int64 { return n.clock.at(w.now) }

// timer returns after how much virtual time a node's timer fires. One of a fast clock is early, but only so far that
// the run stays short.
func (w *simWorld) timer(n *simNode, d int64) int64 {
	if rate := n.clock.rate(); rate > 2 {
		return d / int64(min(rate, 6))
	}

	return d
}

// reading returns a node's reading of the cluster's clock.
func (w *simWorld) reading(n *simNode) int64 { return w.clock(n) + n.ahead }

// hear moves a node's reading forward to that of a frame.
func (w *simWorld) hear(n *simNode, reading int64) { n.ahead = max(n.ahead, reading-w.clock(n)) }

// resumeClock continues the cluster's clock in a new process, and keeps saving it.
func (w *simWorld) resumeClock(n *simNode) {
	wall := func() int64 { return w.now + n.wall*ms }
	n.ahead = shard.ResumeClock(n.disk.clock, w.clock(n), wall()) - w.clock(n)

	var save func()
	save = func() {
		if w.now >= n.disk.hungUntil {
			n.disk.clock = shard.SavedClock{Reading: w.reading(n), Uptime: w.clock(n), Wall: wall()}
		}
		w.on(n, w.timer(n, shard.SaveClockEvery), save)
	}
	w.on(n, ms, save)
}

// clockPlan says what a run does to its clocks. The zero value only lets them drift, and stand still in some pauses.
type clockPlan struct {
	every     int64 // max time between two faults of a clock; 0 for none
	longLease bool  // all leases outlast the grace period
	outsleeps bool  // the load ends with a pause that outlasts the request ids
}

const (
	pausedMachine fault = "a node is paused with its clock"
	pausedGateway fault = "a gateway is paused with its clock"
	gatewayMisses fault = "a gateway is paused while the nodes forget its writes"
	clockStands   fault = "a clock stands still"
	clockLeaps    fault = "a clock leaps"
	clockRaces    fault = "a clock runs at a wrong rate"
	longPause     fault = "a node and a gateway are paused for longer than writes are remembered"
)

var clockFaults = []fault{pausedMachine, pausedMachine, pausedGateway, gatewayMisses, clockStands, clockLeaps, clockRaces}

// planClocks gives faulty clocks to a quarter of the runs of any mode, except those that only measure one fault's latency.
func planClocks(o options, seed uint64, p plan) plan {
	rng := rand.New(rand.NewPCG(seed, 118))
	isLong := o.has(slow | straggler | sick | unattended)
	if rng.IntN(4) > 0 || p.single && !isLong {
		return p
	}

	p.clocks = clockPlan{every: drawOne(rng, 100*ms, 400*ms), outsleeps: rng.IntN(12) == 0}
	p.clocks.longLease = rng.IntN(2) == 0
	if isLong {
		p.clocks.every = 3000 * ms
	}

	return p
}

// drawUptime returns what a machine's clock shows when it is first used: up to 18 minutes, or up to 18 years.
func (w *simWorld) drawUptime() int64 {
	bits := 40
	if w.plan.clocks.every > 0 {
		bits = 20 + w.clocks.IntN(40)
	}

	return 1000*ms + w.clocks.Int64N(1<<bits)
}

// disturbClocks injects some faults of clocks, one after another, unless healClocks ends that.
func (w *simWorld) disturbClocks(left int) {
	if w.plan.clocks.every == 0 || left == 0 {
		return
	}

	w.after(1+w.clocks.Int64N(w.plan.clocks.every), func() {
		if !w.clocksHealed && !w.loadEnded && !w.atFaultLimit() {
			w.injectClockFault(drawOne(w.clocks, clockFaults...))
			left--
		}
		if !w.clocksHealed {
			w.disturbClocks(left)
		}
	})
}

func (w *simWorld) injectClockFault(f fault) {
	n, g := drawOne(w.clocks, w.nodes...), drawOne(w.clocks, w.gateways...)
	lasts := 1 + w.clocks.Int64N(drawOne(w.clocks, 100*ms, 700*ms))
	c, owner := &n.clock, "node"
	if w.clocks.IntN(4) == 0 {
		c, owner = &g.clock, "gateway"
	}

	w.disturbed = true
	w.counters["clocks: "+string(f)]++
	w.tracef("FAULT %s: node %d or gateway %d (the %s's), for %d ms", f, n.number, g.number, owner, lasts/ms)

	switch f {
	case pausedMachine:
		if !n.paused {
			w.pauseMachine(n, lasts)
			n.yields = true
		}
	case pausedGateway:
		w.pauseGateway(g, lasts)
	case gatewayMisses: // to the gateway, this is like a long pause
		w.pauseGateway(g, lasts)
		w.after(lasts/2, func() {
			for _, m := range w.nodes {
				w.leap(&m.clock, shard.RememberFor+1000*ms)
			}
		})
	case clockLeaps:
		w.leap(c, 1+w.clocks.Int64N(drawOne(w.clocks, 300*ms, 2*shard.RememberFor, 3600_000*ms)))
	case clockStands, clockRaces:
		rate := drawOne(w.clocks, 0.01, 0.3, 3, 100)
		if f == clockStands {
			rate = 0
		}
		c.change(w.now, 0, rate)
		w.after(lasts, func() { c.change(w.now, 0, c.drift) })
	}
}

func (w *simWorld) leap(c *simClock, by int64) {
	if !w.clocksHealed {
		c.change(w.now, by, c.rate())
	}
}

// pauseMachine pauses a node as a hypervisor does, which stops its clock too.
func (w *simWorld) pauseMachine(n *simNode, lasts int64) {
	w.pause(n, lasts)
	if n.up {
		n.clock.change(w.now, 0, 0)
		n.stands = true
	}
}

// restartClock lets the clock of a paused machine run again.
func (w *simWorld) restartClock(n *simNode) {
	if n.stands {
		n.clock.change(w.now, 0, n.clock.drift)
	}
	n.stands, n.yields = false, false
}

// outsleepWindows ends the load, and pauses a node and a gateway until the others have forgotten all request ids.
func (w *simWorld) outsleepWindows() {
	if !w.plan.clocks.outsleeps || w.atFaultLimit() {
		return
	}

	const lasts = shard.RememberFor + 1000*ms
	w.disturbed, w.loadEnded = true, true
	w.counters["clocks: "+string(longPause)]++
	w.tracef("FAULT %s", longPause)
	w.pauseMachine(drawOne(w.clocks, w.nodes...), lasts)
	w.pauseGateway(drawOne(w.clocks, w.gateways...), lasts)
	w.until(w.now + lasts)
}

// healClocks ends the faults of clocks. From then on, the checks of liveness make no allowance for them.
func (w *simWorld) healClocks() {
	w.clocksHealed = true
	if !w.disturbed {
		return
	}

	w.disturbed = false
	for _, n := range w.nodes {
		n.clock.change(w.now, 0, n.clock.drift)
		if n.paused && n.yields {
			w.resume(n)
		}
	}
	for _, g := range w.gateways {
		w.resumeGateway(g)
	}
}

// late fails a check of latency or liveness, unless clocks are faulty. No check of safety may use it.
func (w *simWorld) late(format string, args ...any) {
	if !w.disturbed {
		w.fail(format, args...)
	}
}

// derailed is the panic that ends a script which has waited in vain beside faulty clocks.
type derailed struct{}

// stuck is like late, for a script that cannot go on. The run then skips to its end, where all checks apply.
func (w *simWorld) stuck(format string, args ...any) {
	if w.disturbed && w.failure == "" {
		w.tracef("the script ends early: "+format, args...)
		panic(derailed{})
	}
	w.fail(format, args...)
}

// finishDerailed must be deferred. It ends the faults of a derailed script, and checks the run.
func (w *simWorld) finishDerailed() {
	cause := recover()
	if cause == nil {
		return
	}
	if cause != (derailed{}) {
		panic(cause)
	}

	w.counters["clocks: a script ends early"]++
	w.observer = nil
	if w.recovery == nil {
		w.finish()
		return
	}

	w.heal()
	w.followAdvice()
	w.finishRecovery()
}

// stampWrites records the reading with which a node stores the request ids of some entries.
func (w *simWorld) stampWrites(n *simNode, s int, entries []shard.Entry, expiresAt int64) {
	for i := range entries {
		n.stamps[shardRequest{s, entries[i].Request}] = expiresAt + n.ahead - shard.RememberFor
	}
}

// shardRequest identifies a write. The request ids of reservations are unique only within their shard.
type shardRequest struct {
	shard   int
	request shard.RequestID
}

// windowAtStart returns the writes of shard s whose request ids a node's new process reloads.
func (w *simWorld) windowAtStart(n *simNode, s int) []shard.Entry {
	return slices.DeleteFunc(n.disk.shards[s].window(), func(e shard.Entry) bool {
		write := shardRequest{s, e.Request}
		stamp, known := n.stamps[write]
		w.hear(n, stamp) // it may be later than the saved reading

		expired := known && stamp <= w.reading(n)-shard.RememberFor
		if expired {
			w.counters["clocks: a start does not reload a request id"]++
			w.unloaded[write] = true
		}

		return expired
	})
}

// isForgotten reports whether some node has started without a write of shard s in its window.
func (w *simWorld) isForgotten(s int, at shard.Position) bool {
	return w.unloaded[shardRequest{s, w.written[[3]uint64{uint64(s), at.Epoch, at.LSN}].Request}]
}

func TestSimClocks(t *testing.T) {
	report := newReport()
	for r := (run{product, 0}); report.runs < 6; r.seed += 2 {
		if p, _, _ := planOf(r); p.clocks.every > 0 && (p.clocks.outsleeps || report.runs < 5) {
			report.runSeeds(r, 1, 1)
		}
	}
	report.runSeeds(run{withResize, 1}, 1, 1).log(t)

	for _, f := range append(clockFaults, longPause) {
		report.require(t, "clocks: ", string(f))
	}
	report.require(t, "survey: ", "is refused", "succeeds during a resize", "spares a get its confirmation")
}
