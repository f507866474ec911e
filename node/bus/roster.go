package bus

import (
	"math"
	"slices"
	"sync/atomic"

	"tandem/internal/capability"
	"tandem/shard"
	"tandem/shard/views"
)

// Membership is what a handshake or a cluster state can change: the list of the cluster's nodes, and whether this
// process may go on. Connections and the view service change it concurrently, through the functions of this file.
type Membership struct {
	Roster   *atomic.Pointer[shard.Roster]
	OwnSince *atomic.Pointer[uint64] // the first revision of the roster that has no inherited address
	Changed  chan struct{}           // one slot: Roster or OwnSince has been replaced

	recovery *atomic.Pointer[uint64] // the epoch of the latest recovery in an accepted handshake
	restart  chan<- string
	fatal    chan<- Fatal
}

func newMembership(roster shard.Roster, process *Lifecycle) Membership {
	return Membership{
		Roster:   published(&roster),
		OwnSince: published(new(NoRevision)),
		Changed:  make(chan struct{}, 1),
		recovery: published(new(uint64)),
		restart:  process.Restart,
		fatal:    process.Fatal,
	}
}

// NoRevision is Membership.OwnSince while the addresses of every roster may be inherited.
const NoRevision uint64 = math.MaxUint64

// AdoptStored is AdoptRoster for the roster of a cluster state, which may have been copied from another cluster. It
// leaves out any inherited addresses, so that the node neither dials them nor passes them on (rule R103).
func AdoptStored(node *Node, m *Membership, roster shard.Roster) {
	if !shard.Agrees(roster, node.Configured) {
		roster = shard.Disinherit(roster, *m.OwnSince.Load(), nil)
	}
	AdoptRoster(m, roster)
}

// AdoptRoster publishes a roster (the list of the cluster's nodes), unless the node already has the same or a later
// revision. Rosters come from the cluster state, and also from handshakes. Handshakes are needed because the Raft
// leader may have been added while this node was down: this node must learn of that leader before it can get the
// cluster state from it.
//
// Any addresses in the roster count as this cluster's own. The node never gives its addresses up for a peer that
// withholds them: the same handshake tells that peer that it is no copy (rule R103).
func AdoptRoster(m *Membership, roster shard.Roster) {
	isOwn := shard.HasAddresses(roster)
	for since := m.OwnSince.Load(); isOwn && roster.Revision < *since; since = m.OwnSince.Load() {
		m.OwnSince.CompareAndSwap(since, new(roster.Revision))
		Offer(m.Changed, struct{}{})
	}

	for {
		old := m.Roster.Load()
		supersedes := roster.Revision > old.Revision
		if isOwn != shard.HasAddresses(*old) {
			supersedes = isOwn && roster.Revision >= old.Revision
		}
		if !supersedes {
			return
		}
		if m.Roster.CompareAndSwap(old, &roster) {
			break
		}
	}

	Offer(m.Changed, struct{}{})
}

// SharesRoster reports whether the list of nodes in a peer's handshake may be passed to AdoptRoster. The handshake must
// have passed shard.Fits. That rejects nodes from before a recovery only once this store has joined, so SharesRoster
// remembers the latest recovery, and restarts a process that has adopted a list from before it (rule R99).
func SharesRoster(node *Node, m *Membership, theirs *shard.Greeting) bool {
	heard := *m.recovery.Load()
	outdated := theirs.Most >= capability.RecoveryGreeting && theirs.Recovered < heard
	if theirs.Role != shard.RoleNode || theirs.Incarnation == [16]byte{} || outdated {
		return false
	}

	if theirs.Recovered > max(heard, node.Origin.Load().Recovered) {
		m.recovery.Store(new(theirs.Recovered))
		if theirs.Roster.Revision < node.Roster.Load().Revision {
			Offer(m.restart, "the list of nodes that this process has adopted predates a recovery")
		}
	}

	return true
}

// LeaveOut has the process record that its store predates the recovery which the node peer comes from, and restart. The
// next process only reports what it has (rule R99).
func LeaveOut(node *Node, m *Membership, peer string, epoch uint64) {
	if !node.Handshake.LeftOut && Offer(m.fatal, Fatal{LeftOutIn: epoch}) {
		node.Log.Error(peer+" rejected this node: a recovery has left its store out, so it never serves again",
			"epoch", epoch)
	}
}

// Vacant returns the nodes that the latest recovery has left without a store, and that have had none since.
func Vacant(node *Node) (names []string) {
	epoch := node.Origin.Load().Recovered
	for n, member := range node.State.Load().Members {
		if member == shard.PlaceholderMember(n, epoch) {
			names = append(names, NodeName(node, n))
		}
	}

	return names
}

// NodeName returns the name of node n, or "" if there is no such node.
func NodeName(node *Node, n int) string { return shard.SlotAt(node.Roster.Load().Slots, n).Name }

// Drained reports whether this node has been removed from the cluster.
func Drained(node *Node) bool { return isDrainedIn(node.State.Load(), node) }

func isDrainedIn(state *views.State, node *Node) bool {
	return node.Self < len(state.Members) && state.Members[node.Self] == 0 && slices.Contains(state.Replaced, node.Member)
}

// KnowsHolders reports whether Holders can be used. It cannot if a handshake has shown that the cluster's nodes have
// changed, and the cluster state with that change has not arrived yet.
func KnowsHolders(node *Node) bool {
	return node.Roster.Load().Revision == 0 || node.State.Load().Topology.Revision > 0
}

// Holders returns the two nodes that hold shard s. If the cluster's nodes have never changed, the shard's initial
// leader comes first. Otherwise its current leader does.
func Holders(node *Node, s int) [2]int {
	state := node.State.Load()
	if state.Topology.Revision == 0 {
		return shard.TargetOf(node.Layout, &state.Topology, s)
	}

	return [2]int{state.Views[s].Leader, state.Views[s].Backup}
}

// Origin identifies the cluster that this node's store belongs to. Founders has the member ids of the stores that
// created the cluster, by node. Incarnation is a UUID that distinguishes clusters of the same name. Both are empty
// until Known is closed, and never change afterwards.
type Origin struct {
	Founders    []uint64
	Incarnation [16]byte
	Recovered   uint64 // as in shard.Greeting
	Known       chan struct{}
}

// RecordOrigin copies the Origin from a cluster state into current, unless current already has a known Origin.
func RecordOrigin(current *atomic.Pointer[Origin], state views.State) {
	old := current.Load()
	if len(old.Founders) > 0 || len(state.Members) == 0 {
		return
	}

	origin := &Origin{Founders: views.Founders(state), Incarnation: state.Incarnation, Known: old.Known,
		Recovered: views.RecoveredIn(&state, state.Index)}
	if current.CompareAndSwap(old, origin) {
		close(origin.Known)
	}
}

// Handshake returns this node's current handshake.
func Handshake(node *Node) shard.Greeting {
	origin := node.Origin.Load()
	state := node.State.Load()

	g := node.Handshake
	g.Incarnation = origin.Incarnation
	g.Founders = origin.Founders
	g.Recovered = origin.Recovered
	g.Member = node.Member
	g.Start = node.Start.Number
	g.Replaced = state.Replaced
	g.Drained = isDrainedIn(state, node)
	if roster := node.Roster.Load(); roster.Revision > 0 {
		g.Roster = *roster
	}

	return g
}

// The names of a replica's roles.
const (
	RoleLeader = "leader"
	RoleBackup = "backup"
)

// RoleName returns the name of a replica's role, given whether it leads its shard.
func RoleName(leads bool) string {
	if leads {
		return RoleLeader
	}

	return RoleBackup
}

// ShardsOf returns the shards of which a node holds a replica in a new cluster.
func ShardsOf(l shard.Layout, node int) []int {
	held := []int{}
	for s := range l.Shards {
		first, second := shard.Pair(l, s)
		if first == node || second == node {
			held = append(held, s)
		}
	}

	return held
}

// InRequestWindow reports whether a request that was recorded at time stamp (ns on the node's clock) may still be
// retried. A stamp later than now was taken before a reboot, so that request has expired.
func InRequestWindow(stamp, now int64) bool { return stamp <= now && stamp > now-shard.RememberFor }
