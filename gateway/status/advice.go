package status

import (
	"fmt"
	"slices"
	"strings"

	"tandem/gateway/api"
	"tandem/shard"
)

// recoverAdvice is the way out when the stores cannot form a cluster by themselves.
const recoverAdvice = "stop all nodes, run `node recover --dry-run DIR...` on the data directories of all of them, " +
	"run it again without --dry-run, and start them"

const lostMajorityAdvice = "half of the nodes or more have a store that is no member, as after restoring copies or " +
	"losing directories. If that lasts, " + recoverAdvice

// checkActions say what to do about a failing check of a node, unless its reason calls for something else. The table
// never changes.
var checkActions = map[string]string{
	"data": "wait while it opens its data; a new cluster needs all its nodes running; otherwise its log says what it " +
		"waits for",
	"views":  "see that more than half of the nodes run and reach each other",
	"disk":   "see what else uses the disk, and how full it is; replace it if it is failing",
	"shards": "fix what else is listed here, and wait for its repair",
	"copies": "bring the node with the other copy back",
	"peers":  "see the logs of both sides, which say what does not fit",
}

// sameSettings is the advice for two sides that disagree on the shape of the cluster.
const sameSettings = "give both the same --nodes, --shards and --cluster; a data directory keeps the values of its " +
	"first start, so a node that began with wrong ones also needs an empty directory"

// misfitActions say what to do about two processes that refuse each other. The table never changes.
var misfitActions = []struct {
	in     shard.Misfit
	action string
}{
	{shard.OtherVersion, "upgrade the older side, one release at a time"},
	{shard.OtherCluster, sameSettings},
	{shard.OtherRing, sameSettings},
	{shard.OtherShards, sameSettings},
	{shard.OtherIncarnation, "restart the node that has another cluster's data with its own directory, or an empty " +
		"one; for a gateway, check --incarnation"},
	{shard.OtherLease, "restart the node whose --lease or --grace differs with the values of the others"},
	{shard.OtherName, "check --name, and the addresses in --nodes, on both sides"},
	{shard.OtherCertificate, "give both a valid certificate of this cluster for their role and name (node certs)"},
	{shard.OtherStore, replacedAdvice},
}

const replacedAdvice = "stop the node whose store that is, move its data directory away, and start it with an empty one"

// actionFor says what to do about a failing check of the node with this name.
func actionFor(o *api.Overview, name string, c api.CheckResult) string {
	outsider := strings.Contains(c.Reason, shard.NoMember) || strings.Contains(c.Reason, shard.StoreReplaced)
	ledAlone := slices.ContainsFunc(o.Shards, func(s api.ShardOverview) bool { return s.Leader == name && !s.InSync })
	accept := "stop " + name + ", run `node accept-loss --data DIR --dry-run` on its directory, run it again without " +
		"--dry-run, and start it"

	switch {
	case lostMajority(o) && o.Health == api.HealthDown && (outsider || c.Name == "views" || c.Name == "shards"):
		return "recover the cluster as described above"
	case lostMajority(o) && outsider:
		return lostMajorityAdvice
	case strings.Contains(c.Reason, shard.StoreReplaced):
		return replacedAdvice
	case outsider && ledAlone:
		return "only its former store had all writes of some shards. If you have that directory, start it with that. " +
			"If it was restored from a copy and set aside, " + recoverAdvice + ". To give the writes up, " + accept
	case outsider:
		return "wait: it joins once more than half of the nodes run with their data and reach each other"
	case strings.Contains(c.Reason, shard.OnlyCopy):
		return "the other replica lacks writes, so it cannot help. To continue with what can be read, " + accept
	case strings.Contains(c.Reason, shard.AskOperator):
		return "bring the node with the other copy back. If that copy is lost, or is corrupt too and has less left, " +
			"stop " + name + ", run `node accept-loss --data DIR --shards N,... --dry-run` with the shards named here, " +
			"run it again without --dry-run, and start it"
	}

	var actions []string
	for _, misfit := range misfitActions {
		if strings.Contains(c.Reason, ": "+string(misfit.in)+": ") && !slices.Contains(actions, misfit.action) {
			actions = append(actions, misfit.action)
		}
	}
	if c.Name == "peers" && len(actions) > 0 {
		return strings.Join(actions, "; ")
	}

	return checkActions[c.Name]
}

// lostMajority reports whether so many nodes run with a store that is no member that the others can never elect a Raft
// leader, and so never let them join.
func lostMajority(o *api.Overview) bool {
	outsiders := 0
	for _, n := range o.Nodes {
		for _, c := range n.FailingChecks {
			if c.Name == "views" &&
				(strings.Contains(c.Reason, shard.NoMember) || strings.Contains(c.Reason, shard.StoreReplaced)) {
				outsiders++
			}
		}
	}

	return outsiders > 0 && 2*outsiders >= len(o.Nodes)
}

// unservedAction says what to do about shards that nobody serves.
func unservedAction(o *api.Overview) string {
	const lasts = "; a takeover takes less than a second, so this does not pass by itself"

	switch {
	case lostMajority(o):
		return lostMajorityAdvice
	case slices.ContainsFunc(o.Nodes, func(n api.NodeOverview) bool { return n.State == "dead" }):
		return "start the nodes that are dead" + lasts
	}

	return "do what is said below of the nodes" + lasts
}

// disputeAction says what to do about a shard whose replicas differ. Only a replica that the shard can do without may
// be discarded while the cluster runs.
func disputeAction(s api.ShardOverview) string {
	discard := fmt.Sprintf("run node discard --data DIR --shards %d on that node only, and start it", s.Shard)
	if s.InSync {
		return "decide which replica is wrong (usually the one with fewer users), stop its node, " + discard
	}

	return fmt.Sprintf("%s leads it alone. If that replica is the right one, stop %s, %s. If it is the wrong one "+
		`(usually the one with fewer users) and %s does not catch up, follow "Keep a replica that is out of sync" in `+
		"docs/operations.md", s.Leader, s.Backup, discard, s.Backup)
}
