package admin

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"tandem/gateway/api"
	"tandem/shard"
)

// minFreeDisk is the fraction of a node's disk that must be free; less is reported as a problem.
const minFreeDisk = 0.1

// buildDetails matches what may differ between two builds of one commit (see proc.Build): the digits of its hash after
// the first seven, which depend on the clone, and the versions of Go and RocksDB, which depend on the machine.
var buildDetails = regexp.MustCompile(`([0-9a-f]{7})[0-9a-f]+| go1\..*`)

// diagnose returns the health of the cluster and its problems, most severe first. The survey and its verdicts are
// needed only while a shard is down.
func diagnose(o *api.Overview, copies CopySurvey, verdicts []LossReport) (health string, findings []api.Finding) {
	health = api.HealthOK
	findings = append([]api.Finding{}, o.Expired...) // first, because they cause the others
	majorityLost := isMajorityLost(o.Nodes)

	var unserved, slow []int
	var complete []api.ShardOverview    // the unserved shards that are not known to lack writes
	oneReplica := map[string][]string{} // shards with neither a backup in sync nor a witness, by leader
	for _, s := range o.Shards {
		if isDown(s) {
			unserved = append(unserved, s.Shard)
			if !slices.ContainsFunc(verdicts, func(v LossReport) bool { return v.Shard == s.Shard }) {
				complete = append(complete, s)
			}
		} else if s.Slow {
			slow = append(slow, s.Shard)
		} else if s.Served && !s.InSync && s.Witness == "" {
			oneReplica[s.Leader] = append(oneReplica[s.Leader], strconv.Itoa(s.Shard))
		}
	}
	down := len(unserved) > 0
	if down {
		health = api.HealthDown
		findings = append(findings, api.Finding{
			Severity: api.HealthDown,
			What:     "no node serves shards " + strings.Trim(fmt.Sprint(unserved), "[]"),
			Action:   unservedAction(o.Nodes, copies, majorityLost),
		})
		findings = append(findings, lossFindings(copies, verdicts, unserved)...)
		findings = append(findings, unservedWitnessFindings(groupWitnessed(complete, false))...)
	}
	if len(slow) > 0 {
		what := "requests wait for a slow takeover of shards " + strings.Trim(fmt.Sprint(slow), "[]")
		findings = append(findings, degraded(what, slowTakeoverAdvice))
	}

	findings = append(findings, o.LostWrites...)
	for _, s := range o.Shards {
		if s.Differs != "" {
			what := fmt.Sprintf("the replicas of shard %d differ: %s", s.Shard, s.Differs)
			findings = append(findings, degraded(what, divergenceAction(s)))
		}
	}

	var builds, sources []string
	for _, n := range o.Nodes {
		if n.State == stateStandby && n.Membership == shard.SlotStatusNames[shard.SlotLeaving] {
			continue // a drained node's disk and build no longer matter
		}

		if n.State != stateLive && n.State != stateStandby {
			findings = append(findings, degraded(n.Name+" is "+n.State+": "+n.Reason, nodeAction(n, o.Ring, down)))
		}
		for _, check := range n.FailingChecks {
			action := checkAction(n, check.Name, majorityLost, down)
			findings = append(findings, degraded(n.Name+": "+check.Name+": "+check.Reason, action))
		}
		if n.Disk.Size > 0 && float64(n.Disk.Free) < minFreeDisk*float64(n.Disk.Size) {
			what := fmt.Sprintf("the disk of %s has %d MiB left", n.Name, n.Disk.Free>>20)
			findings = append(findings, degraded(what, "free up space: writes stop while the disk is full"))
		}
		if !down { // a shard that nobody serves cannot be rebuilt
			findings = append(findings, healingFindings(n)...)
		}
		findings = append(findings, eventFindings(n)...)
		findings = append(findings, clockFindings(n.Name, n.ClockSkew)...)
		if n.Repair.NoRoom != "" {
			findings = append(findings, degraded("the repair of "+n.Name+" is waiting, because "+n.Repair.NoRoom,
				removalAction(tryFreeing, n.Name, o.Ring)))
		}

		if source := buildDetails.ReplaceAllString(n.Build, "$1"); source != "" && !slices.Contains(sources, source) {
			sources = append(sources, source)
			builds = append(builds, n.Build)
		}
	}
	if len(builds) > 1 {
		what := "the nodes run different builds: " + strings.Join(builds, "; ")
		findings = append(findings, degraded(what, "finish the upgrade, one node at a time"))
	}

	findings = append(findings, clockFindings("this gateway", o.ClockSkew)...)
	findings = append(findings, constraintFindings(o.Unique)...)

	// Shards with one replica are listed last, because they are usually a consequence of another finding.
	for _, n := range o.Nodes {
		if shards := oneReplica[n.Name]; len(shards) > 0 {
			what := fmt.Sprintf("shards with one replica, on %s: %s", n.Name, strings.Join(shards, " "))
			findings = append(findings,
				degraded(what, "do not stop "+n.Name+" until these shards have two replicas again"))
		}
	}
	findings = append(findings, witnessFindings(groupWitnessed(o.Shards, true))...)

	if !down && len(findings) > 0 {
		health = api.HealthDegraded
	}
	return health, findings
}

func isDown(s api.ShardOverview) bool { return !s.Served && !s.Moving }

func degraded(what, action string) api.Finding {
	return api.Finding{Severity: api.HealthDegraded, What: what, Action: action}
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
