package sim

import (
	"fmt"

	"tandem/shard"
	"tandem/shard/feed"
	"tandem/shard/replica"
)

// feedTimeout is how long a gateway waits for a node's response to a feed.
const feedTimeout = 90 * ms

var simIncarnation = [16]byte{1}

// simConnection is one connection of a consumer: the gateway's side of a feed.
type simConnection struct {
	consumer *simConsumer
	gate     *simGateway
	state    feed.State
	follow   bool
	floors   map[int64][]uint64 // by the time at which a round began: each shard's highest acknowledged LSN
}

// simCallback is a shard.Caller that passes the replica's reply to a function.
type simCallback struct{ receive func(shard.Reply) }

// startConsumers starts the consumers of a run at random times during the load. It does nothing if leaveConsumersBehind
// has already started them.
func (w *simWorld) startConsumers() {
	if !w.options.has(withFeed|withEvents) || len(w.consumers) > 0 {
		return
	}

	for number := range 4 {
		c := newConsumer(w, number)
		w.consumers = append(w.consumers, c)
		w.after(w.delay(w.plan.length/2), func() { w.connectFeed(c) })
	}
}

// finishConsumers lets each consumer catch up with a cluster that has recovered. In some runs the consumers first stay
// away until the writes that they lack have expired.
func (w *simWorld) finishConsumers() {
	if len(w.consumers) == 0 || w.failure != "" || w.anyLost() {
		return
	}

	if w.seed%8 == 2 && !w.plan.resizes && w.plan.retention == noEvents {
		w.counters["feed: consumers stay away until writes expire"]++
		w.feedsAway = true
		w.shortLoad(100)
		w.until(w.now + shard.RememberFor + 1000*ms)
		w.shortLoad(101)
		w.settle()
	}

	if w.hasUnique() { // a node's job could otherwise write a reservation after a consumer has ended
		entries := len(w.written)
		w.until(w.now + w.plan.budget)
		w.settle()
		w.countRare(jobOutlastsLoad, len(w.written) > entries)
	}

	w.feedsEnding = true
	for _, g := range w.gateways {
		g.learn(w.newest().Views, w.newest().Topology)
	}
	for _, c := range w.consumers {
		for limit := w.now + 5000*ms; !c.done && w.failure == ""; w.until(w.now + 20*ms) {
			if w.now > limit {
				w.fail("consumer %d has not caught up with a healthy cluster", c.number)
			}
		}
	}
}

// shortLoad runs one more client for a moment.
func (w *simWorld) shortLoad(client int) {
	w.loadEnded = false
	w.client(client, 0)
	w.until(w.now + 300*ms)
	w.loadEnded = true
}

// connectFeed opens a connection at any gateway, from the consumer's last checkpoint.
func (w *simWorld) connectFeed(c *simConsumer) {
	if (w.feedsAway || w.now < c.awayUntil) && !w.feedsEnding {
		w.after(100*ms, func() { w.connectFeed(c) })
		return
	}

	conn := &simConnection{consumer: c, gate: w.gateways[w.rng.IntN(len(w.gateways))], floors: map[int64][]uint64{},
		follow: !w.feedsEnding && w.chance(80)}
	token, origin := c.resume(w)
	conn.state = feed.Open(token, feed.Options{Origin: origin, Follow: conn.follow, CopyOnGap: c.copyOnGap,
		PageUsers: 1 + w.rng.IntN(3), Turn: w.rng.IntN(8)})
	w.stepFeed(conn, feed.Event{})
}

// stepFeed runs feed.Step, delivers its lines, and carries out its request.
func (w *simWorld) stepFeed(conn *simConnection, e feed.Event) {
	c := conn.consumer
	e.Now, e.Wall = w.now, w.now
	e.Incarnation, e.Views = simIncarnation, conn.gate.views
	e.Backlog = c.slow > 1 && w.now/(100*ms)%3 == 0 // a slow consumer's connection blocks for a third of the time

	var fx feed.Effects
	conn.state, fx = feed.Step(conn.state, &e)
	if fx.Queries != nil {
		conn.floors[w.now] = append([]uint64(nil), w.acked...)
	}

	// The connection can break before any line.
	broken := conn.follow && w.feedsEnding || w.feedsAway && !w.feedsEnding
	for _, lines := range fx.Lines {
		if broken = broken || !w.feedsEnding && w.chance(c.breaks); !broken {
			c.receive(w, lines, conn.floors)
		}
	}

	switch {
	case broken:
		w.counters["feed: connection broken"]++
		w.after(w.delay(30*ms), func() { w.connectFeed(c) })
	case fx.End != 0:
		w.tracef("consumer %d: feed ended (%d) %s", c.number, fx.End, fx.Reason)
		if c.ended(w, fx); !c.done {
			w.after(w.delay(30*ms), func() { w.connectFeed(c) })
		}
	case fx.Pause > 0:
		w.after(w.delay(fx.Pause), func() { w.stepFeed(conn, feed.Event{}) })
	case fx.Page != nil:
		w.after(w.delay(c.slow), func() { w.readFeedPage(conn, *fx.Page) })
	default:
		w.after(w.delay(c.slow), func() { w.readChanges(conn, fx.Queries) })
	}
}

// readChanges sends a round's queries, and steps the feed once all have a reply.
func (w *simWorld) readChanges(conn *simConnection, queries []feed.Query) {
	replies := make([]feed.Reply, len(queries))
	left := len(queries)

	for k, q := range queries {
		query := &shard.ChangesQuery{Origin: q.Origin, After: q.After, MaxBytes: conn.consumer.maxBytes}
		w.askForFeed(conn.gate, q.Node, func(n *simNode, caller *simCallback) {
			if w.plan.retention != noEvents {
				caller = w.throughEventLog(n, q.Shard, query, caller)
			}
			w.step(n, &replica.Event{Kind: replica.ChangesAsked, Shard: q.Shard, Caller: caller, Query: query})
		}, func(reply shard.Reply) {
			replies[k] = feed.Reply{Changes: shard.Changes{State: shard.ChangesUnavailable}, Reason: reply.Reason}
			if reply.Refusal == 0 {
				replies[k].Changes = *reply.Changes
				conn.consumer.noteGap(w, q, reply.Changes)
			}
			if left--; left == 0 {
				w.stepFeed(conn, feed.Event{Replies: replies})
			}
		})
	}
}

// readFeedPage reads a page from a read view that is opened as for a list, and steps the feed.
func (w *simWorld) readFeedPage(conn *simConnection, q feed.PageQuery) {
	var users []shard.Record

	w.askForFeed(conn.gate, q.Node, func(n *simNode, caller *simCallback) {
		if n.disk.shards[q.Shard].corrupt {
			w.detectCorruption(n, q.Shard)
		}

		w.whenScannable(n, q.Shard, replica.ScanFrom(n.replicas[q.Shard]), func() {
			for _, user := range inOrder(n.tables[q.Shard].records) {
				if len(users) < q.Limit && (q.After == "" || listKey(user.ID) > listKey(q.After)) {
					users = append(users, user)
				}
			}
			w.step(n, &replica.Event{Kind: replica.PageAsked, Shard: q.Shard, Caller: caller,
				Lookup: replica.Lookup{Began: w.clock(n)}})
		})
	}, func(reply shard.Reply) {
		page := feed.Page{Users: users, Reflects: reply.Reflects}
		if reply.Refusal != 0 {
			page = feed.Page{Reason: fmt.Sprint("refused: ", reply.Reason)}
		}
		w.stepFeed(conn, feed.Event{Page: page})
	})
}

// askForFeed runs serve at a node, over the network. It calls done once: with the reply, or with a refusal after a
// timeout.
func (w *simWorld) askForFeed(gate *simGateway, node int, serve func(*simNode, *simCallback), done func(shard.Reply)) {
	n, g := w.nodes[node], len(w.nodes)+gate.number
	finished := false
	finish := func(reply shard.Reply) {
		if !finished {
			finished = true
			done(reply)
		}
	}

	timeout := feedTimeout
	if !n.up {
		timeout = ms
	}
	w.after(timeout, func() { finish(shard.Reply{Refusal: shard.Unavailable, Reason: "no response"}) })
	if !n.up || w.cut[g][node] {
		return
	}

	caller := &simCallback{func(reply shard.Reply) {
		if !w.cut[node][g] {
			w.after(w.delay(ms), func() { finish(reply) })
		}
	}}
	w.on(n, w.delay(ms), func() { serve(n, caller) })
}
