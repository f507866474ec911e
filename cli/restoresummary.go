package cli

import (
	"tandem/cli/backup"
	"tandem/gateway/api"
)

// restoreSummary is the result of every form of "tandem restore". In a dry run it says what would be done.
type restoreSummary struct {
	At        string `json:"at"`
	DryRun    bool   `json:"dryRun"`
	Created   int64  `json:"created"`
	Changed   int64  `json:"changed"`
	Deleted   int64  `json:"deleted"`
	Unchanged int64  `json:"unchanged"` // they equal the backup or, without --overwrite, exist already

	Differences map[string]difference `json:"differences"` // by cause
	LostShards  []int                 `json:"lostShards"`
	Indexes     []string              `json:"indexes"`          // those that were enabled
	Unique      []string              `json:"unique"`           // the constraints that were verified
	Private     []string              `json:"private,omitzero"` // the attributes that were made private
	Writes      []plannedWrite        `json:"writes,omitzero"`  // with --overwrite --dry-run
	outcome
}

// difference counts the users that a restore has left different from the backup for one cause.
type difference struct {
	Count    int64    `json:"count"`
	Examples []string `json:"examples"` // ids
}

// plannedWrite is a write that a dry run has left out.
type plannedWrite struct {
	Op     string    `json:"op"`
	ID     string    `json:"id"`
	Before *api.User `json:"before"` // nil for a create
	After  *api.User `json:"after"`  // nil for a delete
}

// newRestoreSummary returns the summary of a restore that has not begun.
func newRestoreSummary(flags restoreFlags, plan backup.Plan) *restoreSummary {
	summary := &restoreSummary{At: stateTime(plan), DryRun: flags.DryRun, Differences: map[string]difference{},
		LostShards: append([]int{}, lostShards(plan)...), Indexes: []string{}, Unique: []string{}}
	if flags.Overwrite && flags.DryRun {
		summary.Writes = []plannedWrite{}
	}

	return summary
}

// addDifferences adds the samples that have users to a summary.
func addDifferences(summary *restoreSummary, byCause map[string]sample) {
	for cause, s := range byCause {
		if s.count > 0 {
			summary.Differences[cause] = difference{s.count, s.ids}
		}
	}
}

// printRestoreSummary prints the summary of a restore that has ended, unless it was refused before it began.
func printRestoreSummary(job restoreJob) {
	summary := *job.summary
	summary.Seconds = secondsSince(job.start)

	switch {
	case summary.Complete:
		summary.Resume = nil
	case summary.Resume == nil:
		return
	}
	printSummary(job.out, job.flags.summaryFlags, summary)
}
