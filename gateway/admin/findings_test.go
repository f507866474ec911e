package admin

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"tandem/cli"
	"tandem/gateway/api"
	"tandem/gateway/metrics"
	"tandem/shard"
)

// Each problem yields a finding with advice, and determines the health of the cluster.
func TestDiagnose(t *testing.T) {
	live := func(name string) api.NodeOverview { return api.NodeOverview{Name: name, State: "live", Build: "v1"} }
	corrupt := live("db-1")
	corrupt.FailingChecks = []api.CheckResult{{Name: "copies", Reason: "the only whole copy is damaged; " + shard.AskOperator}}
	wiped, replaced := live("db-1"), live("db-1")
	wiped.FailingChecks = []api.CheckResult{{Name: "views", Reason: shard.NoMember + "; " + shard.AskOperator}}
	replaced.FailingChecks = []api.CheckResult{{Name: "peers", Reason: "node db-2: store: " + shard.StoreReplaced + " of store 1"}}
	dead, newer, full := api.NodeOverview{Name: "db-1", State: "dead", Reason: "refused"}, live("db-1"), live("db-1")
	newer.Build, full.Disk = "v2", api.DiskStatus{Free: 1 << 20, Size: 1 << 30}
	cramped := live("db-1")
	cramped.Repair.NoRoom = shard.NoRoomToStage + ": 7 MiB more must be free"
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
		{wiped, unserved, api.HealthDown, []string{"no node serves shards 3", "advice for the nodes below", "wait: it joins"}},
		{replaced, served, api.HealthDegraded, []string{"move its data directory away"}},
		{corrupt, served, api.HealthDegraded, []string{"only whole copy", "accept-loss"}},
		{newer, served, api.HealthDegraded, []string{"v1; v2", "upgrade"}},
		{full, served, api.HealthDegraded, []string{"1 MiB left"}},
		{cramped, alone, api.HealthDegraded, []string{"repair of db-1 is waiting", "7 MiB more", "free up space on db-1"}},
	} {
		o := api.Overview{Nodes: []api.NodeOverview{live("db-0"), c.node, live("db-2")},
			Shards: []api.ShardOverview{c.shard}}
		o.Health, o.Findings = diagnose(&o)

		text := strings.Builder{}
		cli.PrintStatus(&text, o)
		if o.Health != c.health || len(o.Findings) == 0 != (c.words == nil) {
			t.Errorf("%+v: got health %s with findings %+v, want %s", c.node, o.Health, o.Findings, c.health)
		}
		for _, w := range c.words {
			if !strings.Contains(text.String(), w) {
				t.Errorf("got status\n%s\nwant it to contain %q", text.String(), w)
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
		o.Health, _ = diagnose(&o)
		if o.Health != c.health {
			t.Errorf("after %v: got health %s, want %s", c.after, o.Health, c.health)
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
		`{"bytes":500}`:                           false, // an earlier release does not report its room
		`{"bytes":400,"room":450}`:                false,
		`{"bytes":450,"room":400}`:                true,
		`{"bytes":900,"room":-50}`:                true,
		`{"bytes":10,"room":-50}`:                 false, // something else has filled the disk
		`{"bytes":450,"room":400,"maxBytes":800}`: false,
		`{"bytes":450,"room":400,"maxBytes":900}`: true,
	} {
		var status nodeStatus
		if err := json.Unmarshal([]byte(`{"events":`+events+`}`), &status); err != nil {
			t.Fatal(err)
		}

		node := api.NodeOverview{Name: "db-0", State: stateLive, Disk: api.DiskStatus{Free: 500, Size: 1000},
			Events: status.Events.EventSpace}
		_, findings := diagnose(&api.Overview{Nodes: []api.NodeOverview{node}})
		if got := len(findings) == 1 && strings.Contains(findings[0].What, "retained events"); got != want {
			t.Errorf("%s: got findings %v, want a warning: %v", events, findings, want)
		}
	}
}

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
