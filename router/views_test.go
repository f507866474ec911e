package router

import (
	"errors"
	"log/slog"
	"slices"
	"testing"

	"tandem/gateway/gatewaytest/fake"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/certs"
)

func TestViewsOfAnotherClusterAreIgnored(t *testing.T) {
	store, fakes, members := fake.StartCluster(t)
	router := Start(Config{Listen: "test", Cluster: "tandem", Links: 2, Silence: ample}, members, store.Layout,
		certs.Source{}, gateWith(0), NoMetrics(), slog.New(slog.DiscardHandler))
	t.Cleanup(func() {
		for _, n := range fakes {
			n.Stop()
		}
		Stop(router)
	})
	for i := range fakes {
		awaitLinks(t, router, i, true)
	}

	foreign := fake.WireViews(CurrentViews(router.Views).Views)
	own := slices.Clone(foreign)
	for s := range foreign {
		foreign[s].Epoch = 99
	}
	own[0].Epoch = 2
	router.viewReports <- viewReport{node: "db-1", incarnation: [16]byte{9}, views: foreign}
	router.viewReports <- viewReport{node: "db-1", incarnation: [16]byte{}, views: foreign}
	router.viewReports <- viewReport{node: "db-0", incarnation: [16]byte{1}, views: own}
	if !fake.Eventually(func() bool { return CurrentViews(router.Views).Views[0].Epoch >= 2 }) {
		t.Fatal("the views of the served cluster were not merged")
	}
	if views := CurrentViews(router.Views).Views; views[0].Epoch != 2 || views[1].Epoch != 1 {
		t.Errorf("got views %+v, want epoch 2 for shard 0 and epoch 1 for shard 1", views)
	}
}

func TestMergeViews(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 6}
	old := []shard.View{}
	for s := range l.Shards {
		old = append(old, shard.InitialView(l, s))
	}
	before := slices.Clone(old)
	same := func(what string, views []shard.View, changed []int, err error) {
		t.Helper()
		if &views[0] != &old[0] || len(changed) != 0 || !slices.Equal(old, before) {
			t.Errorf("%s: got views %v, changed %v, error %v; want the old views unchanged", what, views, changed, err)
		}
	}
	views, changed, err := mergeViews(l, &ViewSet{Views: old}, fake.WireViews(old))
	same("nothing new", views, changed, err)
	reported := fake.WireViews(old)
	reported[2].Epoch, reported[2].InSync = 4, false
	reported[4].Epoch, reported[4].Leader, reported[4].Backup = 2, reported[4].Backup, reported[4].Leader
	reported[5].InSync = false // ignored, because the epoch is unchanged
	views, changed, err = mergeViews(l, &ViewSet{Views: old}, reported)
	if err != nil || !slices.Equal(changed, []int{2, 4}) || views[2] != (shard.View{Epoch: 4, Leader: old[2].Leader,
		Backup: old[2].Backup}) ||
		views[4] != (shard.View{Epoch: 2, Leader: old[4].Backup, Backup: old[4].Leader, InSync: true}) ||
		views[5] != old[5] || !slices.Equal(old, before) {
		t.Errorf("got views %v, changed %v, error %v; want new views for shards 2 and 4 only", views, changed, err)
	}
	for what, spoil := range map[string]func(all []wire.View) []wire.View{
		"too few":                  func(all []wire.View) []wire.View { return all[1:] },
		"too many":                 func(all []wire.View) []wire.View { return append(all, all[0]) },
		"unknown node":             func(all []wire.View) []wire.View { all[5].Leader = 3; return all },
		"another pair":             func(all []wire.View) []wire.View { all[5].Leader, all[5].Backup = 0, 1; return all },
		"leader is also backup":    func(all []wire.View) []wire.View { all[5].Backup = all[5].Leader; return all },
		"node index overflows int": func(all []wire.View) []wire.View { all[5].Leader += 1 << 63; return all },
	} {
		views, changed, err := mergeViews(l, &ViewSet{Views: old}, spoil(slices.Clone(reported)))
		same(what, views, changed, err)
		if !errors.Is(err, errInvalidViews) {
			t.Errorf("%s: got error %v, want errInvalidViews", what, err)
		}
	}
}

func TestOnlyARecoveryUndoesTheTopology(t *testing.T) {
	const recovered = 1_800_000_000_000
	for name, c := range map[string]struct {
		known, reported, revision, forgotAt uint64
		want                                bool
	}{
		"a recovery":                      {known: 5, reported: recovered, want: true},
		"a second recovery":               {known: recovered, reported: 2 * recovered, forgotAt: recovered, want: true},
		"a recovery that kept the nodes":  {known: 5, reported: recovered, revision: recovered},
		"a lagging node":                  {known: 1, reported: 5},
		"a lagging node after a recovery": {known: recovered, reported: recovered},
		"the same report again":           {known: 1, reported: recovered, forgotAt: recovered},
	} {
		set := ViewSet{Views: []shard.View{{Epoch: c.known}}, forgotAt: c.forgotAt}
		set.Topology.Revision = 3
		report := viewReport{views: []wire.View{{Epoch: c.reported}}, revision: c.revision}
		if got := undoesTopology(&report, &set); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestARosterFromBeforeARecoveryIsNotAdopted(t *testing.T) {
	id := [16]byte{1}
	stale := clusterReport{incarnation: id, roster: shard.Roster{Revision: 7}}
	known := ViewSet{Cluster: id, Topology: shard.Topology{Roster: stale.roster}}
	router := &Router{Layout: shard.Layout{Nodes: 3, Shards: 3}, Views: NewViews(known)}

	set := chooseCluster(router, map[string]clusterReport{"db-3": stale, "db-0": {incarnation: id, recovered: 5}}, true)
	if set.Topology.Revision != 0 || set.recovered != 5 {
		t.Errorf("got revision %d after recovery %d, want the configured nodes", set.Topology.Revision, set.recovered)
	}
}
