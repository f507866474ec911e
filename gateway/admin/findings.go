package admin

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"tandem/shard"
	"tandem/shard/readiness"
	"tandem/wire/api"
)

// minFreeDisk is the fraction of a node's disk that must be free; less is reported as a problem.
const minFreeDisk = 0.1

// buildDetails matches what may differ between two builds of one commit (see proc.Build): the digits of its hash after
// the first seven, which depend on the clone, and the versions of Go and RocksDB, which depend on the machine.
var buildDetails = regexp.MustCompile(`([0-9a-f]{7})[0-9a-f]+| go1\..*`)

// causeUnserved is the cause of the finding that shards are not served, and of those that say more about it.
const causeUnserved = "unserved shards"

// diagnose returns the health of the cluster and its findings, most severe first. The survey and its verdicts are
// needed only while a shard is down.
func diagnose(o *api.Overview, copies CopySurvey, verdicts []LossReport) (health string, findings []api.Finding) {
	if hasNoCluster(o.Nodes) {
		return api.HealthDown, slices.Concat(o.Expired, noClusterFindings(o.Nodes))
	}

	health = api.HealthOK
	findings = append([]api.Finding{}, o.Expired...) // first, because they cause the others
	majorityLost := isMajorityLost(o.Nodes)

	// Shards that are down.
	var unserved []int
	var complete []api.ShardOverview // the unserved shards that are not known to lack writes
	for _, s := range o.Shards {
		if isDown(s) {
			unserved = append(unserved, s.Shard)
			if !slices.ContainsFunc(verdicts, func(v LossReport) bool { return v.Shard == s.Shard }) {
				complete = append(complete, s)
			}
		}
	}
	down := len(unserved) > 0
	if down {
		health = api.HealthDown
		outage := []api.Finding{{
			Severity: api.HealthDown,
			What:     "no node serves shards " + strings.Trim(fmt.Sprint(unserved), "[]"),
			Action:   unservedAction(o.Nodes, copies, majorityLost),
		}}
		if isHealingAll(o, unserved) {
			outage[0].Action = "wait, or start the nodes that are dead: healing gives these shards a new replica first"
		}
		outage = append(outage, lossFindings(copies, verdicts, unserved)...)
		outage = append(outage, unservedWitnessFindings(groupWitnessed(complete, onlyUnserved), o.Nodes)...)
		findings = append(findings, causedBy(causeUnserved, outage...)...)
	}

	// Damage to the data.
	findings = append(findings, o.LostWrites...)
	for _, s := range o.Shards {
		if s.Differs != "" {
			what := fmt.Sprintf("the replicas of shard %d differ: %s", s.Shard, s.Differs)
			findings = append(findings, degraded(what, divergenceAction(s)))
		}
	}

	// Each node.
	for _, n := range o.Nodes {
		if isDrained(n) {
			continue
		}

		var unready []api.Finding
		headline := n.Name + " is " + n.State + ": " + n.Reason
		switch {
		case n.State == stateStandby:
		case n.BadPath != "":
			unready = append(unready, degraded(n.BadPath, pathAdvice))
		case isStraggler(n):
			unready = append(unready, degraded(headline, stragglerAction(n, o.Ring, down)))
		case n.State != stateLive:
			unready = append(unready, degraded(headline, nodeAction(n, o.Ring, down)))
		}
		for _, check := range n.FailingChecks {
			if isStraggler(n) && check.Name == "shards" { // it is kept out of them on purpose
				continue
			}
			action := checkAction(n, check.Name, majorityLost, down)
			unready = append(unready, degraded(n.Name+": "+check.Name+": "+check.Reason, action))
		}
		cause := nodeCause(n.Name)
		if down && onlyLacksShards(n) {
			cause = causeUnserved
		}
		findings = append(findings, causedBy(cause, unready...)...)

		findings = append(findings, causedBy(nodeCause(n.Name), storageFindings(n, o.Ring, down)...)...)
		findings = append(findings, clockFindings(n.Name, n.ClockSkew)...) // a wrong clock causes none of those
	}

	// The cluster as a whole.
	findings = append(findings, linkFindings(o.Nodes)...)
	findings = append(findings, buildFindings(o.Nodes)...)
	findings = append(findings, clockFindings("this gateway", o.ClockSkew)...)
	findings = append(findings, constraintFindings(o.Unique)...)

	// These come last, because they usually follow from a node's finding, which is then the headline of their problem.
	findings = append(findings, takeoverFindings(o.Shards)...)
	findings = append(findings, oneReplicaFindings(o.Shards)...)
	findings = append(findings, witnessFindings(groupWitnessed(o.Shards, onlyServed))...)

	if !down && len(findings) > 0 {
		health = api.HealthDegraded
	}
	return health, findings
}

// hasNoCluster reports whether some node waits for the consent to found a cluster, and none that responds has one.
func hasNoCluster(nodes []api.NodeOverview) bool {
	waits := func(n api.NodeOverview) bool { return n.Cause == readiness.CauseNoCluster }
	return slices.ContainsFunc(nodes, waits) && !slices.ContainsFunc(nodes, func(n api.NodeOverview) bool {
		return n.InCluster
	})
}

// noClusterFindings replaces all other findings, whose advice is about shards and replicas that do not exist.
func noClusterFindings(nodes []api.NodeOverview) []api.Finding {
	findings := []api.Finding{{Severity: api.HealthDown, Action: readiness.MountOrInit}}

	var empty []string
	for _, n := range nodes {
		headline := n.Name + " is " + n.State + ": " + n.Reason
		switch {
		case n.BadCertificate:
			findings = append(findings, degraded(headline, certificateAdvice))
		case n.State == stateDead:
			findings = append(findings, degraded(headline, "start it, with its data if it has any"))
		case n.Cause == readiness.CauseNoCluster:
			empty = append(empty, n.Name)
		case len(n.FailingChecks) > 0: // such as a disk error, or a --found that does not count
			check := n.FailingChecks[0]
			findings = append(findings, degraded(n.Name+": "+check.Reason, checkAction(n, check.Name, false, true)))
		}
	}
	findings[0].What = "there is no cluster, and no data on " + strings.Join(empty, ", ")

	return causedBy(causeUnserved, findings...)
}

// storageFindings reports the problems of a node's disk, and of the rebuilding of its replicas. down says whether any
// shard is unserved.
func storageFindings(n api.NodeOverview, ring []string, down bool) (findings []api.Finding) {
	what := fmt.Sprintf("the disk of %s has %d MiB left", n.Name, n.Disk.Free>>20)
	action := "free up space: writes stop while the disk is full"
	switch {
	case !shard.CanWitness(n.Disk.Free, n.Disk.Size):
		findings = append(findings, degraded(what, action+". It cannot be a witness, so stop no other node until then"))
	case float64(n.Disk.Free) < minFreeDisk*float64(n.Disk.Size):
		findings = append(findings, degraded(what, action))
	}
	if !down { // a shard that nobody serves cannot be rebuilt
		findings = append(findings, healingFindings(n)...)
	}
	findings = append(findings, eventFindings(n)...)
	if n.Repair.NoRoom != "" {
		what := "the repair of " + n.Name + " is waiting, because " + n.Repair.NoRoom
		findings = append(findings, degraded(what, removalAction(tryFreeing, n.Name, ring)))
	}

	return findings
}

// buildFindings reports nodes that were built from different sources.
func buildFindings(nodes []api.NodeOverview) []api.Finding {
	var builds, sources []string
	for _, n := range nodes {
		source := buildDetails.ReplaceAllString(n.Build, "$1")
		if !isDrained(n) && source != "" && !slices.Contains(sources, source) {
			sources = append(sources, source)
			builds = append(builds, n.Build)
		}
	}
	if len(builds) <= 1 {
		return nil
	}

	what := "the nodes run different builds: " + strings.Join(builds, "; ")
	return []api.Finding{degraded(what, "finish the upgrade, one node at a time")}
}

// isDrained reports whether a node is leaving and has no replicas left. Its disk and its build then no longer matter.
func isDrained(n api.NodeOverview) bool {
	return n.State == stateStandby && n.Membership == shard.SlotStatusNames[shard.SlotLeaving]
}

// isDown reports whether a shard has been unserved for longer than a change of leader would explain.
func isDown(s api.ShardOverview) bool { return !s.Served && !s.Moving }

func degraded(what, action string) api.Finding {
	return api.Finding{Severity: api.HealthDegraded, What: what, Action: action}
}

func nodeCause(name string) string { return "node " + name }

// onlyLacksShards reports whether a node's only fault is that it serves no shard, as when its neighbours are dead.
func onlyLacksShards(n api.NodeOverview) bool {
	return len(n.FailingChecks) == 1 && n.FailingChecks[0].Name == "shards"
}

// causedBy gives findings the same cause, so that they are shown as one problem.
func causedBy(cause string, findings ...api.Finding) []api.Finding {
	for i := range findings {
		findings[i].Cause = cause
	}

	return findings
}

// takeoverFindings reports the shards whose change of leader is slow, by the node that they are being taken from.
func takeoverFindings(shards []api.ShardOverview) (findings []api.Finding) {
	slow := map[string][]string{}
	for _, s := range shards {
		former := s.Leader
		if !s.InSync { // the view has already changed
			former = s.Backup
		}
		if s.Slow {
			slow[former] = append(slow[former], strconv.Itoa(s.Shard))
		}
	}

	for _, former := range slices.Sorted(maps.Keys(slow)) {
		what := "requests wait for a slow takeover of shards " + strings.Join(slow[former], " ")
		findings = append(findings, causedBy(nodeCause(former), degraded(what, slowTakeoverAdvice))...)
	}

	return findings
}

// oneReplicaFindings reports the served shards that have neither a backup in sync nor a witness, by pair of nodes.
func oneReplicaFindings(shards []api.ShardOverview) (findings []api.Finding) {
	type pair struct{ leader, backup string }

	var pairs []pair
	alone := map[pair][]string{}
	for _, s := range shards {
		if !s.Served || s.InSync || s.Witness != "" {
			continue
		}

		p := pair{s.Leader, s.Backup}
		if alone[p] == nil {
			pairs = append(pairs, p)
		}
		alone[p] = append(alone[p], strconv.Itoa(s.Shard))
	}

	for _, p := range pairs {
		what := fmt.Sprintf("shards with one replica, on %s: %s", p.leader, strings.Join(alone[p], " "))
		action := "do not stop " + p.leader + " until these shards have two replicas again. Their new writes are only on " +
			"its disk, until " + p.backup + " has caught up or its replicas are rebuilt"
		findings = append(findings, causedBy(nodeCause(p.backup), degraded(what, action))...)
	}

	return findings
}

// minEventShare is the fraction of a disk below which retained events are not blamed for filling it.
const minEventShare = 0.05

// eventFindings warns of a node whose retained events take more than half of the space that they can have, unless
// their size limit stops them in time. Events are never deleted to make room, so only the operator can help.
func eventFindings(n api.NodeOverview) []api.Finding {
	e := n.Events
	if e.Room == nil || float64(e.Bytes) <= minEventShare*float64(n.Disk.Size) {
		return nil
	}

	room := uint64(max(*e.Room, 0))
	limitFits := e.MaxBytes > 0 && e.MaxBytes <= e.Bytes+room
	if e.Bytes <= room || limitFits {
		return nil
	}

	what := fmt.Sprintf("retained events take %d MiB on %s, whose disk has room for only %d MiB more", e.Bytes>>20,
		n.Name, room>>20)
	action := fmt.Sprintf("enlarge the disk, or restart the nodes with a shorter --event-retention or with "+
		"--event-retention-mb below %d: writes stop when events fill the disk", (e.Bytes+room)>>20)

	return []api.Finding{degraded(what, action)}
}

// rejectsStore reports whether a node is being dialled by a store that is no member, such as a removed node's.
func rejectsStore(n api.NodeOverview) bool { return slices.Contains(n.Mismatches, shard.OtherStore) }

// isAtRisk reports whether a shard is not served from two replicas in sync.
func isAtRisk(s api.ShardOverview) bool { return !s.Served || !s.InSync }
