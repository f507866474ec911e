package views

import (
	"fmt"
	"slices"
	"testing"

	"go.etcd.io/raft/v3"

	"tandem/shard"
)

// newNetOfBinaries returns three nodes that run shard.OldestVersion, with binaries that support up to the given versions.
func newNetOfBinaries(t *testing.T, seed uint64, raiseAfter int64, most ...uint64) *serviceNet {
	n := newServiceNet(t, 3, seed)
	n.most = most
	n.raise = raiseAfter
	n.restartEach()

	return n
}

// install restarts node i with a binary that supports up to the given version.
func (n *serviceNet) install(i int, most uint64) {
	n.most[i] = most
	n.restart(i)
}

func (n *serviceNet) wantVersion(when string, i int, want uint64) {
	n.t.Helper()
	if got := n.nodes[i].state.Version; got != want {
		n.t.Fatalf("%s: got version %d, want %d", when, got, want)
	}
}

func TestVersionThatAllSupportIsApplied(t *testing.T) {
	state := startedState()
	state.Speaks = []uint64{4, 4, 5}

	if got := after(t, state, EncodeEntry(EntryVersion, 4)).Version; got != 4 {
		t.Errorf("got version %d, want 4", got)
	}
}

// The cluster switches to the next version once all members have supported it for long enough. A binary that does not
// support it then stops.
func TestVersionsAreRaised(t *testing.T) {
	const old, next = shard.OldestVersion, shard.OldestVersion + 1

	n := newNetOfBinaries(t, 25, 1*sec, old, next, next)
	n.run(5*sec, nil)
	n.same()
	n.wantVersion("with one old binary", 0, old)

	n.install(0, next)
	n.same()
	n.run(700*msec, nil)
	n.wantVersion("during the delay", 1, old)

	n.run(1500*msec, nil)
	n.same()
	n.wantVersion("after the delay", 1, next)

	n.install(2, old)
	wantText(t, n.mustStop(2, 1*sec)[0],
		fmt.Sprintf("older than the cluster: the cluster runs version %d, the binary supports %d to %[2]d", next, old))
}

// An upgrade during the wait for an earlier version gets the whole wait, so that it too can be rolled back.
func TestEachUpgradeCanBeRolledBack(t *testing.T) {
	const middle, newest = shard.OldestVersion + 1, shard.OldestVersion + 2

	n := newNetOfBinaries(t, 25, 10*sec, newest, newest, newest)
	n.run(2*sec, nil)
	follower := slices.IndexFunc(n.nodes, func(at *serviceNode) bool {
		return at.service.Raft.BasicStatus().RaftState == raft.StateFollower
	})

	for _, most := range []uint64{middle, newest} {
		n.install(follower, most)
		n.run(9*sec, nil)
	}
	if got := n.nodes[follower].state.Version; got == newest {
		t.Fatalf("during the delay: got version %d, want an earlier one", got)
	}

	n.run(2*sec, nil)
	n.wantVersion("after the delay", follower, newest)
}

func TestElectionDoesNotPostponeAnUpgrade(t *testing.T) {
	const next = shard.OldestVersion + 1

	n := newNetOfBinaries(t, 26, 10*sec, next, next, next)
	n.run(8*sec, nil)

	n.kill(n.mustLead())
	n.run(4*sec, nil)
	n.wantVersion("after the delay", n.mustLead(), next)
}

// needsMigration reports what this build concludes from the store of node i.
func (n *serviceNet) needsMigration(i int) bool {
	mine := Process{Member: n.nodes[i].member, Least: shard.OldestVersion, Most: shard.NewestVersion, Rules: EntryRules}
	c, err := Load(mine, n.l, DefaultTiming, savedEntries(n.nodes[i].disk), 0)
	if err != nil {
		n.t.Fatal(err)
	}

	last, _, _ := LastState(c)

	return NeedsMigration(&last)
}

// The snapshot keeps the founders' version throughout, and the commit index is not saved after the last entry.
func TestOnlyAClusterThatCannotRollNeedsMigration(t *testing.T) {
	const old, last = shard.OldestVersion - 2, shard.OldestVersion

	n := newNetFoundedAt(t, 3, 27, old)
	n.most, n.raise = []uint64{old, old, old}, 5*sec
	check := func(when string, wait int64, version uint64, want bool) {
		t.Helper()
		n.run(wait, nil)
		for i := range n.nodes {
			if n.wantVersion(when, i, version); n.needsMigration(i) != want {
				t.Errorf("%s: node %d needs a migration = %t, want %t", when, i, !want, want)
			}
		}
	}

	check("on the old release", 2*sec, old, true)
	n.install(0, last)
	n.install(1, last)
	check("with one old node", 2*sec, old, true)
	n.install(2, last)
	check("before the activation", 2*sec, old, false)
	check("after the activation", 10*sec, last, false)
}

func TestANodeDoesNotWaitForTheLastReleaseToActivateItsVersion(t *testing.T) {
	n := newNetFoundedAt(t, 3, 28, shard.OldestVersion-2)
	n.most = slices.Repeat([]uint64{shard.OldestVersion}, 3)
	n.restartEach()
	n.run(2*sec, nil)

	follower := (n.mustLead() + 1) % 3
	n.least = shard.OldestVersion
	n.install(follower, shard.OldestVersion+1)
	n.run(2*sec, nil)
	n.same()
	n.wantVersion("after the upgrade of one node", follower, shard.OldestVersion)
}

func TestAMigratedClusterServesOnlyInTheNewestVersion(t *testing.T) {
	for missing := -1; missing < 3; missing++ {
		n := newNetFoundedAt(t, 3, 29, InitialVersion)
		n.run(2*sec, nil)
		n.least, n.most, n.migrated = shard.OldestVersion, slices.Repeat([]uint64{shard.NewestVersion}, 3), true
		for i, at := range n.nodes {
			n.kill(i)
			at.state = State{}
		}

		for i := range n.nodes {
			if i != missing {
				n.start(i)
			}
		}
		present := (missing + 1) % 3
		n.run(3*sec, func() bool { return n.nodes[present].state.Version != 0 })
		n.wantVersion("in the first state that is published", present, shard.NewestVersion)

		if missing >= 0 {
			n.start(missing)
			n.run(3*sec, func() bool { return n.nodes[missing].state.Version != 0 })
			n.wantVersion("on the node that was missing", missing, shard.NewestVersion)
		}
	}
}

// A store that joined sooner would get a state for which it refuses to start again.
func TestNoStoreJoinsBeforeTheVersionIsRaised(t *testing.T) {
	n := newNetFoundedAt(t, 3, 30, InitialVersion)
	n.run(2*sec, nil)
	n.least, n.most = shard.OldestVersion, []uint64{shard.NewestVersion, shard.NewestVersion, shard.NewestVersion}
	n.wipe(2)
	n.restart(0)
	n.restart(1)
	n.start(2)

	for range 30 {
		n.hello(2)
		n.run(80*msec, nil)
	}
	if got := n.nodes[2].service.State.Version; got != 0 {
		t.Errorf("the new store got a state with version %d", got)
	}
}

// The entry of a migration would stop the nodes of the last release, whichever node leads.
func TestAMigratedNodeRollsBesideTheLastRelease(t *testing.T) {
	for migrated := range 3 {
		n := newNetFoundedAt(t, 3, 31, shard.OldestVersion-2)
		n.most = slices.Repeat([]uint64{shard.OldestVersion}, 3)
		n.most[migrated] = n.least
		n.restartEach()
		n.run(2*sec, nil)

		n.least, n.migrated = shard.OldestVersion, true
		n.install(migrated, shard.OldestVersion+1)
		n.run(3*sec, nil)
		for i := range n.nodes {
			n.wantVersion("after the upgrade of one node", i, shard.OldestVersion)
		}
	}
}
