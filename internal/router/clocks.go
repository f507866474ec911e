package router

import (
	"slices"
	"time"

	"tandem/shard"
)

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
			if sent := link.confirmed.Load(); sent != nil && at-*sent < shard.PrivateLease {
				return true
			}
		}
	}

	return false
}

// sampleRoundTrip publishes what a handshake or a ping has shown between the times asked and now: the session's
// clockOffset, and the link's transit time.
func sampleRoundTrip(link *Link, s *session, asked, now int64) {
	// The node has read its clock at some moment of the round trip, so the offset is known only to within that.
	link.clock.Store(&shard.ClockSample{Process: s.process, At: now, Least: s.clockOffset,
		Most: s.clockOffset + now - asked})

	s.roundTrips = append(s.roundTrips, time.Duration(now-asked))
	s.roundTrips = s.roundTrips[max(len(s.roundTrips)-keptRoundTrips, 0):]
	link.transit.Store(new(transitTime(s.roundTrips)))
}
