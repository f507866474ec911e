package router

import (
	"cmp"
	"math"
	"time"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/shard/lag"
)

// A node straggles if its path from this gateway alone keeps being late (rule R112). The other nodes may see nothing
// wrong, and so leave it its shards. Requests then go to the other replica, which relays them (rule R21). Wherever the
// node is needed, it is waited for like any slow one.

// conduct is what a link knows about how promptly its node responds, as of its latest handshake, tick or failure.
type conduct struct {
	lapses    lag.Record
	delay     lag.Peak // of pings, and of the link's own ticks
	connected bool
	straggles bool // all links to the node are on probation; a queue of requests delays only some of them
}

// observation is what a handshake, a tick or a failure has shown about a link.
type observation struct {
	began, waited int64 // the wait that may be a lapse
	delay         int64 // the longest delay, whether of the node or of this process
	connected     bool
}

// observeTick returns the observation of a tick that came late by stall. Meanwhile a pong may have waited unread.
func observeTick(s *session, stall time.Duration) observation {
	now := host.Clock()
	began := cmp.Or(s.timedPing, now)

	return observation{began: began, waited: now - began - int64(stall),
		delay: max(now-began, int64(s.slowestPing), int64(stall)), connected: true}
}

// observeFailure returns the observation of a failed dial or connection. A timeout has allowed for delays already, so
// it counts as endless. All timeouts since the node last responded are the same fault.
func observeFailure(link *Link, timedOut bool) observation {
	if heard := link.clock.Load(); timedOut && heard != nil {
		return observation{began: heard.At, waited: math.MaxInt64}
	}

	return observation{}
}

// noteConduct publishes a link's conduct. A wait is a lapse only if the quickest other node shows that neither this
// process nor its whole network is slow.
func noteConduct(router *Router, link *Link, o observation) {
	// A write takes two round trips, so by default the limit is just under half of the latency bound.
	limit := int64(2*router.Config.Try + router.Config.Try/5)
	now := host.Clock()

	leastDelay, siblingsLate := limit, true
	for _, node := range router.Views.Load().Nodes {
		var delay int64
		for _, other := range node.Links {
			theirs := other.conduct.Load()
			delay = max(delay, lag.Of(theirs.delay, now))
			if node.Name == link.name && other != link {
				siblingsLate = siblingsLate && lag.OnProbation(theirs.lapses, now)
			}
		}
		if node.Name != link.name && conductOf(&node).connected {
			leastDelay = min(leastDelay, delay)
		}
	}

	c := *link.conduct.Load()
	if lag.IsLapse(o.waited, limit, leastDelay) {
		unit := max(time.Second, pingTicks*link.tick) // so that a probation outlasts the time between two pings
		c.lapses = lag.NoteLapse(c.lapses, o.began, now, int64(unit))
	}
	c.delay = lag.Raise(c.delay, o.delay, now)
	c.connected = o.connected
	c.straggles = siblingsLate && lag.OnProbation(c.lapses, now)
	link.conduct.Store(&c)
}

// conductOf returns the conduct of the link for first attempts at a node.
func conductOf(node *Node) conduct {
	if node.Links == nil {
		return conduct{}
	}

	return *node.Links[0].conduct.Load()
}

func isPrompt(c conduct) bool { return c.connected && !c.straggles }

// Stragglers returns a bit for each node whose path from this gateway alone keeps being late.
func Stragglers(set *ViewSet) (mask uint64) {
	anyPrompt := false
	for i := range set.Nodes {
		c := conductOf(&set.Nodes[i])
		anyPrompt = anyPrompt || isPrompt(c)
		if c.straggles {
			mask |= 1 << i
		}
	}
	if !anyPrompt {
		return 0
	}

	return mask
}

// bypassedIn returns the bit of a shard's replica that straggles while the other can take its requests, or 0.
func bypassedIn(set *ViewSet, v shard.View) uint64 {
	switch leader, backup := conductOf(&set.Nodes[v.Leader]), conductOf(&set.Nodes[v.Backup]); {
	case leader.straggles && v.InSync && isPrompt(backup):
		return 1 << v.Leader
	case backup.straggles && isPrompt(leader):
		return 1 << v.Backup
	}

	return 0
}
