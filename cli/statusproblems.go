package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"tandem/gateway/api"
)

// problem is a finding, with those that only follow from it.
type problem struct {
	api.Finding
	consequences []api.Finding
}

// groupFindings puts the consequences of a node's state under the finding that reports that state, so that one dead
// node is one problem.
func groupFindings(o api.Overview) (problems []problem) {
	for _, f := range o.Findings {
		cause := slices.IndexFunc(problems, func(p problem) bool { return followsFrom(o, f, p.Finding) })
		if cause < 0 {
			problems = append(problems, problem{Finding: f})
		} else {
			problems[cause].consequences = append(problems[cause].consequences, f)
		}
	}

	return problems
}

// followsFrom reports whether cause is about a node's state, and f a consequence of it. Findings name nodes only in
// words, so the tests of package admin check that these phrases match.
func followsFrom(o api.Overview, f, cause api.Finding) bool {
	i := slices.IndexFunc(o.Nodes, func(n api.NodeOverview) bool {
		return strings.HasPrefix(cause.What, n.Name+" is "+n.State+": ")
	})
	if i < 0 {
		return false
	}
	node := o.Nodes[i]

	failsCheck := strings.HasPrefix(f.What, node.Name+": ")
	heals := node.Healing != nil && f.What == node.Healing.Detail
	witnessed := strings.Contains(f.What, " stores the writes that "+node.Name+" lacks")
	leftAlone := slices.ContainsFunc(o.Shards, func(s api.ShardOverview) bool {
		lostBackup := s.Backup == node.Name && !s.InSync && s.Witness == ""
		return lostBackup && strings.HasPrefix(f.What, "shards with one replica, on "+s.Leader+": ")
	})

	return failsCheck || heals || witnessed || leftAlone
}

func printProblems(out io.Writer, problems []problem) {
	if len(problems) > 0 {
		fmt.Fprint(out, "\nPROBLEMS\n")
	}

	for _, p := range problems {
		fmt.Fprint(out, wrapped("- ", p.What), wrapped("  to do: ", p.Action))
		for _, f := range p.consequences {
			fmt.Fprint(out, wrapped("  - ", f.What), wrapped("    to do: ", f.Action))
		}
	}
}
