package admin

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/cli"
	"tandem/gateway/metrics"
	"tandem/router"
	"tandem/shard"
	"tandem/shard/readiness"
	"tandem/shard/space"
	"tandem/wire/api"
	"tandem/wire/textapi"
)

func printedStatus(o api.Overview) string {
	var text strings.Builder
	cli.PrintStatus(&text, o)

	return text.String()
}

// unwrappedStatus joins each indented line to the one before, so that a phrase is found wherever it was broken.
func unwrappedStatus(o api.Overview) string {
	return regexp.MustCompile(`\n +`).ReplaceAllString(printedStatus(o), " ")
}

func TestOneDeadNodeIsOneProblem(t *testing.T) {
	dead := api.NodeOverview{Name: "db-1", State: stateDead, Reason: strings.Repeat("refused ", 20),
		Healing: &api.Healing{State: "pending", Detail: "healing begins"}}
	o := api.Overview{
		Nodes: []api.NodeOverview{{Name: "db-0", State: stateLive}, dead, {Name: "db-2", State: stateLive}},
		Ring:  []string{"db-0", "db-1", "db-2"},
		Shards: []api.ShardOverview{{Shard: 0, Leader: "db-0", Backup: "db-1", Witness: "db-2", Served: true},
			{Shard: 1, Leader: "db-2", Backup: "db-1", Served: true}},
	}
	o.Health, o.Findings = diagnose(&o, CopySurvey{}, nil)
	text := printedStatus(o)

	if !strings.HasPrefix(text, "DEGRADED  1 problem; 0 users in 2 shards\n\nPROBLEMS\n- db-1 is dead") {
		t.Errorf("the status does not begin with the one problem:\n%s", text)
	}
	if got := strings.Count(text, "to do: "); got != 4 {
		t.Errorf("got %d actions, want those of the node, its healing and both shards:\n%s", got, text)
	}
	if !strings.Contains(text, "`tandem nodes replace db-1 NAME=HOST:PORT`") {
		t.Errorf("the command is broken:\n%s", text)
	}
	if line := regexp.MustCompile(`.{81,}`).FindString(text); line != "" {
		t.Errorf("a line does not fit a terminal: %s", line)
	}

	o.Nodes[0].Disk = api.DiskStatus{Free: 1 << 20, Size: 1 << 30}
	o.Health, o.Findings = diagnose(&o, CopySurvey{}, nil)
	if text := printedStatus(o); !strings.HasPrefix(text, "DEGRADED  2 problems") {
		t.Errorf("another node's full disk is not a problem of its own:\n%s", text)
	}
}

func TestFindingsHaveTheirCauses(t *testing.T) {
	type nodes = []api.NodeOverview
	type shards = []api.ShardOverview

	dead1 := api.NodeOverview{Name: "db-1", State: stateDead}
	dead2 := api.NodeOverview{Name: "db-2", State: stateDead}
	slow := api.NodeOverview{Name: "db-1", State: stateLive, Healing: &api.Healing{State: textapi.HealingPending}}
	skewed := api.NodeOverview{Name: "db-1", State: stateLive, ClockSkew: 90}
	survivor := api.NodeOverview{Name: "db-0", State: stateSuspect, FailingChecks: []api.CheckResult{{Name: "shards"}}}
	without1 := api.ShardOverview{Leader: "db-0", Backup: "db-1", Served: true}
	without2 := api.ShardOverview{Leader: "db-0", Backup: "db-2", Served: true}
	witnessed := api.ShardOverview{Leader: "db-0", Backup: "db-1", Witness: "db-2", Served: true}
	unserved := api.ShardOverview{Leader: "db-0", Backup: "db-1", Witness: "db-2"}
	beforeTakeover := api.ShardOverview{Leader: "db-1", Backup: "db-0", InSync: true, Moving: true, Slow: true}
	inTakeover := api.ShardOverview{Leader: "db-2", Backup: "db-1", Moving: true, Slow: true}

	for name, c := range map[string]struct {
		nodes  nodes
		shards shards
		causes string
		count  string
	}{
		"two dead neighbours of one leader": {nodes{dead1, dead2}, shards{without1, without2},
			"node db-1, node db-2, node db-1, node db-2", "2 problems;"},
		"two dead nodes of three": {nodes{survivor, dead1, dead2}, shards{unserved},
			strings.Repeat("unserved shards, ", 4) + "node db-1, node db-2", "3 problems;"},
		"a node that is catching up": {nodes{survivor}, nil, "node db-0, node db-0", "1 problem;"},
		"a slow node": {nodes{slow}, shards{witnessed, without1},
			"node db-1, node db-1, node db-1", "1 problem;"},
		"a slow takeover": {nodes{dead1}, shards{beforeTakeover, inTakeover},
			"node db-1, node db-1", "1 problem;"},
		"a wrong clock": {nodes{skewed}, shards{witnessed}, ", node db-1", "2 problems;"},
	} {
		o := api.Overview{Nodes: c.nodes, Shards: c.shards}
		o.Health, o.Findings = diagnose(&o, CopySurvey{}, nil)

		var causes []string
		for _, f := range o.Findings {
			causes = append(causes, f.Cause)
		}
		if got := strings.Join(causes, ", "); got != c.causes {
			t.Errorf("%s: got the causes %q, want %q", name, got, c.causes)
		}
		if text := printedStatus(o); !strings.Contains(text, "  "+c.count) {
			t.Errorf("%s: want %q in\n%s", name, c.count, text)
		}
	}
}

func TestFindingsWithoutCausesAreNotGrouped(t *testing.T) {
	o := api.Overview{Findings: []api.Finding{degraded("a", "b"), degraded("c", "d")}}
	const want = "2 problems; 0 users in 0 shards\n\nPROBLEMS\n- a\n  to do: b\n- c\n  to do: d\n"
	if text := printedStatus(o); !strings.Contains(text, want) {
		t.Errorf("want %q in\n%s", want, text)
	}
}

func TestOnlyADeadNodeIsToBeStarted(t *testing.T) {
	for state, want := range map[string]string{stateDead: "start db-1 before then", stateLive: "check the disk"} {
		n := api.NodeOverview{Name: "db-1", State: state, Healing: &api.Healing{State: textapi.HealingPending}}
		if got := healingFindings(n)[0].Action; !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", state, got, want)
		}
	}
}

// Each problem yields a finding with advice, and determines the health of the cluster.
func TestDiagnose(t *testing.T) {
	live := func(name string) api.NodeOverview { return api.NodeOverview{Name: name, State: "live", Build: "v1"} }
	corrupt := live("db-1")
	corrupt.FailingChecks = []api.CheckResult{{Name: "copies", Reason: "the only whole copy is damaged; " + readiness.AskOperator}}
	wiped, replaced := live("db-1"), live("db-1")
	wiped.FailingChecks = []api.CheckResult{{Name: "views", Reason: readiness.NoMember + "; " + readiness.AskOperator}}
	replaced.FailingChecks = []api.CheckResult{{Name: "peers", Reason: "node db-2: store: " + shard.StoreReplaced + " of store 1"}}
	wiped.Cause, replaced.Mismatches = readiness.CauseNoMember, []shard.Misfit{shard.OtherStore}
	dead, newer, full := api.NodeOverview{Name: "db-1", State: "dead", Reason: "refused"}, live("db-1"), live("db-1")
	newer.Build, full.Disk = "v2", api.DiskStatus{Free: 1 << 20, Size: 1 << 30}
	cramped := live("db-1")
	cramped.Repair.NoRoom = space.NoRoomToStage + ": 7 MiB more must be free"
	served := api.ShardOverview{Shard: 3, Leader: "db-0", Backup: "db-1", InSync: true, Served: true}
	alone, unserved := served, served
	alone.InSync, unserved.Served = false, false
	for _, c := range []struct {
		node   api.NodeOverview
		shard  api.ShardOverview
		health string
		words  []string
	}{
		{live("db-1"), served, api.HealthOK, nil},
		{dead, alone, api.HealthDegraded, []string{"db-1 is dead: refused", "start it again", "one replica, on db-0: 3",
			"db-1  dead   0      0      -  "}},
		{dead, unserved, api.HealthDown, []string{"no node serves shards 3", "start the nodes that are dead"}},
		{wiped, unserved, api.HealthDown, []string{"no node serves shards 3", "advice below", "it joins once"}},
		{replaced, served, api.HealthDegraded, []string{"move its data directory away"}},
		{corrupt, served, api.HealthDegraded, []string{"only whole copy", "start any dead node"}},
		{newer, served, api.HealthDegraded, []string{"v1; v2", "upgrade"}},
		{full, served, api.HealthDegraded, []string{"1 MiB left"}},
		{cramped, alone, api.HealthDegraded, []string{"repair of db-1 is waiting", "7 MiB more", "free up space on db-1",
			"tandem nodes replace db-1 "}},
	} {
		o := api.Overview{Nodes: []api.NodeOverview{live("db-0"), c.node, live("db-2")},
			Shards: []api.ShardOverview{c.shard}, Ring: []string{"db-0", "db-1", "db-2"}}
		o.Health, o.Findings = diagnose(&o, CopySurvey{}, nil)

		text := unwrappedStatus(o)
		if o.Health != c.health || len(o.Findings) == 0 != (c.words == nil) {
			t.Errorf("%+v: got health %s with findings %+v, want %s", c.node, o.Health, o.Findings, c.health)
		}
		for _, w := range c.words {
			if !strings.Contains(text, w) {
				t.Errorf("got status\n%s\nwant it to contain %q", text, w)
			}
		}
	}
}

// An unserved shard is reported as a problem only after a second, because it may just be changing leaders.
func TestLeaderChangeIsNotAFinding(t *testing.T) {
	began := time.Now()
	var unservedSince map[int]time.Time
	for _, c := range []struct {
		after  time.Duration
		served bool
		health string
	}{{0, false, api.HealthOK}, {900 * time.Millisecond, false, api.HealthOK}, {time.Second, false, api.HealthDown}, {2 * time.Second, true, api.HealthOK},
		{3 * time.Second, false, api.HealthOK}} {
		o := api.Overview{At: began.Add(c.after), Shards: []api.ShardOverview{{Shard: 3, InSync: true, Served: c.served}}}
		unservedSince = markMoving(&o, unservedSince)
		o.Health, _ = diagnose(&o, CopySurvey{}, nil)
		if o.Health != c.health {
			t.Errorf("after %v: got health %s, want %s", c.after, o.Health, c.health)
		}
	}
}

// db-0 leads the shard and is dead. Its backup replica says for how long a takeover can be expected.
func TestASlowTakeoverIsNotDown(t *testing.T) {
	set := &router.ViewSet{Views: []shard.View{{Leader: 0, Backup: 1, InSync: true}},
		Nodes: []router.Node{{Name: "db-0"}, {Name: "db-1"}}}
	links := []api.NodeHealth{{}, {Up: true}}

	began := time.Now()
	var unservedSince map[int]time.Time
	for _, c := range []struct {
		after                 time.Duration
		recovering, undecided bool
		health                string
	}{
		{0, true, true, api.HealthOK},
		{moveGrace, true, true, api.HealthOK},
		{slowMove, true, false, api.HealthDegraded},
		{8 * time.Second, true, false, api.HealthDegraded},
		{9 * time.Second, false, false, api.HealthDown},
	} {
		backup := textapi.Replica{Role: "backup", NotServing: true, Recovering: c.recovering}
		reports := []nodeReport{{Err: errNotSent}, {Shards: []textapi.Replica{backup}}}
		o := api.Overview{At: began.Add(c.after), Shards: describeShards(set, links, reports)}
		unservedSince = markMoving(&o, unservedSince)

		if health, findings := diagnose(&o, CopySurvey{}, nil); health != c.health {
			t.Errorf("after %v: got health %s with %v, want %s", c.after, health, findings, c.health)
		}
		if got := isUndecided(o.Shards[0]); got != c.undecided {
			t.Errorf("after %v: got %v for whether the first overview waits", c.after, got)
		}
	}
}

func TestQuantileIgnoresEarlierValues(t *testing.T) {
	m := metrics.New()
	observed := m.Durations.WithLabelValues("get")
	for range 1000 {
		observed.Observe(5)
	}
	before := nativeBuckets(collect(m.Durations)[0].Histogram)
	for i := range 100 {
		observed.Observe(float64(i+1) / 1000)
	}
	h := collect(m.Durations)[0].Histogram
	for q, want := range map[float64]float64{0.5: 0.05, 0.95: 0.095, 0.99: 0.099} {
		if got := quantile(before, nativeBuckets(h), h.GetSchema(), q); got < want || got > want*metrics.NativeFactor {
			t.Errorf("quantile %v: got %v, want %v or slightly more", q, got, want)
		}
	}
	if got := quantile(before, before, h.GetSchema(), 0.5); got != 0 {
		t.Errorf("without new values: got %v, want 0", got)
	}
}

func TestEventsThatMayFillTheDiskAreReported(t *testing.T) {
	for events, want := range map[string]bool{
		`{}`:                                      false,
		`{"bytes":400,"room":450}`:                false,
		`{"bytes":450,"room":400}`:                true,
		`{"bytes":900,"room":-50}`:                true,
		`{"bytes":10,"room":-50}`:                 false, // something else has filled the disk
		`{"bytes":450,"room":400,"maxBytes":800}`: false,
		`{"bytes":450,"room":400,"maxBytes":900}`: true,
	} {
		var status textapi.Status
		if err := json.Unmarshal([]byte(`{"events":`+events+`}`), &status); err != nil {
			t.Fatal(err)
		}

		node := api.NodeOverview{Name: "db-0", State: stateLive, Disk: api.DiskStatus{Free: 500, Size: 1000},
			Events: eventSpace(status.Events)}
		_, findings := diagnose(&api.Overview{Nodes: []api.NodeOverview{node}}, CopySurvey{}, nil)
		if got := len(findings) == 1 && strings.Contains(findings[0].What, "retained events"); got != want {
			t.Errorf("%s: got findings %v, want a warning: %v", events, findings, want)
		}
	}
}

// The advice depends on the codes of a node, and not on its words.
func TestAdviceMatchesReason(t *testing.T) {
	rejected := func(in shard.Misfit) readiness.NodeStatus {
		return readiness.NodeStatus{Learnt: true, Refused: map[string]string{"node db-2": string(in) + ": details"}}
	}

	for want, c := range map[string]struct {
		status readiness.NodeStatus
		nodes  int // how many of the three nodes have this status
	}{
		"wait: it joins":                  {readiness.NodeStatus{Joins: true}, 1},
		"keep the data directory":         {readiness.NodeStatus{Waiting: readiness.StartRetried, WaitsFor: readiness.CauseDiskError}, 1},
		"move its data directory away":    {readiness.NodeStatus{Replaced: shard.StoreReplaced}, 1},
		"half of the nodes or more":       {readiness.NodeStatus{Joins: true}, 2},
		"start any dead node":             {readiness.NodeStatus{Learnt: true, Damaged: []readiness.DamagedCopy{{Leads: true}}}, 1},
		"upgrade the older side":          {rejected(shard.OtherVersion), 1},
		"also needs an empty directory":   {rejected(shard.OtherRing), 1},
		"another cluster's data":          {rejected(shard.OtherIncarnation), 1},
		"stop a node that was drained":    {rejected(shard.OtherName), 1},
		"check --name":                    {rejected(shard.OtherName), 1},
		"a valid certificate":             {rejected(shard.OtherCertificate), 1},
		"more than half of the nodes run": {readiness.NodeStatus{}, 3},
	} {
		worded := textapi.Status{Refused: c.status.Refused, Cause: readiness.CauseOf(c.status)}
		coded := worded
		for _, check := range readiness.NodeChecks(c.status) {
			if check.Reason != "" {
				worded.Checks = append(worded.Checks, textapi.CheckResult{Name: check.Name, Reason: check.Reason})
				coded.Checks = append(coded.Checks, textapi.CheckResult{Name: check.Name, Reason: "reworded"})
			}
		}

		for _, status := range []textapi.Status{worded, coded} {
			set, reports := &router.ViewSet{}, make([]nodeReport, 3)
			set.Topology.Slots = slices.Repeat([]shard.Slot{{Status: shard.SlotActive}}, 3)
			for i := range c.nodes {
				reports[i].Status = status
			}

			nodes := describeNodes(set, make([]api.NodeHealth, 3), reports)
			check := nodes[0].FailingChecks[0]
			got := checkAction(nodes[0], check.Name, isMajorityLost(nodes), false)
			if !strings.Contains(got, want) || strings.Contains(check.Reason+got, "accept-loss") {
				t.Errorf("%q: got advice %q, want %q and no loss", check.Reason, got, want)
			}
		}
	}
}

// The rejections that a former store causes get no advice of their own, but all others do.
func TestAFormerStoreIsReportedOnce(t *testing.T) {
	set := &router.ViewSet{}
	for _, name := range []string{"db-0", "db-1", "db-2"} {
		set.Topology.Slots = append(set.Topology.Slots, shard.Slot{Name: name, Status: shard.SlotActive})
	}

	for _, c := range []struct {
		peer, rejection string // as db-0 reports them
		leftOut         []string
		want            []string
	}{
		{"node db-2", "store: …", nil, []string{"checks below", "--removed`, and then stop it"}},
		{"to node db-2", "name: …", []string{"db-2"}, []string{"checks below", "left db-2 out, so stop it"}},
		{"to node db-1", "name: …", nil, []string{"check --name", "checks below", "directory away"}},
		{"node db-2", "shards: …", nil, []string{"--shards", "checks below", "directory away"}},
	} {
		reports := []nodeReport{
			{Status: textapi.Status{Ready: true, Refused: map[string]string{c.peer: c.rejection},
				Checks: []textapi.CheckResult{{Name: "peers"}}}},
			{Status: textapi.Status{Ready: true}},
			{Status: textapi.Status{Node: "db-2", Cause: readiness.CauseReplaced, LeftOut: c.leftOut,
				Refused: map[string]string{"to node db-0": "store: …"},
				Checks:  []textapi.CheckResult{{Name: "views"}, {Name: "shards"}, {Name: "peers"}}}},
		}
		nodes := describeNodes(set, slices.Repeat([]api.NodeHealth{{Up: true}}, 3), reports)
		_, got := diagnose(&api.Overview{Nodes: nodes}, CopySurvey{}, nil)

		if !slices.EqualFunc(got, c.want, func(f api.Finding, w string) bool { return strings.Contains(f.Action, w) }) {
			t.Errorf("%s, %s: got %+v, want the advice %q", c.peer, c.rejection, got, c.want)
		}
	}
}

func TestNoFormerStoreIsEmptiedWhileAShardIsDown(t *testing.T) {
	for _, n := range []api.NodeOverview{{}, {LeftOut: true}, {LeftOut: true, Forked: true}} {
		n.State, n.Cause = stateSuspect, readiness.CauseReplaced
		n.FailingChecks = []api.CheckResult{{Name: "views"}}
		o := api.Overview{Nodes: []api.NodeOverview{n, n, {State: stateLive}}, Shards: []api.ShardOverview{{}}}

		_, got := diagnose(&o, CopySurvey{}, nil)
		empties := slices.ContainsFunc(got, func(f api.Finding) bool { return strings.Contains(f.Action, "empty") })
		if empties || !strings.Contains(got[0].Action, "tandem-node recover") {
			t.Errorf("got %+v, want a recovery from all directories, and none emptied", got)
		}
	}
}

func TestAConnectedLeaderNeedNotServe(t *testing.T) {
	set := &router.ViewSet{Nodes: make([]router.Node, 2), Views: []shard.View{{Backup: 1, InSync: true}}}
	for name, leader := range map[string]nodeReport{
		"no replica": {},
		"a new store": {Status: textapi.Status{Cause: readiness.CauseNoMember},
			Shards: []textapi.Replica{{Role: "leader"}}},
		"a former role": {Shards: []textapi.Replica{{Role: "backup", NotServing: true}}},
	} {
		if describeShards(set, []api.NodeHealth{{Up: true}}, []nodeReport{leader, {}})[0].Served {
			t.Errorf("%s: the shard counts as served", name)
		}
	}
}

func TestOnlyAnotherSourceIsAnUpgrade(t *testing.T) {
	for build, want := range map[string]string{
		"v0.1.0 1234abcd go1.26.0 RocksDB 9.10.0-1+b1":    api.HealthOK,
		"v0.1.0 1234abc go1.27.3 RocksDB 7.8.3-2":         api.HealthOK,
		"v0.1.0 1234abcd5678 go1.26.0":                    api.HealthOK,
		"v0.1.0 5678abcd go1.26.0 RocksDB 9.10.0-1":       api.HealthDegraded,
		"v0.1.0 1234abcd-dirty go1.26.0 RocksDB 9.10.0-1": api.HealthDegraded,
		"v0.2.0 go1.26.0 RocksDB 9.10.0-1":                api.HealthDegraded,
	} {
		o := api.Overview{Nodes: []api.NodeOverview{{State: stateLive, Build: build},
			{State: stateLive, Build: "v0.1.0 1234abcd go1.26.0 RocksDB 9.10.0-1"}}}
		if got, findings := diagnose(&o, CopySurvey{}, nil); got != want {
			t.Errorf("%s: got %s, want %s: %v", build, got, want, findings)
		}
	}
}
