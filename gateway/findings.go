package main

import (
	"fmt"
	"slices"
	"strings"
)

// finding is something that is wrong, and what an operator can do about it.
type finding struct {
	Severity string `json:"severity"` // degraded or down
	What     string `json:"what"`
	Action   string `json:"action"`
}

// How a cluster is as a whole.
const (
	well     = "well"
	degraded = "degraded" // all is served, and something wants an operator
	down     = "down"     // some users are not served
)

// almostFull is the share of a disk that is to be free.
const almostFull = 0.1

// judgeCluster lists what is wrong, the worst first, and says how the cluster is as a whole.
func judgeCluster(s survey) survey {
	o := &s.o
	o.Wrong, o.Health = []finding{}, well
	unserved, alone := []string{}, map[string][]string{}
	for _, one := range o.Shards {
		if !one.Served && !one.Moving {
			unserved = append(unserved, fmt.Sprint(one.Shard))
		} else if one.Served && !one.InSync {
			alone[one.Leader] = append(alone[one.Leader], fmt.Sprint(one.Shard))
		}
	}
	if len(unserved) > 0 {
		o.Health = down
		o.Wrong = append(o.Wrong, finding{down, "nobody serves the shards " + strings.Join(unserved, " "),
			unservedAction(o)})
	}
	for _, one := range o.Shards {
		if one.Differs != "" {
			o.Wrong = append(o.Wrong, finding{degraded,
				fmt.Sprintf("the replicas of shard %d differ: %s", one.Shard, one.Differs),
				disputeAction(one)})
		}
	}
	builds, follow := []string{}, []finding{} // follow: what comes of a node that is away
	for _, n := range o.Nodes {
		if n.Build != "" && !slices.Contains(builds, n.Build) {
			builds = append(builds, n.Build)
		}
		if n.State != "live" {
			action := "start it again, with an empty directory if its data is lost; its shards have one copy until then"
			switch {
			case n.State == "suspect" && len(n.Lacks) > 0:
				action = "see its failing checks below"
			case n.State == "suspect":
				action = "wait a moment; if it stays so, its log says more"
			case len(unserved) > 0: // some have none
				action = "start it again, with an empty directory if its data is lost"
			}
			o.Wrong = append(o.Wrong, finding{degraded, n.Name + " is " + n.State + ": " + n.Reason, action})
		}
		for _, check := range n.Lacks {
			o.Wrong = append(o.Wrong, finding{degraded, n.Name + ": " + check.Name + ": " + check.Reason,
				actionFor(o, n.Name, check)})
		}
		if n.Disk.Size > 0 && float64(n.Disk.Free) < almostFull*float64(n.Disk.Size) {
			o.Wrong = append(o.Wrong, finding{degraded, fmt.Sprintf("the disk of %s has %d MiB left", n.Name, n.Disk.Free>>20),
				"give it room: writes stop when it is full, and go on when it has room again"})
		}
		if shards := alone[n.Name]; len(shards) > 0 {
			follow = append(follow, finding{degraded,
				fmt.Sprintf("%d shards have one copy, on %s: %s", len(shards), n.Name, strings.Join(shards, " ")),
				"do not stop " + n.Name + " before they have two copies again"})
		}
	}
	if len(builds) > 1 {
		o.Wrong = append(o.Wrong, finding{degraded, "the nodes run " + strings.Join(builds, "; "),
			"finish the upgrade, one node after the other"})
	}
	o.Wrong = append(o.Wrong, follow...)
	if o.Health == well && len(o.Wrong) > 0 {
		o.Health = degraded
	}
	return s
}
