package soak

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/shard"
	"tandem/wire/api"
)

// remedy is something that the operator does once the status has called for it for some time.
type remedy struct {
	why      string
	patience time.Duration
	steps    []step
}

// How long the operator waits before a step that is harmless, may lose data, or is a last resort.
const (
	beforeHarmless   = time.Second
	beforeLoss       = 6 * time.Second
	beforeLastResort = 20 * time.Second
)

// What the operator looks for in the text of the status.
var (
	nodeName     = regexp.MustCompile(`db-\d+`)
	quoted       = regexp.MustCompile("(?:stop (db-\\d+|all nodes), (?:and )?run )?`((?:tandem|\\S*node) [^`]+)`")
	shardList    = regexp.MustCompile(`shards \[([\d ]+)\] are corrupt`)
	exportFirst  = regexp.MustCompile("store of (db-\\d+) that cannot return.*?(stop it, )?run `(\\S*node export [^`]+)`")
	lostWrites   = regexp.MustCompile("`tandem-node forget '([^`]+)'`")
	asksForSpace = regexp.MustCompile(`[Ff]ree (up )?space|how full|slow or full|cannot store`)
	lastResort   = regexp.MustCompile(`only if that is gone for good|if you cannot wait for that`)
	conditional  = regexp.MustCompile(`\b[Ii]f\b`)
)

// readStatus returns what the status tells an operator to do. The operator knows the state of the machines, but nothing
// about their data.
func readStatus(d *drill, o api.Overview) (remedies []remedy) {
	beforeStart := beforeHarmless
	if d.story.hasty {
		beforeStart += 3 * beforeLoss / 2
	}

	findings := o.Findings
	if op := o.NodeOperation; op != nil {
		findings = append(findings, api.Finding{What: "the " + op.Kind, Action: op.Stalled + " " + op.Waiting})
	}

	for _, f := range findings {
		why := f.What + "\n\tto do: " + f.Action
		// A copy with lost writes is not imported, because that would hide a loss which no dry run has announced.
		if match := lostWrites.FindStringSubmatch(f.Action); match != nil {
			forget := typed("tandem-node forget --force "+match[1], "", 0)
			remedies = append(remedies, remedy{why, beforeHarmless, []step{forget}})
		}
		if conditionsHold(d, o, f.Action) {
			for _, steps := range readCommands(d, o, f) {
				remedies = append(remedies, remedy{why, beforeLoss, append(readExport(f.Action), steps...)})
			}
		}

		for _, name := range nodeName.FindAllString(why, -1) {
			m := d.machines[name]
			listed := slices.ContainsFunc(o.Nodes, func(n api.NodeOverview) bool { return n.Name == name })
			// A full disk may be the very reason for replacing a node.
			tooSmall := o.NodeOperation != nil && o.NodeOperation.Leaving == name && d.story.ruins == 0

			switch {
			case !listed && !m.stopped && name != d.spare && strings.Contains(f.Action, "was drained"):
				remedies = append(remedies, remedy{why, beforeHarmless, []step{do(cluster.FaultKill, name, 0)}})
			case strings.HasPrefix(f.What, name+": views") && strings.Contains(f.Action, "move its data directory away"):
				steps := []step{do(cluster.FaultKill, name, 0), do(stepUnmount, name, 0), do(cluster.FaultLaunch, name, 0)}
				remedies = append(remedies, remedy{why, beforeLoss, steps})
			case m.full && !tooSmall && asksForSpace.MatchString(f.Action):
				remedies = append(remedies, remedy{why, beforeHarmless, []step{do(stepFree, name, 0)}})
			case listed && m.stopped && !m.gone && strings.Contains(f.Action, "start "):
				remedies = append(remedies, remedy{why, beforeStart, []step{do(cluster.FaultLaunch, name, 0)}})
			}
		}
	}
	return append(remedies, retire(d, o)...)
}

// conditionsHold reports whether the machines are as lost as some advice presumes for its commands.
func conditionsHold(d *drill, o api.Overview, advice string) bool {
	if strings.Contains(advice, "if half of the data directories") && 2*d.story.ruins < len(o.Nodes) {
		return false
	}
	if at := lastResort.FindStringIndex(advice); at != nil {
		first := advice[:at[0]]
		names := nodeName.FindAllString(first[strings.LastIndex(first, "`")+1:], -1) // after any advice to export
		return !slices.ContainsFunc(names, func(name string) bool { return !d.machines[name].gone })
	}

	return !conditional.MatchString(advice) || !slices.ContainsFunc(o.Nodes, func(n api.NodeOverview) bool {
		return d.machines[n.Name].stopped && !d.machines[n.Name].gone
	})
}

// readCommands returns the steps for each command that a finding quotes. A dry run is followed by the real one.
func readCommands(d *drill, o api.Overview, f api.Finding) (procedures [][]step) {
	for _, match := range quoted.FindAllStringSubmatch(f.Action, -1) {
		node, command := match[1], match[2]
		stop := strings.Fields(node)
		switch list := shardList.FindStringSubmatch(f.What); {
		case !strings.Contains(command, "--dry-run"), d.machines[node].gone:
			continue
		case node == "all nodes" && strings.Contains(f.Action, "If you restored it from a copy"):
			continue
		case node == "all nodes":
			stop = nil
			for _, n := range o.Nodes {
				if !d.machines[n.Name].gone {
					stop = append(stop, n.Name)
				}
			}
			command = strings.Replace(command, "DIR...", strings.Join(stop, " "), 1)
			if strings.Contains(f.Action+d.refusal, "--allow-loss") {
				command += " --allow-loss"
			}
		case list != nil:
			command = strings.Replace(command, "N,...", strings.ReplaceAll(list[1], " ", ","), 1)
		}

		steps := []step{typed(command, node, 0), typed(strings.Replace(command, " --dry-run", "", 1), node, 0)}
		for _, name := range stop {
			steps = slices.Insert(steps, 0, do(cluster.FaultKill, name, 0))
			steps = append(steps, do(cluster.FaultLaunch, name, 0))
		}
		procedures = append(procedures, steps)
	}
	return procedures
}

// readExport returns the steps that save a copy before some advice gives it up.
func readExport(advice string) []step {
	match := exportFirst.FindStringSubmatch(advice)
	if match == nil {
		return nil
	}

	node, export := match[1], typed(match[3], "", 0)
	if match[2] == "" {
		return []step{export}
	}
	return []step{do(cluster.FaultKill, node, 0), export, do(stepUnmount, node, 0), do(cluster.FaultLaunch, node, 0)}
}

// retire returns what the manual prescribes for the nodes whose machines are lost: to drain or replace them, and to
// cancel an operation that is in the way.
func retire(d *drill, o api.Overview) (remedies []remedy) {
	for _, n := range o.Nodes {
		if !d.machines[n.Name].gone {
			continue
		}
		why := n.Name + " is lost for good"

		// Without the online command, a loss can be accepted only on a new machine under the old name.
		if o.Health == api.HealthDown && !strings.Contains(fmt.Sprint(o.Findings), "tandem accept-loss") {
			steps := []step{do(stepErase, n.Name, 0), do(cluster.FaultLaunch, n.Name, 0)}
			remedies = append(remedies, remedy{why + ", and shards are not served", beforeLastResort, steps})
		}
		if n.Membership == shard.SlotStatusNames[shard.SlotLeaving] {
			continue
		}

		command := "tandem nodes replace " + n.Name + " " + newNode
		if d.story.drains && len(o.Ring) > shard.MinNodes {
			command = "tandem nodes drain " + n.Name
		}
		remedies = append(remedies, remedy{why, 2 * beforeHarmless, []step{typed(command, "", 0)}})

		if op := o.NodeOperation; op != nil && !op.Cancelled && op.Stalled+op.Waiting != "" {
			why += fmt.Sprintf(", and the %s is stuck: %s %s", op.Kind, op.Stalled, op.Waiting)
			remedies = append(remedies, remedy{why, beforeLastResort, []step{typed("tandem nodes cancel", "", 0)}})
		}
	}
	return remedies
}

// memory is what the operator remembers of each remedy, by its steps.
type memory struct {
	since map[string]time.Time // since when the status has called for it without a break
	tries counts
}

// choose returns the first remedy that is due, if any. Each try makes a remedy wait longer, which gives others a turn.
func choose(m *memory, remedies []remedy, now time.Time) (chosen remedy) {
	before := m.since
	m.since = map[string]time.Time{}
	for _, r := range remedies {
		key := fmt.Sprint(r.steps)
		since, known := before[key]
		if !known {
			since = now
		}

		if chosen.steps == nil && now.Sub(since) >= r.patience*time.Duration(1+m.tries[key]) {
			chosen, since = r, now
			m.tries[key]++
			delete(before, key)
		}
		m.since[key] = since
	}
	return chosen
}
