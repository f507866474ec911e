package soak

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"tandem/wire/api"
)

func TestStoriesRepeatAndCoverEveryFault(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(2000) {
		s := makeStory(seed)
		if !reflect.DeepEqual(s, makeStory(seed)) {
			t.Fatalf("seed %d gives two stories", seed)
		}
		for _, kind := range s.faults {
			seen[s.activity+kind] = true
			if kind == stepScrap && 2*s.ruins >= s.nodes {
				t.Errorf("seed %d leaves no majority: %v", seed, s)
			}
		}
	}

	for _, activity := range activities {
		for _, kind := range append(passing, ruinous...) {
			if want := activity != whileFounding || kind != stepScrap; seen[activity+kind] != want {
				t.Errorf("%s while %s: want %t", kind, activity, want)
			}
		}
	}
}

func TestOnlyASecondRuinExcusesALossInAPlot(t *testing.T) {
	for seed := uint64(0); seed < 200; seed += 2 {
		if s := makeStory(seed); mustKeepAll(s) == strings.Contains(s.plot, "and another") {
			t.Errorf("seed %d: %v: must keep all users: %t", seed, s, mustKeepAll(s))
		}
	}
}

func TestNeedlessLossesAreFound(t *testing.T) {
	left := users{}
	for n := range 5 {
		left[nthUser(0, n).ID] = nthUser(0, n)
	}

	for _, c := range []struct {
		intact       int
		keepAll      bool
		dryRun, want string
	}{
		{5, false, "0  5  epoch 2, LSN 9", "<nil>"},
		{5, true, "0  5  epoch 2, LSN 9", "should have been on a disk"},
		{6, false, "0  5  epoch 2, LSN 9", "db-1 had 6"},
		{5, false, "1  5  epoch 2, LSN 9", "no dry run"},
		{5, false, "0  6  epoch 2, LSN 9", "promised 6"},
		{5, false, "0  db-1  2-9  6  db-0  missing  -", "promised 6"},
		{5, false, "Shard 0 would continue from the copy on db-1, with exactly 6 users.", "promised 6"},
		{5, false, "would lose their last writes", "promised 7"},
	} {
		l := &ledger{before: 7, copies: map[string][shards]int{"db-1": {c.intact}}, announced: map[int]int{}}
		for s := range shards {
			l.acknowledged[s].Store(0)
		}
		l.acknowledged[0].Store(9)
		announce(l, c.dryRun)

		if lost, err := judge(l, left, c.keepAll); lost != 4 || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %d lost: %v", c, lost, err)
		}
	}
}

func TestOperatorFollowsLastingAdvice(t *testing.T) {
	const online = "start db-1; only if that is gone for good, run `tandem accept-loss --force --dry-run`"
	const offline = "stop db-0, run `tandem-node accept-loss --data DIR --shards N,... --dry-run`, and start it"
	for _, c := range []struct {
		peer         machine
		advice, want string
	}{
		{machine{}, offline, "kill;tandem-node accept-loss --data DIR --shards 1,4 --dry-run;" +
			"tandem-node accept-loss --data DIR --shards 1,4;launch;"},
		{machine{stopped: true}, "If that is lost, " + offline, ""},
		{machine{}, online, ""},
		{machine{}, "run `tandem-node export 'X' FILE`; then run `tandem-node forget 'X'`", "tandem-node forget --force X;"},
		{machine{}, "start db-1; if you cannot wait for that, run `tandem accept-loss --force --dry-run`", ""},
		{machine{stopped: true, gone: true}, "a store of db-0 that cannot return: stop it, run `tandem-node export X FILE`; " + online,
			"kill;tandem-node export X FILE;unmount;launch;tandem accept-loss --force --dry-run;tandem accept-loss --force;"},
		{machine{stopped: true, gone: true}, online, "tandem accept-loss --force --dry-run;tandem accept-loss --force;"},
	} {
		remedies := readStatus(&drill{machines: map[string]machine{"db-1": c.peer}}, api.Overview{
			Nodes:    []api.NodeOverview{{Name: "db-0"}, {Name: "db-1"}},
			Findings: []api.Finding{{What: "db-0: shards [1 4] are corrupt", Action: c.advice}}})

		m, now := memory{tries: counts{}}, time.Now()
		if r := choose(&m, remedies, now); r.steps != nil {
			t.Errorf("%s: followed at first sight", c.advice)
		}
		got := ""
		for _, s := range choose(&m, remedies, now.Add(beforeLoss)).steps {
			got += strings.TrimPrefix(s.Kind, stepType) + s.command + ";"
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.advice, got, c.want)
		}
	}
}
