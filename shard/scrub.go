package shard

// scrubRetry is the time in ms after which a scrub that could not compare the replicas is retried.
const scrubRetry = 1 * minute / millisecond

// ScrubCandidate is a shard that a node leads, with its backup in sync. Times are in ms since 1970, 0 for never.
type ScrubCandidate struct {
	Shard    int
	Compared int64 // when a scrub last finished comparing the two replicas
	Tried    int64 // when this process last attempted a scrub
	Disputed bool  // the replicas were found to differ
	NewView  bool  // the view has changed since the last attempt, so a replica may have been rebuilt
}

// NextScrub returns the shard to scrub next. every is the interval between two scrubs of a shard, in ms, and 0 disables
// periodic scrubs. A disputed shard whose view has changed since the last attempt always goes first, because only a
// scrub ends a dispute (rule R28).
func NextScrub(candidates []ScrubCandidate, now, every int64) (s int, due bool) {
	var oldest int64 // when s was last compared or tried

	for _, c := range candidates {
		// A time in the future means that the clock was set back, and counts as long ago.
		mayRetry := now-c.Tried >= scrubRetry || now < c.Tried
		outdated := now-c.Compared >= every || now < c.Compared

		lastFailed := c.Compared < c.Tried
		mayEndDispute := c.NewView || (lastFailed && mayRetry)
		if c.Disputed && mayEndDispute {
			return c.Shard, true
		}

		// Of the shards whose periodic scrub is due, the one that has waited longest goes first.
		rested := mayRetry || now-c.Tried >= every
		periodic := every > 0 && outdated && rested
		last := max(c.Compared, c.Tried)
		if periodic && (!due || last < oldest) {
			s = c.Shard
			due = true
			oldest = last
		}
	}

	return s, due
}
