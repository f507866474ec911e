package admin

import (
	"fmt"
	"time"

	"tandem/shard"
	"tandem/wire/api"
)

// clockOffset returns how far a node's wall clock is ahead of ours, in ns, given its reading during a query that has
// just ended. It returns nil if there is no reading, or if the query was too slow to tell.
func clockOffset(reading, asked time.Time) *int64 {
	took := time.Since(asked)
	if reading.IsZero() || took > shard.MaxSkew/2 {
		return nil
	}

	return new(int64(reading.Sub(asked) - took/2))
}

// addClockSkews notes in an overview whose wall clocks are wrong.
func addClockSkews(o *api.Overview, reports []nodeReport) {
	offsets := map[string]int64{}
	for _, r := range reports {
		if r.ClockOffset != nil {
			offsets[r.Status.Node] = *r.ClockOffset
		}
	}

	nodes, gateway := shard.WrongClocks(offsets)
	o.ClockSkew = wholeSeconds(gateway)
	for i := range o.Nodes {
		o.Nodes[i].ClockSkew = wholeSeconds(nodes[o.Nodes[i].Name])
	}
}

func wholeSeconds(ns int64) int64 { return int64(time.Duration(ns).Round(time.Second) / time.Second) }

// clockFindings reports a process whose wall clock is skew seconds ahead, or behind if skew is negative.
func clockFindings(process string, skew int64) []api.Finding {
	if skew == 0 {
		return nil
	}

	direction := "ahead of"
	if skew < 0 {
		skew = -skew
		direction = "behind"
	}
	what := fmt.Sprintf("the clock of %s is %v %s the cluster's", process, time.Duration(skew)*time.Second, direction)

	return []api.Finding{degraded(what, "synchronize the machines' clocks, as with NTP: until then, writes or "+
		"backups get wrong times, which restore --at needs")}
}
