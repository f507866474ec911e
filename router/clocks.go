package router

import (
	"cmp"
	"math"
	"slices"
	"time"

	"tandem/internal/host"
	"tandem/shard"
)

// clockOffset is a lower bound on how far the cluster's clock is ahead of this machine's, in ns (rule R118).
type clockOffset struct {
	by, at      int64 // at is when it was measured
	isConnected bool  // the connection that has measured it is still open
}

// publishOffset publishes what a session knows of the cluster's clock.
func publishOffset(link *Link, s *session, isConnected bool) {
	link.shared.Store(&clockOffset{by: s.clockOffset, at: host.Clock(), isConnected: isConnected})
}

// wasConnected reports whether the link that carries a node's searches has ever had a connection.
func wasConnected(node *Node) bool {
	return len(node.Links) > 0 && node.Links[len(node.Links)-1].shared.Load() != nil
}

// ClusterClock estimates the cluster's clock, or returns 0 if no node has reported it. Of the open connections, the
// highest offset counts, because a node that was paused may be behind. Without any, the latest does.
func ClusterClock(router *Router, now int64) int64 {
	var best *clockOffset
	for _, node := range router.Views.Load().Nodes {
		for _, link := range node.Links {
			if o := link.shared.Load(); o != nil && (best == nil || isBetter(o, best)) {
				best = o
			}
		}
	}
	if best == nil {
		return 0
	}

	return now + best.by
}

func isBetter(a, b *clockOffset) bool {
	switch {
	case a.isConnected != b.isConnected:
		return a.isConnected
	case a.isConnected:
		return a.by > b.by
	}

	return a.at > b.at
}

// periodAt returns when a write's attempt may start on the cluster's clock. The first attempt of a write without a
// stamp fixes Wave.Expiry. The result is zero if the link has no connection that tells that clock.
func periodAt(link *Link, w *Wave, a attempt, open []attempt) shard.Period {
	offset := link.shared.Load()
	if offset == nil || !offset.isConnected {
		return shard.Period{}
	}
	if w.Expiry == 0 {
		w.Expiry = a.sent + offset.by + shard.WriteLife
	}

	// These are the attempts that acceptReply takes for expired, if this one is rejected.
	var abandoned int64
	for _, earlier := range open {
		if earlier.startBy <= a.sent {
			abandoned = max(abandoned, earlier.period.Deadline)
		}
	}

	return shard.PeriodOf(w.Expiry, a.startBy+offset.by, abandoned)
}

// AppendClocks appends a sample of this process's own clock, and one of each node that has ever been connected.
func AppendClocks(samples []shard.ClockSample, router *Router, now int64) []shard.ClockSample {
	samples = append(samples, shard.ClockSample{Process: router.process, At: now})
	for _, node := range router.Views.Load().Nodes {
		var latest *shard.ClockSample
		for _, link := range node.Links {
			if s := link.clock.Load(); s != nil && (latest == nil || s.At > latest.At) {
				latest = s
			}
		}
		if latest != nil {
			samples = append(samples, *latest)
		}
	}

	return samples
}

// IsCutOff reports whether no node has answered a ping for so long that the samples from AppendClocks make a poor
// stamp.
func IsCutOff(samples []shard.ClockSample, router *Router, now int64) bool {
	pingInterval := int64(router.Config.Silence) / silenceTicks * pingTicks
	maxAge := shard.StampLife/2 + pingInterval
	ofNodes := samples[1:] // the first is of this process

	return !slices.ContainsFunc(ofNodes, func(s shard.ClockSample) bool { return now-s.At < maxAge })
}

// HasLease reports whether a node has answered a ping that was sent less than shard.PrivateLease before a time, or
// later. A ViewSet that is loaded afterwards has the private attributes that the node knew then (rule R86).
func HasLease(router *Router, at int64) bool {
	for _, node := range router.Views.Load().Nodes {
		for _, link := range node.Links {
			if sent := link.confirmed.Load(); sent != 0 && at-sent < shard.PrivateLease {
				return true
			}
		}
	}

	return false
}

// sampleRoundTrip publishes what a handshake or a ping has shown between the times asked and now: the session's
// uptimeOffset, and the link's transit time.
func sampleRoundTrip(link *Link, s *session, asked, now int64) {
	// The node has read its clock at some moment of the round trip, so the offset is known only to within that.
	link.clock.Store(&shard.ClockSample{Process: s.process, At: now, Least: s.uptimeOffset,
		Most: s.uptimeOffset + now - asked})

	s.quickest = min(cmp.Or(s.quickest, math.MaxInt64), time.Duration(now-asked))
	s.roundTrips = append(s.roundTrips, time.Duration(now-asked))
	s.roundTrips = s.roundTrips[max(len(s.roundTrips)-keptRoundTrips, 0):]
	link.transit.Store(int64(transitTime(s.roundTrips)))
}
