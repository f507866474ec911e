package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"tandem/cli/backup"
	"tandem/cli/backup/manifest"
	"tandem/cli/progress"
	"tandem/cli/uniques"
	"tandem/client/httpapi"
	"tandem/gateway/api"
	"tandem/internal/shell"
	"tandem/shard"
	"tandem/wire/proc"
)

// countYielded adds the users of a finished batch that were created without some unique values to the result.
func countYielded(r restoreResult, plan backup.Plan, lines []importLine) restoreResult {
	for _, line := range lines {
		// The user exists if an earlier attempt at the same line was applied.
		exists := line.state != linePending && line.state != lineRejected
		if len(line.yielded) == 0 || !exists {
			continue
		}

		id, created := backup.PartOf(plan, line.ID), backup.User{JSON: line.Text, Created: line.restored.Created}
		r.digests[id] = r.digests[id].Without(line.restored.Fingerprint()).With(created.Fingerprint())
		r.yielded = r.yielded.with(line.ID)
		if r.yielded.count > rejectionsShown {
			continue
		}
		for _, v := range line.yielded {
			r.owners, r.values = append(r.owners, line.ID), append(r.values, v)
		}
	}

	return r
}

// reportYielded names the users that were restored without a unique value, and those that have it. It fails if there
// are any.
func reportYielded(job restoreJob, r restoreResult, held uniques.Holders) error {
	if r.yielded.count == 0 {
		return nil
	}

	for i, v := range r.values {
		what := "its " + v.Field
		if v.Index != "" {
			what = "one element of " + what
		}
		fmt.Fprintf(job.text, "user %q was restored without %s: %s\n", r.owners[i], printable(what),
			printable(uniques.Describe(v, held[v.Key], job.private)))
	}
	fmt.Fprintf(job.text, "Give these users other values. Or free the values, or drop the constraint, and run restore "+
		"with\n  --overwrite %s\nWith --dry-run, that lists all of them.\n", backup.Selector(job.plan)+exceptFlags(job.flags))

	return exitError{exitDiffers, fmt.Errorf("the cluster's unique constraints refused a value of %s",
		shard.Quantity(r.yielded.count, "user"))}
}

// warnOfMissingConstraints names the backup's constraints that the cluster lacks. An undo creates none, because they
// may have been dropped on purpose, but it may also be filling a new cluster.
func warnOfMissingConstraints(job restoreJob) {
	recorded := manifest.IndexesAt(job.plan.Manifest, job.plan.At).Unique
	if len(recorded) == 0 {
		return
	}

	present, known, _ := httpapi.UniqueFields(job.gateway) // an undo of some users must work while a shard is down
	for _, field := range recorded {
		if known && !slices.Contains(present, field) {
			fmt.Fprintf(job.log, "warning: %s was unique at that time, but the cluster has no such constraint; to create "+
				"it, run\n  %s\n", printable(field), constraintCommand(field, targetFlags(job)))
		}
	}
}

func constraintCommand(field, flags string) string {
	return fmt.Sprintf("%s index create %s --unique %s", proc.Program(), progress.Printable(shell.Quote(field)), flags)
}

// restoreConstraints creates the unique constraints that the backup has recorded for the restored time, and waits for
// their checks. It fails if users violate one. Like restoreIndexes, it prints the command for one that it cannot create
// or wait for.
func restoreConstraints(ctx context.Context, job restoreJob, resume string) (failure error) {
	gateway, err := httpapi.New(job.flags.Flags, changeTimeout) // unlike job.gateway, it reads no private values
	if err != nil {
		return err
	}
	gateway = httpapi.WithContext(ctx, gateway)

	for _, field := range manifest.IndexesAt(job.plan.Manifest, job.plan.At).Unique {
		command := constraintCommand(field, targetFlags(job))
		status, err := makeUnique(gateway, job, field)

		switch {
		case ctx.Err() != nil:
			return stoppedRestore(ctx, ctx.Err(), resume)
		case err != nil:
			fmt.Fprintf(job.log, "warning: %s is not known to be unique: %s\ncreate and check the constraint with an "+
				"admin token:\n  %s\n", printable(field), printable(err.Error()), command)
		case status.State == api.ConstraintVerified:
			fmt.Fprintf(job.text, "%s is unique\n", printable(field))
			job.summary.Unique = append(job.summary.Unique, field)
		default:
			fmt.Fprint(job.text, describeCheck(explainCheck(gateway, status)))
			fmt.Fprintf(job.text, "All of them were restored, and new duplicates are refused. Change or delete users "+
				"until each value has one, and then run\n  %s\n", command)
			failure = cmp.Or[error](failure, exitError{exitDiffers,
				fmt.Errorf("the listed users violate the constraint on %s", printable(field))})
		}
	}

	return failure
}

// makeUnique creates a constraint, and returns the result of its check.
func makeUnique(gateway httpapi.Client, job restoreJob, field string) (status api.ConstraintStatus, err error) {
	change, err := httpapi.CreateConstraint(gateway, field)
	if err != nil {
		return status, err
	}

	display := progress.Start(job.log)
	defer progress.Stop(display)

	status, err = httpapi.AwaitConstraint(gateway, field, change.Revision, indexPatience.stalled,
		func(s api.ConstraintStatus) {
			progress.Set(display, progress.Update{Phase: "checking", Unit: "users", Done: int64(s.Walked),
				Total: int64(s.Users)})
		})
	if err == nil && status.State == api.ConstraintOff {
		err = errors.New("the constraint has been dropped meanwhile")
	}

	return status, err
}
