package backup

import (
	"fmt"
	"time"

	"tandem/cli/backup/manifest"
	"tandem/cli/progress"
	"tandem/client/httpapi"
	"tandem/shard"
	"tandem/wire/api"
)

// recheckSkewAfter is how long a correction of the gateway's clock is used before it is measured again.
const recheckSkewAfter = time.Minute

// gatewayClock is what a run knows of the clock that dates its checkpoints.
type gatewayClock struct {
	shown, asked time.Time     // what it showed, and when on our monotonic clock
	skew         time.Duration // how far it was ahead of the nodes
	warned       bool
}

// checkpointTime returns the time under which a checkpoint is recorded. That time decides what can be restored and what
// is pruned, so the gateway's word is not enough. The nodes' clocks correct it, and ours limits it.
func checkpointTime(r *run, checkpoint api.FeedLine) time.Time {
	c, at := &r.clock, checkpoint.Time

	expected := c.shown.Add(time.Since(c.asked))
	jumped := at.Sub(expected).Abs() > manifest.DateSlack
	outdated := c.skew != 0 && time.Since(c.asked) > recheckSkewAfter
	if c.asked.IsZero() || (checkpoint.CaughtUp && (jumped || outdated)) {
		c.asked = time.Now()
		c.shown, c.skew = at, 0
		if _, status, err := httpapi.Status(r.gateway); err == nil { // a backup must also work without it
			c.shown, c.skew = status.At, time.Duration(status.ClockSkew)*time.Second
		}
	}

	// The status may be from before a jump, or from another gateway. Then it only says how late it can be.
	shown := c.shown.Add(time.Since(c.asked))
	switch lead := at.Sub(shown); {
	case lead.Abs() <= manifest.DateSlack:
		at = at.Add(-c.skew)
	case at.After(shown.Add(-c.skew)):
		at = shown.Add(-c.skew)
	}

	// A range must not grow into the future, where it would claim writes that it lacks. Nor may it begin too early.
	if ahead := time.Until(at); ahead > shard.MaxSkew {
		if !c.warned {
			progress.Note(r.display, fmt.Sprintf("warning: the cluster's clock is %v ahead of this machine's, which "+
				"limits the times that can be restored; synchronize them", ahead.Round(time.Second)))
		}
		c.warned = true
		if r.writer.Manifest.Open || r.isNext {
			at = at.Add(-ahead)
		}
	}

	return at.UTC().Truncate(time.Millisecond)
}
