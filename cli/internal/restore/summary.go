package restore

import (
	"tandem/cli/backup"
	"tandem/cli/internal/command"
	"tandem/cli/internal/preview"
)

// jsonSummary is the result of every form of "tandem restore". In a dry run it says what would be done.
type jsonSummary struct {
	At        string `json:"at"`
	DryRun    bool   `json:"dryRun"`
	Created   int64  `json:"created"`
	Changed   int64  `json:"changed"`
	Deleted   int64  `json:"deleted"`
	Unchanged int64  `json:"unchanged"`       // they equal the backup or, without --overwrite, exist already
	Erased    int64  `json:"erased,omitzero"` // left out

	Differences map[string]difference `json:"differences"` // by cause
	LostShards  []int                 `json:"lostShards"`
	Indexes     []string              `json:"indexes"`          // those that were enabled
	Unique      []string              `json:"unique"`           // the constraints that were verified
	Private     []string              `json:"private,omitzero"` // the attributes that were made private
	Writes      []preview.Write       `json:"writes,omitzero"`  // with --overwrite --dry-run
	Revived     difference            `json:"revived,omitzero"` // created by an undo, with private attributes

	NewerPrivate difference `json:"newerPrivate,omitzero"` // created with later private attributes or blocks
	command.Outcome
}

// difference counts some users, such as those that a restore has left different from the backup for one cause.
type difference struct {
	Count    int64    `json:"count"`
	Examples []string `json:"examples"` // ids
}

// newSummary returns the summary of a restore that has not begun.
func newSummary(flags Flags, plan backup.Plan) *jsonSummary {
	summary := &jsonSummary{At: stateTime(plan), DryRun: flags.DryRun, Differences: map[string]difference{},
		LostShards: append([]int{}, lostShards(plan)...), Indexes: []string{}, Unique: []string{}}
	if flags.Overwrite && flags.DryRun {
		summary.Writes = []preview.Write{}
	}

	return summary
}

// addDifferences adds the samples that have users to a summary.
func addDifferences(summary *jsonSummary, byCause map[string]sample) {
	for cause, s := range byCause {
		if s.count > 0 {
			summary.Differences[cause] = difference{s.count, s.ids}
		}
	}
}

// printSummary prints the summary of a restore that has ended, unless it was refused before it began.
func printSummary(j job) {
	summary := *j.summary
	summary.Seconds = command.SecondsSince(j.start)

	switch {
	case summary.Complete:
		summary.Resume = nil
	case summary.Resume == nil:
		return
	}
	command.PrintSummary(j.Out, j.flags.SummaryFlags, summary)
}
