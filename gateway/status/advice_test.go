package status

import (
	"strings"
	"testing"

	"tandem/gateway/api"
	"tandem/shard"
)

// The test takes its reasons from shard.NodeChecks, so it fails if the advice no longer recognizes the wording that
// nodes use.
func TestAdviceMatchesReason(t *testing.T) {
	rejected := func(in shard.Misfit) shard.NodeStatus {
		return shard.NodeStatus{Learnt: true, Refused: map[string]string{"node db-2": string(in) + ": details"}}
	}
	corrupt := func(c shard.DamagedCopy) shard.NodeStatus {
		return shard.NodeStatus{Learnt: true, Damaged: []shard.DamagedCopy{c}}
	}

	for want, c := range map[string]struct {
		status shard.NodeStatus
		leader string // leader of the only shard, which has one replica
		nodes  int    // how many of the three nodes have this status
	}{
		"wait: it joins":                  {shard.NodeStatus{Joins: true}, "db-2", 1},
		"only its former data directory":  {shard.NodeStatus{Joins: true}, "db-0", 1},
		"half of the nodes or more":       {shard.NodeStatus{Joins: true}, "db-2", 2},
		"so it cannot help":               {corrupt(shard.DamagedCopy{Leads: true}), "db-0", 1},
		"--shards N,...":                  {corrupt(shard.DamagedCopy{InSync: true}), "db-2", 1},
		"do not accept a loss on db-0":    {shard.NodeStatus{Learnt: true, Stranded: []shard.StrandedBackup{{}}}, "db-2", 1},
		"upgrade the older side":          {rejected(shard.OtherVersion), "db-2", 1},
		"also needs an empty directory":   {rejected(shard.OtherRing), "db-2", 1},
		"another cluster's data":          {rejected(shard.OtherIncarnation), "db-2", 1},
		"--lease or --grace":              {rejected(shard.OtherLease), "db-2", 1},
		"check --name":                    {rejected(shard.OtherName), "db-2", 1},
		"a valid certificate":             {rejected(shard.OtherCertificate), "db-2", 1},
		"more than half of the nodes run": {shard.NodeStatus{}, "db-2", 3},
	} {
		o := api.Overview{Nodes: []api.NodeOverview{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}},
			Shards: []api.ShardOverview{{Leader: c.leader}}}
		for i := range c.nodes {
			for _, check := range shard.NodeChecks(c.status) {
				if check.Reason != "" {
					o.Nodes[i].FailingChecks = append(o.Nodes[i].FailingChecks, api.CheckResult{Name: check.Name, Reason: check.Reason})
				}
			}
		}

		got := checkAction(&o, "db-0", o.Nodes[0].FailingChecks[0], isMajorityLost(o.Nodes), false)
		if !strings.Contains(got, want) {
			t.Errorf("%+v: got advice %q, want it to contain %q", c, got, want)
		}
	}
}
