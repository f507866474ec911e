package router

import "tandem/shard"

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

// sampleClock publishes a session's clockOffset, which the node reported between the times asked and now.
func sampleClock(link *Link, s *session, asked, now int64) {
	link.clock.Store(&shard.ClockSample{Process: s.process, At: now, Least: s.clockOffset,
		Most: s.clockOffset + now - asked})
}
