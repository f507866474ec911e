package status

import (
	"fmt"
	"slices"
	"strings"

	"tandem/gateway/api"
)

// almostFull is the share of a disk that is to be free.
const almostFull = 0.1

// judgeCluster lists what is wrong, the worst first, and says how the cluster is as a whole.
func judgeCluster(s survey) survey {
	o := &s.o
	o.Findings, o.Health = []api.Finding{}, api.HealthOK
	unserved, alone := []string{}, map[string][]string{}
	for _, one := range o.Shards {
		if !one.Served && !one.Moving {
			unserved = append(unserved, fmt.Sprint(one.Shard))
		} else if one.Served && !one.InSync {
			alone[one.Leader] = append(alone[one.Leader], fmt.Sprint(one.Shard))
		}
	}
	if len(unserved) > 0 {
		o.Health = api.HealthDown
		o.Findings = append(o.Findings, api.Finding{Severity: api.HealthDown, What: "nobody serves the shards " + strings.Join(unserved, " "),
			Action: unservedAction(o)})
	}
	for _, one := range o.Shards {
		if one.Differs != "" {
			o.Findings = append(o.Findings, api.Finding{Severity: api.HealthDegraded,
				What:   fmt.Sprintf("the replicas of shard %d differ: %s", one.Shard, one.Differs),
				Action: disputeAction(one)})
		}
	}
	builds, follow := []string{}, []api.Finding{} // follow: what comes of a node that is away
	for _, n := range o.Nodes {
		if n.Build != "" && !slices.Contains(builds, n.Build) {
			builds = append(builds, n.Build)
		}
		if n.State != "live" {
			action := "start it again, with an empty directory if its data is lost; its shards have one copy until then"
			switch {
			case n.State == "suspect" && len(n.FailingChecks) > 0:
				action = "see its failing checks below"
			case n.State == "suspect":
				action = "wait a moment; if it stays so, its log says more"
			case len(unserved) > 0: // some have none
				action = "start it again, with an empty directory if its data is lost"
			}
			o.Findings = append(o.Findings, api.Finding{Severity: api.HealthDegraded, What: n.Name + " is " + n.State + ": " + n.Reason, Action: action})
		}
		for _, check := range n.FailingChecks {
			o.Findings = append(o.Findings, api.Finding{Severity: api.HealthDegraded, What: n.Name + ": " + check.Name + ": " + check.Reason,
				Action: actionFor(o, n.Name, check)})
		}
		if n.Disk.Size > 0 && float64(n.Disk.Free) < almostFull*float64(n.Disk.Size) {
			o.Findings = append(o.Findings, api.Finding{Severity: api.HealthDegraded, What: fmt.Sprintf("the disk of %s has %d MiB left", n.Name, n.Disk.Free>>20),
				Action: "give it room: writes stop when it is full, and go on when it has room again"})
		}
		if shards := alone[n.Name]; len(shards) > 0 {
			follow = append(follow, api.Finding{Severity: api.HealthDegraded,
				What:   fmt.Sprintf("%d shards have one copy, on %s: %s", len(shards), n.Name, strings.Join(shards, " ")),
				Action: "do not stop " + n.Name + " before they have two copies again"})
		}
	}
	if len(builds) > 1 {
		o.Findings = append(o.Findings, api.Finding{Severity: api.HealthDegraded, What: "the nodes run " + strings.Join(builds, "; "),
			Action: "finish the upgrade, one node after the other"})
	}
	o.Findings = append(o.Findings, follow...)
	if o.Health == api.HealthOK && len(o.Findings) > 0 {
		o.Health = api.HealthDegraded
	}
	return s
}
