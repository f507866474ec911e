package cli

import (
	"fmt"
	"io"
	"slices"

	"tandem/wire/api"
)

// problem is a finding, with the later ones that have the same cause.
type problem struct {
	api.Finding
	related []api.Finding
}

// groupFindings puts each finding under the first one with the same cause, as the web console does.
func groupFindings(findings []api.Finding) (problems []problem) {
	for _, f := range findings {
		first := slices.IndexFunc(problems, func(p problem) bool { return f.Cause != "" && p.Cause == f.Cause })
		if first < 0 {
			problems = append(problems, problem{Finding: f})
		} else {
			problems[first].related = append(problems[first].related, f)
		}
	}

	return problems
}

func printProblems(out io.Writer, problems []problem) {
	if len(problems) > 0 {
		fmt.Fprint(out, "\nPROBLEMS\n")
	}

	for _, p := range problems {
		fmt.Fprint(out, wrapped("- ", p.What), wrapped("  to do: ", p.Action))
		for _, f := range p.related {
			fmt.Fprint(out, wrapped("  - ", f.What), wrapped("    to do: ", f.Action))
		}
	}
}
