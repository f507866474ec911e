package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"tandem/cli/backup"
	"tandem/cli/backup/manifest"
	"tandem/cli/internal/bulk"
	"tandem/cli/internal/command"
	"tandem/cli/internal/constraint"
	"tandem/cli/progress"
	"tandem/cli/uniques"
	"tandem/client/httpapi"
	"tandem/internal/proc"
	"tandem/internal/shell"
	"tandem/shard"
	"tandem/wire/api"
)

// countYielded adds the users of a finished batch that were created without some unique values to the result.
func countYielded(r createResult, plan backup.Plan, batch userBatch) createResult {
	for i, line := range batch.lines {
		// The user exists if an earlier attempt at the same line was applied.
		exists := line.State != bulk.Pending && line.State != bulk.Rejected
		if len(line.Yielded) == 0 || !exists {
			continue
		}

		user := batch.users[i]
		id, created := backup.PartOf(plan, user.ID), backup.User{JSON: line.Body, Created: user.Created}
		r.digests[id] = r.digests[id].Without(user.Fingerprint()).With(created.Fingerprint())
		r.yielded = r.yielded.with(user.ID)
		if r.yielded.count > rejectionsShown {
			continue
		}
		for _, v := range line.Yielded {
			r.owners, r.values = append(r.owners, user.ID), append(r.values, v)
		}
	}

	return r
}

// reportYielded names the users that were restored without a unique value, and those that have it. It fails if there
// are any.
func reportYielded(j job, r createResult, held uniques.Holders) error {
	if r.yielded.count == 0 {
		return nil
	}

	repair := "run restore with\n  --overwrite %s\nWith --dry-run, that lists all of them.\n"
	for i, v := range r.values {
		// An undo would need --private for this value, and so bring back everybody's old password.
		if key, ok := strings.CutPrefix(v.Field, shard.AttributePrefix); ok && slices.Contains(j.plan.Kept, key) {
			repair = "delete these users and run restore with\n  --resume %s\n"
		}
		what := "its " + v.Field
		if v.Index != "" {
			what = "one element of " + what
		}
		fmt.Fprintf(j.text, "user %q was restored without %s: %s\n", r.owners[i], progress.Printable(what),
			progress.Printable(uniques.Describe(v, held[v.Key], j.private)))
	}
	fmt.Fprintf(j.text, "Give these users other values. Or free the values, or drop the constraint, and "+repair,
		stateFlags(j)+exceptFlags(j.flags))

	return command.Exit(command.Differs, fmt.Errorf("the cluster's unique constraints refused a value of %s",
		shard.Quantity(r.yielded.count, "user")))
}

// warnOfMissingConstraints names the backup's constraints that the cluster lacks. An undo creates none, because they
// may have been dropped on purpose, but it may also be filling a new cluster.
func warnOfMissingConstraints(j job) {
	recorded := manifest.IndexesAt(j.plan.Manifest, j.plan.At).Unique
	if len(recorded) == 0 {
		return
	}

	present, err := httpapi.UniqueFields(j.gateway) // an undo of some users must work while a shard is down
	for _, field := range recorded {
		if err == nil && !slices.Contains(present, field) {
			fmt.Fprintf(j.Log, "warning: %s was unique at that time, but the cluster has no such constraint; to create "+
				"it, run\n  %s\n", progress.Printable(field), constraintCommand(field, targetFlags(j)))
		}
	}
}

func constraintCommand(field, flags string) string {
	return fmt.Sprintf("%s index create %s --unique %s", proc.Program(), progress.Printable(shell.Quote(field)), flags)
}

// check is the request to create a unique constraint, which the nodes then check.
type check struct {
	gateway  httpapi.Client // unlike job.gateway, it reads no private values
	field    string
	revision uint64
	err      error
}

// createConstraints creates the unique constraints that the backup has recorded for the restored time.
func createConstraints(ctx context.Context, j job) (checks []check) {
	gateway, failure := httpapi.New(j.flags.Flags, command.ChangeTimeout)

	for _, field := range manifest.IndexesAt(j.plan.Manifest, j.plan.At).Unique {
		c := check{gateway: httpapi.WithContext(ctx, gateway), field: field, err: failure}
		if c.err == nil {
			change, err := httpapi.CreateConstraint(c.gateway, field)
			c.revision, c.err = change.Revision, err
		}
		checks = append(checks, c)
	}

	return checks
}

// awaitConstraints waits for the checks of constraints, and fails if users violate one. Like createIndexes, it prints
// the command for one that it could not create or wait for.
func awaitConstraints(ctx context.Context, j job, checks []check, resume string) (failure error) {
	for _, c := range checks {
		field := c.field
		create := constraintCommand(field, targetFlags(j))
		status, err := awaitCheck(c, j.Log)

		switch {
		case ctx.Err() != nil:
			return stopped(ctx, ctx.Err(), resume)
		case err != nil:
			fmt.Fprintf(j.Log, "warning: %s is not known to be unique: %s\ncreate and check the constraint with an "+
				"admin token:\n  %s\n", progress.Printable(field), progress.Printable(err.Error()), create)
		case status.State == api.ConstraintVerified:
			fmt.Fprintf(j.text, "%s is unique\n", progress.Printable(field))
			j.summary.Unique = append(j.summary.Unique, field)
		default:
			fmt.Fprint(j.text, constraint.Describe(constraint.Explain(c.gateway, status)))
			fmt.Fprintf(j.text, "All of them were restored, and new duplicates are refused. Change or delete users "+
				"until each value has one, and then run\n  %s\n", create)
			err = fmt.Errorf("the listed users violate the constraint on %s", progress.Printable(field))
			failure = cmp.Or(failure, command.Exit(command.Differs, err))
		}
	}

	return failure
}

// awaitCheck returns the result of a check.
func awaitCheck(c check, log io.Writer) (status api.ConstraintStatus, err error) {
	if c.err != nil {
		return status, c.err
	}

	display := progress.Start(log)
	defer progress.Stop(display)

	update := progress.Update{Phase: "checking", Unit: "users"}
	status, err = httpapi.AwaitConstraint(c.gateway, c.field, c.revision, command.StallTimeout,
		func(s api.ConstraintStatus) {
			update.Done, update.Total = int64(s.Walked), int64(s.Users)
			update.Resumed = cmp.Or(update.Resumed, update.Done) // the check has had a head start
			progress.Set(display, update)
		})
	if err == nil && status.State == api.ConstraintOff {
		err = errors.New("the constraint has been dropped meanwhile")
	}

	return status, err
}
