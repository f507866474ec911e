package admin

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"tandem/internal/shell"
	"tandem/shard"
	"tandem/wire/api"
)

const (
	// theShards stands for the numbers of the shards in a finding. With it, shards in the same situation get equal
	// findings, which lossFindings merges before it fills in the numbers.
	theShards = "{shards}"

	noMajorityAdvice = "make sure that more than half of the nodes run with their data and can reach each other. Only " +
		"if half of the data directories or more are gone for good, " + recoverAdvice

	foreignAdvice = "the nodes have another cluster's data than this gateway has served: start them with their own " +
		"data directories. If you have replaced the cluster, or a recovery has said so, restart this gateway instead"
)

// CopySilence returns why a survey allows no verdict, and what to do.
func CopySilence(survey CopySurvey) string {
	hasOwn := slices.ContainsFunc(survey.reports, func(r copyReport) bool { return r.status.Node != "" })
	if !hasOwn && slices.ContainsFunc(survey.reports, func(r copyReport) bool { return r.foreign }) {
		return foreignAdvice
	}

	return "no node is in contact with a majority: " + noMajorityAdvice
}

// lossFindings returns the advice for those of the shards that have a verdict. Nothing else advises accepting a loss.
func lossFindings(survey CopySurvey, verdicts []LossReport, shards []int) (findings []api.Finding) {
	groups := map[api.Finding][]string{} // the numbers of the shards that share a finding
	for _, v := range verdicts {
		if !slices.Contains(shards, v.Shard) {
			continue
		}

		var copies []string
		for _, c := range v.Copies {
			if c.Store != "" {
				c.Health += " in the former store " + c.Store
			}
			if c.Store == "" && c.Node == v.doubtful {
				c.Health += " except for a torn or garbled last write"
			}
			copies = append(copies, c.Role+" "+c.Node+": "+c.Health)
		}
		f := api.Finding{Severity: api.HealthDown, Action: lossAction(v, verdicts),
			What: "no reachable copy of shards " + theShards + " is known to have all writes (" +
				strings.Join(copies, ", ") + ")"}

		if groups[f] == nil {
			findings = append(findings, f)
		}
		groups[f] = append(groups[f], strconv.Itoa(v.Shard))
	}

	for i, f := range findings {
		findings[i].What = strings.ReplaceAll(f.What, theShards, strings.Join(groups[f], " "))
		findings[i].Action = strings.ReplaceAll(f.Action, theShards, strings.Join(groups[f], ","))
	}

	return findings
}

// lossAction returns the advice for the verdict v, which is one of all.
func lossAction(v LossReport, all []LossReport) string {
	condition, force := v.condition, ""
	if len(v.Absent) > 0 {
		force = "--force "
	}

	isUnmeasured := func(c api.ShardCopy) bool { return c.Health == string(shard.CopyUnmeasured) }
	hasBestSpare := func(other LossReport) bool { return other.choice.Best != nil }

	// First come the remedies that can be applied now, and then the reasons to wait or to prepare a node.
	switch {
	case shard.Remedy(v.Remedy) == shard.Salvage:
		return condition + "stop " + v.Keep.Node + ", run `tandem-node accept-loss --data DIR --shards " + theShards +
			" --dry-run` on its directory, run it again without --dry-run, and start it; then check the status again"
	case isOnline(v):
		return condition + "run `tandem accept-loss --shards " + theShards + " " + force + "--dry-run`, which shows " +
			"what is lost, and run it again without --dry-run"
	case slices.ContainsFunc(v.Copies, isUnmeasured):
		return "wait while the nodes find out how much of their corrupt or set-aside copies can be read"
	case v.choice.Best != nil && v.choice.Obstacle == "":
		return "keep " + v.best.Store + " on " + v.best.Node + ", which has the best copy; follow any advice for other " +
			"shards, and check the status again"
	case len(v.silent) > 0:
		return condition + "use an empty directory, and check the status again"
	case !slices.ContainsFunc(all, hasBestSpare):
		return condition + "give any node whose store was replaced or left out an empty directory, and keep the former " +
			"one, whose users `tandem-node export DIR FILE` reads. Wait until one of the new stores has joined, and " +
			"check the status again"
	}

	return condition + "wait until one of the new stores has joined, and check the status again"
}

// lossCondition returns what to try before a verdict's remedy, as the start of a sentence that the remedy
// completes. For example: "start db-1 with its data; only if that is gone for good, ".
func lossCondition(v LossReport) (condition string) {
	if v.choice.Obstacle != "" {
		condition = exportAdvice(v, shell.Word(v.best.Store))
	}
	if names := absentWith(v, shard.CopyUnknown); len(names) > 0 {
		condition += "fix what keeps " + strings.Join(names, " and ") + " from measuring a copy, such as a full disk " +
			"(see the log); only if you cannot, "
	}
	if len(v.silent) > 0 {
		otherwise := "only if that is gone for good, "
		if v.LastWritesOnly {
			otherwise = "if you cannot wait for that, you risk at most the writes of the last moment before " +
				v.Keep.Node + " stopped, and " + strings.Join(v.silent, " and ") + " may still return later: "
		}
		condition += "start " + strings.Join(v.silent, " with its data, and ") + " with its data; " + otherwise
	}

	switch {
	case condition != "":
		return condition
	case v.leader.Health == string(shard.CopyLost) && !v.leftOut:
		return "if you still have the former data directory of " + v.leader.Node + ", start it with that; otherwise "
	}

	return "to continue from the best copy, "
}

// absentWith returns the absent nodes that have a copy of the given health.
func absentWith(v LossReport, health shard.CopyHealth) (names []string) {
	for _, c := range v.Copies {
		if c.Health == string(health) && slices.Contains(v.Absent, c.Node) && !slices.Contains(names, c.Node) {
			names = append(names, c.Node)
		}
	}

	return names
}

// exportAdvice says how to save the users of a best copy that cannot lead. store is its path, quoted for a shell.
func exportAdvice(v LossReport, store string) string {
	export := "run `tandem-node export --shards " + theShards + " " + store + " FILE`"
	if v.choice.Best.Running {
		export = "stop it, " + export + ", keep that directory, and give the node an empty one unless it was drained"
	}

	return fmt.Sprintf("the best copy is in a store of %s that cannot return, because %s: %s. Once the shards are "+
		"served, "+importCommand+" brings the missing users back. After the export, ",
		v.best.Node, v.choice.Obstacle, export)
}
