package admin

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"tandem/internal/proc"
	"tandem/router"
	"tandem/shard"
	"tandem/shard/readiness"
	"tandem/wire/api"
	"tandem/wire/peer"
	"tandem/wire/textapi"
)

func TestStatusMarksAPartialUserCount(t *testing.T) {
	leading := func(s int, users uint64) nodeReport {
		return nodeReport{Shards: []textapi.Replica{{Shard: s, Role: "leader", Users: users}}}
	}
	silent := nodeReport{Err: errors.New("timeout")}

	for name, c := range map[string]struct {
		up     bool
		report nodeReport
		want   string
	}{
		"both leaders report":                 {true, leading(1, 5), "  12 users in 2 shards\n"},
		"a leader is down":                    {false, silent, "  at least 7 users in 2 shards (1 not counted)\n"},
		"a connected leader does not respond": {true, silent, "  at least 7 users in 2 shards (1 not counted)\n"},
	} {
		shards := describeShards(
			&router.ViewSet{Nodes: []router.Node{{Name: "db-0"}, {Name: "db-1"}},
				Views: []shard.View{{Leader: 0, Backup: 1}, {Leader: 1, Backup: 0}}},
			[]api.NodeHealth{{Up: true}, {Up: c.up}},
			[]nodeReport{leading(0, 7), c.report},
		)

		out := printedStatus(api.Overview{Shards: shards})
		if !strings.HasPrefix(out, c.want) {
			t.Errorf("%s: got %q, want prefix %q", name, out, c.want)
		}
	}
}

func TestBuildingIndexes(t *testing.T) {
	reports := []nodeReport{
		{Shards: []textapi.Replica{{Building: map[string]float64{"email": 0.5, "group": 1}}, {}}},
		{Shards: []textapi.Replica{{Building: map[string]float64{"email": 0}}}},
		{},
	}
	if got, want := buildingIndexes(reports, 2), map[string]float64{"email": 0.625, "group": 1}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestOnlySettingsThatDifferAreListed(t *testing.T) {
	slots := []shard.Slot{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}, {Name: "db-3"}}
	reports := make([]nodeReport, len(slots)) // db-3 is down
	reports[0].Status.Settings = map[string]string{"event-retention": "24h", "witness-mb": "1", "indexes": "email"}
	reports[1].Status.Settings = map[string]string{"event-retention": "0", "witness-mb": "1", "indexes": ""}
	reports[2].Status.Settings = map[string]string{"event-retention": "24h", "witness-mb": "1"}

	want := []string{"--event-retention is 0 on db-1; 24h on db-0, db-2", "--indexes is empty on db-1; email on db-0"}
	if got := settingDifferences(slots, reports); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestStatusShowsTheTimeOnOneReplica(t *testing.T) {
	const (
		starting  = `{"started":false}`
		restarted = `{"oneReplica":{"since":"2026-01-02T03:07:00Z","observedSeconds":20,"seconds":8}}`
		longest   = `{"oneReplica":{"since":"2026-01-02T03:04:00Z","observedSeconds":200,"seconds":5}}`
	)

	for name, c := range map[string]struct {
		statuses [3]string
		want     []string
	}{
		"one is starting":  {[3]string{starting, longest, restarted}, []string{"TIME OUT OF SYNC  5.0 s, 2.50 % of", "counted by db-1"}},
		"all are starting": {[3]string{starting, starting, starting}, []string{"TIME OUT OF SYNC  not reported"}},
	} {
		members := []proc.Member{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}}
		reports := make([]nodeReport, 3)
		for i, status := range c.statuses {
			if err := json.Unmarshal([]byte(status), &reports[i].Status); err != nil {
				t.Fatal(err)
			}
		}

		set := &router.ViewSet{Topology: shard.Topology{Roster: peer.FoundingRoster(members)}}
		o := api.Overview{Nodes: describeNodes(set, make([]api.NodeHealth, 3), reports)}
		o.OneReplica = clusterOneReplica(o.Nodes)
		if o.Nodes[0].OneReplica != nil {
			t.Errorf("%s: got %+v for a node without the counter, want nil", name, o.Nodes[0].OneReplica)
		}

		out := unwrappedStatus(o)
		for _, want := range c.want {
			if !strings.Contains(out, want) {
				t.Errorf("%s: got %q, want it to contain %q", name, out, want)
			}
		}
	}
}

func TestNodesWithoutReplicasRaiseOnlyRealAlarms(t *testing.T) {
	check := func(name, reason string) []api.CheckResult { return []api.CheckResult{{Name: name, Reason: reason}} }
	causes := map[string]readiness.Cause{readiness.NoMember: readiness.CauseNoMember,
		readiness.StartRetried: readiness.CauseDiskError, shard.StoreReplaced: readiness.CauseReplaced}
	for name, c := range map[string]struct {
		membership, state string
		checks            []api.CheckResult
		mismatch          shard.Misfit
		want              string
	}{
		"not started":         {"joining", stateDead, nil, "", api.HealthOK},
		"not a member yet":    {"joining", stateSuspect, check("views", readiness.NoMember), "", api.HealthOK},
		"serves nothing":      {"joining", stateSuspect, check("shards", "none"), "", api.HealthOK},
		"has a full disk":     {"joining", stateSuspect, check("disk", "full"), "", api.HealthDegraded},
		"is opening its data": {"joining", stateSuspect, check("data", "waiting"), "", api.HealthOK},
		"cannot start":        {"joining", stateSuspect, check("data", readiness.StartRetried), "", api.HealthDegraded},
		"has other settings":  {"joining", stateSuspect, nil, shard.OtherShards, api.HealthDegraded},
		"stopped early":       {"leaving", stateDead, nil, "", api.HealthOK},
		"removed from Raft":   {"leaving", stateSuspect, check("views", shard.StoreReplaced), "", api.HealthOK},
		"leaves a bad disk":   {"leaving", stateSuspect, check("disk", "hangs"), "", api.HealthOK},
	} {
		n := api.NodeOverview{Name: "db-3", Membership: c.membership, State: c.state, FailingChecks: c.checks}
		for _, failing := range c.checks {
			n.Cause = causes[failing.Reason]
		}
		markStandby(&n, api.NodeHealth{Mismatch: c.mismatch})

		health, findings := diagnose(&api.Overview{Nodes: []api.NodeOverview{{Name: "db-0", State: stateLive}, n}}, CopySurvey{}, nil)
		if health != c.want || n.State == stateStandby != (c.want == api.HealthOK) {
			t.Errorf("%s: got state %s and findings %+v, want health %s", name, n.State, findings, c.want)
		}
	}
}

func TestLearnerIsNeitherABackupNorCounted(t *testing.T) {
	set := &router.ViewSet{Nodes: []router.Node{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-3"}},
		Views: []shard.View{{Leader: 0, Backup: 1, InSync: true}}, Topology: shard.Topology{Learners: []int{2}}}
	reports := []nodeReport{
		{Shards: []textapi.Replica{{Role: "leader", Users: 7}}, Repairs: []textapi.Repair{{Done: 1, Remaining: 9}}},
		{Shards: []textapi.Replica{{Role: "backup", Users: 7}}},
		{Shards: []textapi.Replica{{Role: "learner", Users: 3, Lag: 9, NotServing: true}}},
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

func TestEachWaitingNodeGetsOneHint(t *testing.T) {
	report := nodeReport{Status: textapi.Status{Refused: map[string]string{"node db-5": "shards: another number"}}}
	for _, name := range []string{"db-3", "added", "not a name"} {
		joiner := shard.Greeting{Role: shard.RoleNode, Name: name, Ring: shard.JoiningRing}
		_, report.Status.Refused["node "+name] = shard.Fits(shard.Greeting{Role: shard.RoleNode}, joiner, "")
	}

	slots := []shard.Slot{{Name: "added", Status: shard.SlotJoining}}
	for state, want := range map[string]string{stateLive: "nodes add db-3=", stateDead: "nodes replace db-1 db-3="} {
		nodes := []api.NodeOverview{{Name: "db-0", State: stateDead, Membership: "leaving"}, {Name: "db-1", State: state}}
		if got := waitingNodeHints(slots, []nodeReport{report, report}, nodes); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("db-1 is %s: got %q, want only %q", state, got, want)
		}
	}
}
