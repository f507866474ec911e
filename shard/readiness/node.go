package readiness

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tandem/shard/internal/base"
)

// NodeCheckNames lists the checks of a node, in order. The table never changes.
var NodeCheckNames = [...]string{"data", "views", "disk", "shards", "copies", "peers"}

// NodeStatus is the input of a node's readiness checks.
type NodeStatus struct {
	Founding   bool              // the new cluster has yet to create the unique constraints that it starts with
	Waiting    string            // why the node's loops are not running yet; "" once they are
	DiskError  bool              // a disk error is the reason for Waiting
	Learnt     bool              // the node is a Raft member, and has learned the views since it started
	Leader     bool              // the node knows a Raft leader
	Silent     string            // why the node has suspended its leases, or that its disk hangs; "" if neither
	NotServing []string          // for each of the node's replicas: why it may not serve its shard; "" if it may
	Joins      bool              // the node's store is not a member of the cluster yet
	Damaged    []DamagedCopy     // the node's corrupt replicas, except those of shards whose view is unknown
	Refused    map[string]string // by peer: why the handshake with it failed
	Replaced   string            // a member's report that this store was replaced or is a stale copy; "" if none
	Drained    bool              // the node has been removed from the cluster
	Stranded   []StrandedBackup  // the node's backups that cannot take over, although their shards have a witness
}

// Cause is the code of what keeps a node out of its cluster. The values appear in JSON.
type Cause string

// The causes.
const (
	CauseDiskError Cause = "disk_error" // a disk error keeps the node from starting
	CauseReplaced  Cause = "replaced"   // another store has taken the place of the node's
	CauseNoMember  Cause = "no_member"  // the node's store has yet to join
)

// CauseOf returns the code that a node sends beside its checks, or "" if none applies.
func CauseOf(p NodeStatus) Cause {
	switch {
	case p.DiskError:
		return CauseDiskError
	case p.Drained:
	case p.Replaced != "":
		return CauseReplaced
	case p.Joins:
		return CauseNoMember
	}

	return ""
}

// A node cannot know which copy of a shard is the best, so its messages refer to the command that compares them.
const (
	CompareCopies  = `an operator must decide ("tandem status" says how)`
	AfterComparing = `, but only as "tandem status" advises` // follows AskOperator
)

// Phrases in Check.Reason by which released gateways select their advice, so they must not change.
const (
	AskOperator    = "an operator must decide (node accept-loss)"
	NoMember       = "its store is no member of the cluster yet"
	OnlyCopy       = "the only whole copy"
	CannotTakeOver = "cannot take over shards"
	StartRetried   = "it is running, but a disk error keeps it from starting"
)

// DamagedCopy describes a corrupt replica on this node.
type DamagedCopy struct {
	Shard         int
	Peer          string // the node that holds the other replica
	PeerUp        bool   // Peer is connected
	Leads, InSync bool   // from the view: whether this node leads the shard, and whether the backup is in sync
	For           int64  // ns since the corruption was found
	Witnessed     bool   // the view has a witness
}

// StrandedBackup describes a backup on this node that has tried to take over, and cannot complete its log from the
// witness's suffix (rule R47).
type StrandedBackup struct {
	Shard  int
	Leader string
	Reason string // the result of WhyNoTakeover
}

// describeStranded describes the backups that cannot take over. The text must not contain AskOperator: gateways of
// earlier releases react to that phrase by advising accept-loss on this node, whose copy is not corrupt.
func describeStranded(backups []StrandedBackup) (reasons []string) {
	shards := map[StrandedBackup][]int{}
	for _, b := range backups {
		group := StrandedBackup{Leader: b.Leader, Reason: b.Reason}
		shards[group] = append(shards[group], b.Shard)
	}

	for b, list := range shards {
		reasons = append(reasons, fmt.Sprintf("this backup %s %v from %s: %s; if the data of %[3]s is lost or corrupt, "+
			"%[5]s", CannotTakeOver, list, b.Leader, b.Reason, CompareCopies))
	}
	slices.Sort(reasons)

	return reasons
}

// describeUnrepairable describes the corrupt replicas that cannot be rebuilt automatically. It omits a corrupt
// out-of-sync backup, which its leader rebuilds. It also omits a corrupt leader that has a witness and a reachable
// backup: that backup either takes over or reports that it cannot.
//
// A peer with an intact replica starts to lead alone long before StuckFor has passed. So if the view still shows the
// backup in sync after that time, the peer's replica is presumably corrupt too.
func describeUnrepairable(copies []DamagedCopy) (reasons []string) {
	var onlyCopy []int
	peerDown := map[string][]int{}
	peerStuck := map[string][]int{}

	for _, c := range copies {
		switch {
		case c.Leads && !c.InSync && !c.Witnessed:
			onlyCopy = append(onlyCopy, c.Shard)
		case (c.InSync || c.Leads) && !c.PeerUp:
			peerDown[c.Peer] = append(peerDown[c.Peer], c.Shard)
		case c.InSync && c.For > base.StuckFor:
			peerStuck[c.Peer] = append(peerStuck[c.Peer], c.Shard)
		}
	}

	if len(onlyCopy) > 0 {
		reasons = append(reasons, fmt.Sprintf("%s of shards %v is on this node and is corrupt; %s",
			OnlyCopy, onlyCopy, AskOperator+AfterComparing))
	}
	for _, peer := range slices.Sorted(maps.Keys(peerDown)) {
		reasons = append(reasons, fmt.Sprintf("shards %v are corrupt on this node, and %s, which has the other replica, "+
			"cannot be reached; if it is lost, %s", peerDown[peer], peer, AskOperator+AfterComparing))
	}
	for _, peer := range slices.Sorted(maps.Keys(peerStuck)) {
		reasons = append(reasons, fmt.Sprintf("shards %v are corrupt on this node, and %s does not serve them either; "+
			"if its replicas are corrupt too, %s", peerStuck[peer], peer, AskOperator+AfterComparing))
	}

	return reasons
}

// NodeChecks runs a node's readiness checks. A node is ready if it has opened its data, is a member, has a healthy disk
// and serves at least one shard. So a node whose replicas all await repair is not ready.
func NodeChecks(p NodeStatus) []Check {
	views := ""
	switch {
	case p.Waiting != "":
		views = "it has not opened its data yet"
	case p.Drained:
		views = "it has been drained and has left the cluster; " +
			`keep it and its data directory until "tandem nodes list --removed" says that they can go`
	case p.Replaced != "":
		views = p.Replaced
	case p.Joins:
		views = NoMember + "; if its previous store led shards without a backup or witness, " + AskOperator +
			AfterComparing + "; if the data directories were restored from copies, use the command tandem-node recover"
	case !p.Learnt && !p.Leader:
		views = "it has not learned who leads the shards since it started, and knows no Raft leader"
	case !p.Learnt:
		views = "it has not learned who leads the shards since it started"
	case p.Founding:
		views = "the new cluster has yet to create the unique constraints of --indexes"
	}

	// If no replica serves, report the most common reason.
	shards := ""
	if len(p.NotServing) > 0 && !slices.Contains(p.NotServing, "") {
		counts := map[string]int{}
		for _, reason := range p.NotServing {
			counts[reason]++
		}

		reasons := slices.Sorted(maps.Keys(counts))
		top := slices.MaxFunc(reasons, func(a, b string) int { return cmp.Compare(counts[a], counts[b]) })
		shards = fmt.Sprintf("it serves none of its %d shards: %s (the reason for %d of them)",
			len(p.NotServing), top, counts[top])
	}

	copies := strings.Join(append(describeUnrepairable(p.Damaged), describeStranded(p.Stranded)...), "; ")

	var peers []string
	for _, peer := range slices.Sorted(maps.Keys(p.Refused)) {
		peers = append(peers, peer+": "+p.Refused[peer])
	}

	reasons := [len(NodeCheckNames)]string{p.Waiting, views, p.Silent, shards, copies, strings.Join(peers, "; ")}
	checks := make([]Check, len(reasons))
	for i, reason := range reasons {
		checks[i] = Check{Name: NodeCheckNames[i], Reason: reason}
	}

	return checks
}
