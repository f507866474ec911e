package admin

import (
	"fmt"
	"strings"

	"tandem/wire/textapi"
)

// latestZones returns the report of the node that has the most recent cluster state.
func latestZones(reports []nodeReport) (latest textapi.Placement) {
	for _, r := range reports {
		if p := r.Status.Placement; p != nil && p.Index > latest.Index {
			latest = *p
		}
	}

	return latest
}

// zoneAdvice says whether a cluster survives the loss of each zone, and otherwise what to do.
func zoneAdvice(p textapi.Placement) (lines []string) {
	const spread = "add or replace nodes until each zone has fewer than half of them"

	var names, safe []string
	for _, z := range p.Zones {
		names = append(names, z.Name)
		unsafe := "the placement does not survive the loss of zone " + z.Name

		switch {
		case z.Name == "":
			return []string{"the placement ignores zones until " + strings.Join(z.Nodes, ", ") +
				" can report one: every node must run with --zone, and have joined"}
		case !z.Majority:
			lines = append(lines, unsafe+", because the other nodes are no majority: "+spread)
			if z.Shards > 0 {
				lines = append(lines, fmt.Sprintf("zone %s has both replicas of %d of the shards, which is still safer "+
					"than one disk", z.Name, z.Shards))
			}
		case z.Shards > 0:
			lines = append(lines, fmt.Sprintf("%s, which has both replicas of %d of the shards", unsafe, z.Shards))
		default:
			safe = append(safe, z.Name)
		}
	}

	if len(names) == 1 || len(names) == 2 {
		lines = append(lines, "there are fewer than three zones; two never suffice, as one has half of the nodes")
	}
	if safe != nil {
		lines = append(lines, "the placement survives the loss of zone "+strings.Join(safe, " or ")+
			", provided that all nodes outside it are live")
	}
	if p.Improvable {
		lines = append(lines, "to spread the replicas better over the zones, run `tandem nodes rebalance`")
	}

	return lines
}
