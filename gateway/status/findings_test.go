package status

import (
	"strings"
	"testing"
	"time"

	"tandem/gateway/api"
	"tandem/gateway/cli"
	"tandem/gateway/metrics"
	"tandem/shard"
)

// What is wrong is named with what to do about it, and says how the cluster is as a whole.
func TestWhatIsWrongIsNamed(t *testing.T) {
	live := func(name string) api.NodeOverview { return api.NodeOverview{Name: name, State: "live", Build: "v1"} }
	lacking := live("db-1")
	lacking.FailingChecks = []api.CheckResult{{Name: "copies", Reason: "the only whole copy is damaged; " + shard.AskOperator}}
	wiped, replaced := live("db-1"), live("db-1")
	wiped.FailingChecks = []api.CheckResult{{Name: "views", Reason: shard.NoMember + "; " + shard.AskOperator}}
	replaced.FailingChecks = []api.CheckResult{{Name: "peers", Reason: "node db-2: store: " + shard.StoreReplaced + " of store 1"}}
	dead, newer, full := api.NodeOverview{Name: "db-1", State: "dead", Reason: "refused"}, live("db-1"), live("db-1")
	newer.Build, full.Disk = "v2", api.DiskStatus{Free: 1 << 20, Size: 1 << 30}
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
		{dead, alone, api.HealthDegraded, []string{"db-1 is dead: refused", "start it again", "one copy, on db-0: 3",
			"db-1  dead   0      0      -  "}},
		{dead, unserved, api.HealthDown, []string{"nobody serves the shards 3", "start the nodes that are dead"}},
		{wiped, unserved, api.HealthDown, []string{"nobody serves the shards 3", "what is said below", "wait: it joins"}},
		{replaced, served, api.HealthDegraded, []string{"move its data directory away"}},
		{lacking, served, api.HealthDegraded, []string{"only whole copy", "accept-loss"}},
		{newer, served, api.HealthDegraded, []string{"v1; v2", "upgrade"}},
		{full, served, api.HealthDegraded, []string{"1 MiB left"}},
	} {
		s := judgeCluster(survey{o: api.Overview{Nodes: []api.NodeOverview{live("db-0"), c.node, live("db-2")},
			Shards: []api.ShardOverview{c.shard}}})
		text := strings.Builder{}
		cli.PrintStatus(&text, s.o)
		if s.o.Health != c.health || len(s.o.Findings) == 0 != (c.words == nil) {
			t.Errorf("%+v: found %s, %+v", c.node, s.o.Health, s.o.Findings)
		}
		for _, w := range c.words {
			if !strings.Contains(text.String(), w) {
				t.Errorf("no %q in %s", w, text.String())
			}
		}
	}
}

// A shard that nobody serves is a finding only when it has been so for a second: a leadership that moves is none.
func TestALeadershipThatMovesIsNoFinding(t *testing.T) {
	began := time.Now()
	s := survey{}
	for _, c := range []struct {
		after  time.Duration
		served bool
		health string
	}{{0, false, api.HealthOK}, {900 * time.Millisecond, false, api.HealthOK}, {time.Second, false, api.HealthDown}, {2 * time.Second, true, api.HealthOK},
		{3 * time.Second, false, api.HealthOK}} {
		s.o = api.Overview{At: began.Add(c.after), Shards: []api.ShardOverview{{Shard: 3, InSync: true, Served: c.served}}}
		if s = judgeCluster(ageStanding(s)); s.o.Health != c.health {
			t.Errorf("after %v: found %s, expected %s", c.after, s.o.Health, c.health)
		}
	}
}

// Quantiles are those of what came between two looks, however much was counted before.
func TestQuantilesOfTheLastSeconds(t *testing.T) {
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
	for share, want := range map[float64]float64{0.5: 0.05, 0.95: 0.095, 0.99: 0.099} {
		if got := quantile(before, nativeBuckets(h), h.GetSchema(), share); got < want || got > want*metrics.NativeFactor {
			t.Errorf("%v: found %v, expected %v or a little more", share, got, want)
		}
	}
	if got := quantile(before, before, h.GetSchema(), 0.5); got != 0 {
		t.Errorf("of nothing: found %v", got)
	}
}
