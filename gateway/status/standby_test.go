package status

import (
	"strings"
	"testing"

	"tandem/gateway/api"
	"tandem/gateway/router"
	"tandem/shard"
)

func TestNodesWithoutReplicasRaiseOnlyRealAlarms(t *testing.T) {
	check := func(name, reason string) []api.CheckResult { return []api.CheckResult{{Name: name, Reason: reason}} }
	for name, c := range map[string]struct {
		membership, state string
		checks            []api.CheckResult
		mismatch          shard.Misfit
		want              string
	}{
		"not started":         {"joining", stateDead, nil, "", api.HealthOK},
		"not a member yet":    {"joining", stateSuspect, check("views", shard.NoMember), "", api.HealthOK},
		"serves nothing":      {"joining", stateSuspect, check("shards", "none"), "", api.HealthOK},
		"has a full disk":     {"joining", stateSuspect, check("disk", "full"), "", api.HealthDegraded},
		"is opening its data": {"joining", stateSuspect, check("data", "waiting"), "", api.HealthOK},
		"cannot start":        {"joining", stateSuspect, check("data", shard.StartRetried), "", api.HealthDegraded},
		"has other settings":  {"joining", stateSuspect, nil, shard.OtherShards, api.HealthDegraded},
		"stopped early":       {"leaving", stateDead, nil, "", api.HealthOK},
		"removed from Raft":   {"leaving", stateSuspect, check("views", shard.StoreReplaced), "", api.HealthOK},
		"leaves a bad disk":   {"leaving", stateSuspect, check("disk", "hangs"), "", api.HealthOK},
	} {
		n := api.NodeOverview{Name: "db-3", Membership: c.membership, State: c.state, FailingChecks: c.checks}
		markStandby(&n, api.NodeHealth{Mismatch: c.mismatch})

		health, findings := diagnose(&api.Overview{Nodes: []api.NodeOverview{{Name: "db-0", State: stateLive}, n}})
		if health != c.want || n.State == stateStandby != (c.want == api.HealthOK) {
			t.Errorf("%s: got state %s and findings %+v, want health %s", name, n.State, findings, c.want)
		}
	}
}

func TestLearnerIsNeitherABackupNorCounted(t *testing.T) {
	set := &router.ViewSet{Nodes: []router.Node{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-3"}},
		Views: []shard.View{{Leader: 0, Backup: 1, InSync: true}}, Topology: shard.Topology{Learners: []int{2}}}
	reports := []nodeReport{
		{Shards: []replicaStatus{{Role: "leader", Users: 7}}, Repairs: []repairStatus{{Done: 1, ToGo: 9}}},
		{Shards: []replicaStatus{{Role: "backup", Users: 7}}},
		{Shards: []replicaStatus{{Role: "learner", Users: 3, Lag: 9, Stalled: true}}},
	}

	shards := describeShards(set, []api.NodeHealth{{Up: true}, {Up: true}, {Up: true}}, reports)
	want := api.ShardOverview{Leader: "db-0", Backup: "db-1", Learner: "db-3", InSync: true, Served: true, Users: 7}
	if shards[0] != want {
		t.Errorf("got %+v, want %+v", shards[0], want)
	}

	learner := api.NodeOverview{Name: "db-3"}
	if addRepairProgress(&learner, shards, reports); learner.Repair.Shards != 0 {
		t.Errorf("got %+v for the learner's node, want no repair", learner.Repair)
	}
}

func TestAdviceForANodeThatIsNotListed(t *testing.T) {
	mine := shard.Greeting{Role: shard.RoleNode, Name: "db-0"}
	mismatch, text := shard.Fits(mine, shard.Greeting{Role: shard.RoleNode, Name: "db-3", Ring: shard.JoiningRing}, "")
	check := api.CheckResult{Name: "peers", Reason: "node db-3: " + string(mismatch) + ": " + text}
	if got := checkAction(&api.Overview{}, "db-0", check, false, false); got != notListedAdvice {
		t.Errorf("got the advice %q for %q", got, check.Reason)
	}

	check.Reason += "; node db-1: name: expected the node db-1 at that address"
	if got := checkAction(&api.Overview{}, "db-0", check, false, false); !strings.Contains(got, "check --name") {
		t.Errorf("got the advice %q for %q", got, check.Reason)
	}
}
