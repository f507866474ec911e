package sim

import (
	"math/rand/v2"
	"slices"

	"tandem/shard"
	"tandem/shard/replica"
)

// chunkEvents is the maximum number of events in a simulated snapshot chunk.
const chunkEvents = 24

// retention says what the replicas keep in their event logs.
type retention uint8

const (
	noEvents     retention = iota
	allEvents              // events are kept forever
	recentEvents           // each replica trims its log at random
)

// planEventLog gives the replicas an event log, if the options ask for it.
func planEventLog(o options, seed uint64, p plan) plan {
	if !o.has(withEvents) {
		return p
	}

	rng := rand.New(rand.NewPCG(seed, 59))
	p.diverges = false // a planted user has no event
	p.retention = allEvents
	if rng.IntN(4) == 0 {
		p.retention = recentEvents
	}
	if !p.single && p.script == "" && rng.IntN(2) == 0 { // a short WAL makes most repairs use a snapshot
		p.shortLog = true
	}

	return p
}

// leaveConsumersBehind makes the consumers fall behind, so that they must read from the event logs. It runs an extra
// load before the plan's own, and disconnects the consumers halfway through. They stay away until the writes that they
// missed have left the request-id windows, and return during or after the faults.
func (w *simWorld) leaveConsumersBehind() {
	if w.plan.retention == noEvents {
		return
	}

	for number := range 3 {
		c := newConsumer(w, number)
		w.consumers = append(w.consumers, c)
		w.after(w.delay(100*ms), func() { w.connectFeed(c) })
	}
	for c := range w.plan.clients {
		w.client(50+c, 0)
	}
	w.until(w.now + 150*ms)
	w.feedsAway = true
	w.until(w.now + 150*ms)

	w.loadEnded = true
	w.until(w.now + shard.RememberFor + 1000*ms)
	w.loadEnded, w.feedsAway = false, false

	oldest := newConsumer(w, len(w.consumers))
	oldest.origin = shard.FromOldest
	for s := range oldest.saved {
		oldest.saved[s].partial = w.plan.retention != allEvents
	}
	w.consumers = append(w.consumers, oldest)
	w.after(1, func() { w.connectFeed(oldest) })

	for _, c := range w.consumers {
		c.awayUntil = w.now + w.delay(w.plan.length*3/2)
	}
	if w.plan.retention == recentEvents {
		w.trimEvents()
	}
}

// trimEvents trims the event log of some replica at random intervals, until the load ends.
func (w *simWorld) trimEvents() {
	n := w.nodes[w.rng.IntN(len(w.nodes))]
	if d := n.disk.shards[w.rng.IntN(len(n.disk.shards))]; d.last > 0 {
		d.trimmed = max(d.trimmed, w.rng.Uint64N(d.last))
	}

	if !w.loadEnded {
		w.after(w.delay(100*ms), w.trimEvents)
	}
}

// eventsAfter returns the events that follow an LSN. The first may be later than lsn+1.
func eventsAfter(events []shard.Entry, lsn uint64) []shard.Entry {
	if i := slices.IndexFunc(events, func(e shard.Entry) bool { return e.LSN > lsn }); i >= 0 {
		return slices.Clip(events[i:])
	}

	return nil
}

// throughEventLog wraps the caller of a read of changes. If the replica's request-id window does not reach back far
// enough, the wrapper reads the older writes from the event log before it responds, as a real node does.
func (w *simWorld) throughEventLog(n *simNode, s int, q *shard.ChangesQuery, caller *simCallback) *simCallback {
	return &simCallback{func(reply shard.Reply) {
		c := reply.Changes
		var after uint64
		switch {
		case reply.Refusal == 0 && q.Origin == shard.FromOldest && c.From.LSN > 0 && len(c.History) > 0:
			after = c.History[0].LSN - 1
		case reply.Refusal == 0 && c.State == shard.ChangesExpired:
			after = c.From.LSN
		default:
			caller.receive(reply)
			return
		}

		w.on(n, w.delay(w.plan.read), func() {
			w.whenScannable(n, s, after+1, func() { caller.receive(w.readEventLog(n, s, q, *c, after)) })
		})
	}}
}

// readEventLog completes the response c with the events in RocksDB that follow the LSN after. They must continue the
// consumer's position without a gap (rule R52).
func (w *simWorld) readEventLog(n *simNode, s int, q *shard.ChangesQuery, c shard.Changes, after uint64) shard.Reply {
	w.detectCorruption(n, s)
	r, d := n.replicas[s], n.disk.shards[s]
	complete := r.Known && r.View.Leader == n.number || r.View.InSync && r.View.Backup == n.number
	if !complete || r.Damage.Reason != "" || d.corrupt {
		w.counters["event log: the replica is rebuilt or moved before the read"]++
		return shard.Reply{Refusal: shard.Unavailable, Reason: "the replica is being rebuilt or has moved"}
	}

	events, from := eventsAfter(n.tables[s].events, max(after, d.trimmed)), c.From
	if q.Origin == shard.FromOldest && len(events) > 0 && events[0].LSN <= from.LSN {
		from = shard.Position{Epoch: shard.EpochAt(c.History, events[0].LSN-1), LSN: events[0].LSN - 1}
	}

	taken := 0
	for size := 0; size < q.MaxBytes && taken < len(events); taken++ {
		e := &events[taken]
		if e.LSN > c.Horizon.LSN || !replica.Follows(c.History, from.LSN+uint64(taken)+1, e) {
			break
		}
		size += shard.ChangeSize(e)
	}
	if taken > 0 {
		c.State, c.From, c.Entries = shard.ChangesFound, from, events[:taken:taken]
		w.counters["event log: event read"] += taken
	}

	return shard.Reply{Changes: &c}
}

// verifyEventLogs checks that the event log of each replica of a shard is the committed log, without a hole up to the
// last write. Only trimming may have shortened it.
func (w *simWorld) verifyEventLogs(s int) {
	if w.plan.retention == noEvents {
		return
	}

	first, second := w.completePair(s)
	for _, node := range []int{first, second} {
		d := w.nodes[node].disk.shards[s]
		count := uint64(len(d.events))
		if count > d.last || count < d.last && w.plan.retention == allEvents {
			w.fail("node %d shard %d: got %d events, want one for each of the %d writes", node, s, count, d.last)
			return
		}

		for i, e := range d.events {
			lsn := d.last - count + uint64(i) + 1
			if want := w.written[[3]uint64{uint64(s), shard.EpochAt(d.history, lsn), lsn}]; e != want {
				w.fail("node %d shard %d: got the event %+v, want %+v", node, s, e, want)
			}
		}
	}
}
