package views

import (
	"fmt"
	"slices"
	"testing"

	"go.etcd.io/raft/v3"
)

// newNetOfBinaries returns three nodes that run InitialVersion, with binaries that support up to the given versions.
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
	const old, next = InitialVersion, InitialVersion + 1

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
	wantText(t, n.mustStop(2, 1*sec)[0], "older than the cluster: the cluster runs version 4, the binary supports 3 to 3")
}

// An upgrade during the wait for an earlier version gets the whole wait, so that it too can be rolled back.
func TestEachUpgradeCanBeRolledBack(t *testing.T) {
	const middle, newest = InitialVersion + 1, InitialVersion + 2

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
	const next = InitialVersion + 1

	n := newNetOfBinaries(t, 26, 10*sec, next, next, next)
	n.run(8*sec, nil)

	n.kill(n.mustLead())
	n.run(4*sec, nil)
	n.wantVersion("after the delay", n.mustLead(), next)
}

// With RaiseNew a version is activated without the wait, unless some member has restarted or does not support it.
func TestOnlyNewClustersRaiseAtOnce(t *testing.T) {
	const newest = InitialVersion + 2

	for _, c := range []struct {
		name      string
		raiseNew  bool
		restarted bool   // node 0
		most      uint64 // of node 0
		want      uint64
	}{
		{name: "a new cluster", raiseNew: true, most: newest, want: newest},
		{name: "without RaiseNew", most: newest, want: InitialVersion},
		{name: "a member has restarted", raiseNew: true, restarted: true, most: newest, want: InitialVersion},
		{name: "a member is one version behind", raiseNew: true, most: newest - 1, want: newest - 1},
		{name: "a member is two versions behind", raiseNew: true, most: newest - 2, want: newest - 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newServiceNet(t, 3, 25)
			n.most = []uint64{c.most, newest, newest}
			for i, at := range n.nodes {
				if i > 0 || !c.restarted { // forget the setup's start, so that the next one counts as the first
					at.nonces = nil
				}
				n.restart(i)
				at.service.Timing.RaiseNew = c.raiseNew
			}

			n.run(5*sec, nil)
			n.same()
			n.wantVersion("long before the delay ends", 1, c.want)
		})
	}
}

// One founder suffices, whether or not it leads. The later upgrade of a founder with an earlier release still waits.
func TestARestartedFounderRaisesToItsFirstVersion(t *testing.T) {
	const shared, newest = InitialVersion + 1, InitialVersion + 2

	for founder := range 2 {
		t.Run(fmt.Sprint("founder ", founder), func(t *testing.T) {
			n := newNetOfBinaries(t, 25, DefaultTiming.RaiseAfter, newest, newest, shared)
			n.nodes[founder].service.FirstVersion = newest
			n.run(3*sec, nil)
			n.wantVersion("before the upgrade", 1, shared)

			n.install(2, newest)
			n.run(3*sec, nil)
			n.wantVersion("after the upgrade", 1, shared)
		})
	}
}

func TestOnlyANewClusterAwaitsItsVersion(t *testing.T) {
	const active, newest, unknown = 4, 6, 0

	for _, c := range []struct {
		name  string
		first uint64 // the version with which this node founded the cluster
		peer  uint64 // the highest version that another node supports
		want  bool
	}{
		{name: "new", first: newest, peer: newest, want: true},
		{name: "a founder has yet to join", first: newest, peer: unknown, want: true},
		{name: "a founder runs an earlier release", first: newest, peer: active},
		{name: "upgraded", first: active, peer: newest},
		{name: "not a founder", first: unknown, peer: newest},
	} {
		state := State{Version: active, Speaks: []uint64{newest, newest, c.peer}}
		if got := AwaitsVersion(&state, c.first); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}
