package recovery

import (
	"testing"

	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire"
)

// A cluster was recovered from the stores of nodes 0 and 1, in which shard 0 ended at LSN 5.
func TestWhichStoresASecondRecoveryLeavesOut(t *testing.T) {
	old := views.State{Index: 9, Incarnation: [16]byte{1}, Members: []uint64{memberOf(0), memberOf(1), memberOf(2), memberOf(3)}}
	saved := views.RecoveredEntries(founders, views.Recovery{Known: []views.State{old}, Epoch: testNow,
		Members: []uint64{memberOf(0), memberOf(1), 0, 0}, Winners: make([]shard.Winner, founders.Shards)})
	process := views.Process{Member: memberOf(0), Least: wire.Least, Most: wire.Most, Rules: views.EntryRules}
	service, err := views.Load(process, founders, views.DefaultTiming, saved, 0)
	if err != nil {
		t.Fatal(err)
	}
	upTo := func(lsn uint64) shard.ColdStore {
		return shard.ColdStore{Replicas: map[int]shard.ColdReplica{0: {At: shard.Position{LSN: lsn}, InSync: true}}}
	}

	for name, c := range map[string]struct {
		node                         int
		entries, lsn, revision, told uint64
		out                          bool
	}{
		"left out":                   {node: 2, entries: 1, out: true},
		"unknown to the recovery":    {node: 7, entries: 1, out: true},
		"the cluster has not run":    {node: 2},
		"a backup":                   {node: 1, entries: 1, lsn: 5},
		"one with abandoned writes":  {node: 1, entries: 1, lsn: 6, out: true},
		"one with a later roster":    {node: 1, entries: 1, revision: 3, out: true},
		"one that has met the nodes": {node: 1, entries: 1, told: testNow, out: true},
	} {
		recovered := Found{ColdStore: upTo(5), State: service.State, Member: memberOf(0)}
		recovered.State.Index += c.entries
		other := Found{ColdStore: upTo(c.lsn), State: old, Member: memberOf(c.node), LeftOutIn: c.told}
		other.State.Topology.Revision = c.revision

		got := excludeLeftOut([]Found{other, recovered}, old.Incarnation)
		if (got[0].Unusable != "") != c.out || got[1].Unusable != "" {
			t.Errorf("%s: got %q and %q", name, got[0].Unusable, got[1].Unusable)
		}
	}
}
