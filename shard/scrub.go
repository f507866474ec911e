package shard

// Discarded is the Mark.Reason of a replica that an operator has discarded. It is stored on disk.
const Discarded = "discarded by an operator"

// scrubRetry is the time in ms after which a scrub that could not compare the replicas is retried.
const scrubRetry = 60 * 1000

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
	oldest := int64(0)

	for _, c := range candidates {
		retry := now-c.Tried >= scrubRetry || now < c.Tried
		if c.Disputed && (c.NewView || c.Compared < c.Tried && retry) {
			return c.Shard, true
		}

		// A time in the future means that the clock was set back.
		last := max(c.Compared, c.Tried)
		old := now-c.Compared >= every || now < c.Compared
		if every > 0 && old && (retry || now-c.Tried >= every) && (!due || last < oldest) {
			s = c.Shard
			due = true
			oldest = last
		}
	}

	return s, due
}
