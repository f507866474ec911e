package main

import (
	"strings"
	"testing"
	"time"

	"tandem/shard"
	"tandem/wire/certs"
)

// What is wrong is named with what to do about it, and says how the cluster is as a whole.
func TestWhatIsWrongIsNamed(t *testing.T) {
	live := func(name string) nodeOverview { return nodeOverview{Name: name, State: "live", Build: "v1"} }
	lacking := live("db-1")
	lacking.Lacks = []checkResult{{Name: "copies", Reason: "the only whole copy is damaged; " + shard.AskOperator}}
	wiped, replaced := live("db-1"), live("db-1")
	wiped.Lacks = []checkResult{{Name: "views", Reason: shard.NoMember + "; " + shard.AskOperator}}
	replaced.Lacks = []checkResult{{Name: "peers", Reason: "node db-2: store: " + shard.StoreReplaced + " of store 1"}}
	dead, newer, full := nodeOverview{Name: "db-1", State: "dead", Reason: "refused"}, live("db-1"), live("db-1")
	newer.Build, full.Disk = "v2", diskStatus{Free: 1 << 20, Size: 1 << 30}
	served := shardOverview{Shard: 3, Leader: "db-0", Backup: "db-1", InSync: true, Served: true}
	alone, unserved := served, served
	alone.InSync, unserved.Served = false, false
	for _, c := range []struct {
		node   nodeOverview
		shard  shardOverview
		health string
		words  []string
	}{
		{live("db-1"), served, well, nil},
		{dead, alone, degraded, []string{"db-1 is dead: refused", "start it again", "one copy, on db-0: 3",
			"db-1  dead   0      0      -  "}},
		{dead, unserved, down, []string{"nobody serves the shards 3", "start the nodes that are dead"}},
		{wiped, unserved, down, []string{"nobody serves the shards 3", "what is said below", "wait: it joins"}},
		{replaced, served, degraded, []string{"move its data directory away"}},
		{lacking, served, degraded, []string{"only whole copy", "accept-loss"}},
		{newer, served, degraded, []string{"v1; v2", "upgrade"}},
		{full, served, degraded, []string{"1 MiB left"}},
	} {
		s := judgeCluster(survey{o: overview{Nodes: []nodeOverview{live("db-0"), c.node, live("db-2")},
			Shards: []shardOverview{c.shard}}})
		text := strings.Builder{}
		tellStatus(&text, s.o)
		if s.o.Health != c.health || len(s.o.Wrong) == 0 != (c.words == nil) {
			t.Errorf("%+v: found %s, %+v", c.node, s.o.Health, s.o.Wrong)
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
	}{{0, false, well}, {900 * time.Millisecond, false, well}, {time.Second, false, down}, {2 * time.Second, true, well},
		{3 * time.Second, false, well}} {
		s.o = overview{At: began.Add(c.after), Shards: []shardOverview{{Shard: 3, InSync: true, Served: c.served}}}
		if s = judgeCluster(ageStanding(s)); s.o.Health != c.health {
			t.Errorf("after %v: found %s, expected %s", c.after, s.o.Health, c.health)
		}
	}
}

// Quantiles are those of what came between two looks, however much was counted before.
func TestQuantilesOfTheLastSeconds(t *testing.T) {
	m := newMetrics()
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
		if got := quantile(before, nativeBuckets(h), h.GetSchema(), share); got < want || got > want*nativeFactor {
			t.Errorf("%v: found %v, expected %v or a little more", share, got, want)
		}
	}
	if got := quantile(before, before, h.GetSchema(), 0.5); got != 0 {
		t.Errorf("of nothing: found %v", got)
	}
}

// What strangers could do to a gateway depends on its settings, and `gateway status` says it.
func TestWhatStrangersCouldDo(t *testing.T) {
	for _, c := range []struct {
		config config
		words  []string
	}{
		{config{Listen: "127.0.0.1:8080"}, nil},
		{config{Listen: "0.0.0.0:8080"}, []string{"reads and writes", "--tokens and --https-cert"}},
		{config{Listen: "0.0.0.0:8080", HTTPSCert: "c"}, []string{"reads and writes", "Give it --tokens, or"}},
		{config{Listen: "0.0.0.0:8080", JWTKeys: "k"}, []string{"read on the way", "--https-cert"}},
		{config{Listen: "0.0.0.0:8080", Tokens: "t", HTTPSCert: "c"}, nil},
		{config{Listen: "0.0.0.0:8080", Settings: certs.Settings{Insecure: true}}, nil},
	} {
		open, text := openTo(c.config), strings.Builder{}
		if (open == "") != (c.words == nil) {
			t.Errorf("%+v: %q", c.config, open)
			continue
		}
		tellStatus(&text, overview{Open: []string{"this gateway: " + open}})
		for _, w := range c.words {
			if !strings.Contains(text.String(), w) {
				t.Errorf("%+v: no %q in %s", c.config, w, text.String())
			}
		}
	}
}
