package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"tandem/router"
	"tandem/shard"
	"tandem/wire/api"
)

// replicationUnknown is the Replication value of a shard whose backup is out of sync, when no node has reported on the
// shard's current view.
const replicationUnknown = "unknown"

// addReplication records where a shard's writes are stored: on both replicas, on the leader and a witness, or on the
// leader alone. The gateway's views do not name witnesses, so the witness comes from the nodes' reports. Reports on an
// earlier view are ignored, because that view's witness may be gone.
func addReplication(s *api.ShardOverview, v shard.View, nodes []router.Node, reports []nodeReport) {
	if v.InSync {
		s.Replication = shard.ReplicationInSync
		return
	}

	for _, r := range slices.Concat(reports[v.Leader].Shards, reports[v.Backup].Shards) {
		isReplica := r.Shard == s.Shard && (r.Role == "leader" || r.Role == "backup")
		isOutdated := r.Epoch < v.Epoch || r.InSync
		if !isReplica || isOutdated {
			continue
		}

		// The leader's report comes first, and so takes precedence.
		if s.Replication == "" {
			s.Replication = r.Replication
			s.Witness = r.Witness
			s.Since = r.Since
			s.WhyAlone = r.WhyAlone
		}
		s.NoTakeover = cmp.Or(s.NoTakeover, r.NoTakeover)
	}

	// If neither replica has reported, look for a node that reports being the shard's witness.
	for i := 0; i < len(nodes) && s.Replication == ""; i++ {
		for _, suffix := range reports[i].Status.Witness.Shards {
			if suffix.Shard == s.Shard && suffix.Epoch >= v.Epoch {
				s.Replication = shard.ReplicationWitnessed
				s.Witness = nodes[i].Name
				s.Since = suffix.Since
			}
		}
	}

	s.Replication = cmp.Or(s.Replication, replicationUnknown)
}

// witnessGroup is a list of shards that have the same leader, backup, witness and problem.
type witnessGroup struct {
	api.ShardOverview        // the first of the shards
	numbers           string // the numbers of all the shards, separated by spaces
}

// The values of groupWitnessed's argument served.
const (
	onlyServed   = true
	onlyUnserved = false
)

// groupWitnessed groups either the served or the unserved shards that have a witness. It omits those that may just be
// changing leaders.
func groupWitnessed(shards []api.ShardOverview, served bool) (groups []witnessGroup) {
	for _, s := range shards {
		if s.Witness == "" || s.Served != served || s.Moving {
			continue
		}

		i := slices.IndexFunc(groups, func(g witnessGroup) bool {
			sameProblem := g.Reason == s.Reason && (served || g.NoTakeover == s.NoTakeover)
			sameNodes := g.Leader == s.Leader && g.Backup == s.Backup && g.Witness == s.Witness
			return sameNodes && sameProblem
		})
		if i < 0 {
			groups = append(groups, witnessGroup{ShardOverview: s, numbers: strconv.Itoa(s.Shard)})
		} else {
			groups[i].numbers += " " + strconv.Itoa(s.Shard)
		}
	}

	return groups
}

// witnessFindings reports the shards that are served with a witness.
func witnessFindings(groups []witnessGroup) (findings []api.Finding) {
	for _, g := range groups {
		what := fmt.Sprintf("%s stores the writes that %s lacks, as the witness of shards %s", g.Witness, g.Backup,
			g.numbers)
		action := fmt.Sprintf("do not stop %s or %s until these shards have two replicas again", g.Leader, g.Witness)
		if g.Reason == shard.WitnessHasNoRoom {
			what = fmt.Sprintf("%s refuses the writes of shards %s: %s", g.Leader, g.numbers, g.Reason)
			findings = append(findings, degraded(what, secondDiskAdvice(g)))
			continue
		}
		findings = append(findings, causedBy(nodeCause(g.Backup), degraded(what, action))...)
	}

	return findings
}

// unservedWitnessFindings explains why shards are unserved although they have a witness.
func unservedWitnessFindings(groups []witnessGroup, nodes []api.NodeOverview) (findings []api.Finding) {
	for _, g := range groups {
		f := api.Finding{Severity: api.HealthDown}

		switch {
		case g.NoTakeover != "":
			f.What = fmt.Sprintf("%s cannot take over shards %s from %s: %s", g.Backup, g.numbers, g.Leader, g.NoTakeover)
			f.Action = "start " + g.Leader + " with its data"
		case !g.UsersUnknown: // the leader responds
			f.What = fmt.Sprintf("%s does not serve shards %s: %s", g.Leader, g.numbers, g.Reason)
			f.Action = secondDiskAdvice(g)
			if h := healingOf(nodes, g.ShardOverview); h != nil {
				f.Action = h.Detail + ". Until then, " + f.Action
			}
		default:
			f.What = fmt.Sprintf("shards %s wait for their leader %s, or for %s to take over with the writes on the "+
				"witness %s", g.numbers, g.Leader, g.Backup, g.Witness)
			f.Action = fmt.Sprintf("make sure that two of %s, %s and %s run with their data", g.Leader, g.Backup, g.Witness)
		}
		findings = append(findings, f)
	}

	return findings
}

// secondDiskAdvice returns the advice for shards whose leader waits for a second disk.
func secondDiskAdvice(g witnessGroup) string {
	return fmt.Sprintf("these shards wait for a second disk: make sure that %s or %s runs, and has room. If that is "+
		"impossible, and more than half of the nodes run, `tandem allow-one-disk` lets %s store new writes on its disk only",
		g.Witness, g.Backup, g.Leader)
}
