package readiness

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// NodeCheckNames lists the checks of a node, in the order of NodeChecks. The table never changes.
var NodeCheckNames = [...]string{dataCheck, viewsCheck, diskCheck, shardsCheck, copiesCheck, peersCheck}

// NodeStatus is the input of a node's readiness checks.
type NodeStatus struct {
	Founding   bool              // the new cluster has yet to create the unique constraints that it starts with
	Waiting    string            // why the node's loops are not running yet; "" once they are
	WaitsFor   Cause             // the code of Waiting, if it has one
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
	CauseNoCluster Cause = "no_cluster" // the node is empty, has found no cluster, and has no consent to found one
	CauseNoVolume  Cause = "no_volume"  // the node is empty, as all were until another got its data back
)

// CauseOf returns the code that a node sends beside its checks, or "" if none applies.
func CauseOf(p NodeStatus) Cause {
	switch {
	case p.WaitsFor != "":
		return p.WaitsFor
	case p.Drained: // it was meant to leave, so neither of the following is a fault
		return ""
	case p.Replaced != "":
		return CauseReplaced
	case p.Joins:
		return CauseNoMember
	}

	return ""
}

// Remedy returns what an operator must do for an empty node that waits, or "" for any other cause.
func Remedy(cause Cause) string {
	switch cause {
	case CauseNoCluster:
		return MountOrInit
	case CauseNoVolume:
		return MountOrRestart
	}

	return ""
}

// NodeChecks runs a node's readiness checks. A node is ready if it has opened its data, is a member, has a healthy disk
// and serves at least one shard. So a node whose replicas all await repair is not ready.
func NodeChecks(p NodeStatus) []Check {
	copies := append(describeUnrepairable(p.Damaged), describeStranded(p.Stranded)...)

	var peers []string
	for _, peer := range slices.Sorted(maps.Keys(p.Refused)) {
		peers = append(peers, peer+": "+p.Refused[peer])
	}

	waiting := p.Waiting
	if remedy := Remedy(p.WaitsFor); remedy != "" {
		waiting += "; " + remedy
	}

	return []Check{
		{Name: dataCheck, Reason: waiting},
		{Name: viewsCheck, Reason: describeMembership(p)},
		{Name: diskCheck, Reason: p.Silent},
		{Name: shardsCheck, Reason: describeNotServing(p.NotServing)},
		{Name: copiesCheck, Reason: strings.Join(copies, "; ")},
		{Name: peersCheck, Reason: strings.Join(peers, "; ")},
	}
}

// describeMembership returns why a node does not take part in its cluster, or "" if it does. Each case may be the cause
// of those below it.
func describeMembership(p NodeStatus) string {
	switch {
	case p.Waiting != "":
		return "it has not opened its data yet"
	case p.Drained:
		return "it has been drained and has left the cluster; " +
			`keep it and its data directory until "tandem nodes list --removed" says that they can go`
	case p.Replaced != "":
		return p.Replaced
	case p.Joins:
		return NoMember + "; if its previous store led shards without a backup or witness, " + AskOperator +
			AfterComparing + "; if the data directories were restored from copies, use the command tandem-node recover"
	case !p.Learnt && !p.Leader:
		return "it has not learned who leads the shards since it started, and knows no Raft leader"
	case !p.Learnt:
		return "it has not learned who leads the shards since it started"
	case p.Founding:
		return "the new cluster has yet to create the unique constraints of --indexes"
	}

	return ""
}

// describeNotServing reports the most common reason if a node has replicas and none of them serves, and otherwise "".
func describeNotServing(notServing []string) string {
	if len(notServing) == 0 || slices.Contains(notServing, "") {
		return ""
	}

	counts := map[string]int{}
	for _, reason := range notServing {
		counts[reason]++
	}
	reasons := slices.Sorted(maps.Keys(counts))
	top := slices.MaxFunc(reasons, func(a, b string) int { return cmp.Compare(counts[a], counts[b]) })

	return fmt.Sprintf("it serves none of its %d shards: %s (the reason for %d of them)", len(notServing), top,
		counts[top])
}
