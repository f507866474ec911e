package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"tandem/cli/backup"
	"tandem/cli/backup/directory"
	"tandem/cli/backup/manifest"
	"tandem/cli/moment"
	"tandem/cli/uniques"
	"tandem/client/httpapi"
	"tandem/shard"
)

// restoreFlags are the flags of "tandem restore".
type restoreFlags struct {
	httpapi.Flags
	Dir       string   `arg:"" help:"Directory of the backup."`
	At        *string  `help:"Restore the state at this time, such as 2027-01-05T09:30:00Z, '2027-01-05 10:30' (local time) or '10m ago'. The default is the latest state." placeholder:"TIME" env:"-"`
	Resume    bool     `help:"Accept a cluster that has users, and create only the missing ones: to continue an interrupted restore, or to bring back deleted users." xor:"mode" env:"-"`
	Pin       string   `help:"With --at, the exact state that an interrupted restore printed." placeholder:"PIN" env:"-"`
	Overwrite bool     `help:"Undo changes in a cluster that serves: create and update the users that differ from the backup." xor:"mode" env:"-"`
	ID        []string `name:"id" help:"With --overwrite, only this user. Repeat the flag, or separate ids with commas." sep:"none" placeholder:"ID" env:"-"`
	IDsFrom   []string `name:"ids-from" help:"With --overwrite, only the users in this file, one id to a line; - is standard input." sep:"none" placeholder:"FILE" env:"-"`
	Prune     bool     `help:"With --overwrite, also delete the selected users that did not exist at that time." env:"-"`
	Partial   bool     `help:"Restore what is intact, although files of the backup are damaged." env:"-"`
	DryRun    bool     `name:"dry-run" help:"Check the backup and count the users at that time, without contacting the gateway. With --overwrite, list what would be written, field by field." env:"-"`

	ExceptIDsFrom []string `name:"except-ids-from" help:"Never create, change or delete the users in this file, such as those erased on request. It has the format of --ids-from." sep:"none" placeholder:"FILE" env:"-"`

	Lines map[int]int64 `help:"With --at, use so many lines of a shard's file, whatever their times: for a time that a wrong clock has made ambiguous." mapsep:"," placeholder:"SHARD=N" env:"-"`
	summaryFlags
}

// Help returns the details that kong prints for the command.
func (restoreFlags) Help() string {
	return "Creates the users, indexes and unique constraints of a backup in a cluster that has no users, with any " +
		"number of nodes and shards, and then compares the cluster with the backup. Only --overwrite changes users, " +
		"and only --prune deletes any. " +
		"Exit code: 0 every selected user equals the backup, 1 refused (such as a cluster with users, a " +
		"token that may not write, or a time that is not covered or ambiguous), 2 incomplete (the output shows how to " +
		"continue), 3 the gateway is unavailable, 4 a file of the backup is corrupt or missing, 5 finished, but the " +
		"cluster differs from the backup, neither has a selected id (except with --prune), or users share a " +
		"unique value."
}

// Validate is called by kong.
func (flags restoreFlags) Validate() error {
	switch {
	case !flags.Overwrite && (flags.Prune || len(flags.ID)+len(flags.IDsFrom) > 0):
		return errors.New("--id, --ids-from and --prune need --overwrite")
	case slices.Contains(flags.IDsFrom, "-") && slices.Contains(flags.ExceptIDsFrom, "-"):
		return errors.New("--ids-from and --except-ids-from cannot both read standard input")
	case flags.Pin != "" && flags.At == nil:
		return errors.New("--pin needs the --at that was printed with it")
	case len(flags.Lines) > 0 && flags.At == nil:
		return errors.New("--lines needs --at, which applies to the other shards")
	}

	return nil
}

// Run runs "tandem restore".
func (flags restoreFlags) Run(std streams) error {
	gateway, err := httpapi.NewBulk(flags.Flags, requestTimeout)
	if err != nil {
		return err
	}

	ids, err := selectedIDs(flags, std.in)
	if err != nil {
		return err
	}
	except, err := exceptedIDs(flags, std)
	if err != nil {
		return err
	}

	dir, err := directory.OpenToRead(flags.Dir)
	if err != nil {
		return unusableBackup(err)
	}
	defer dir.Close()

	if flags.Overwrite && flags.At != nil {
		if err := checkOwnClock(gateway, *flags.At); err != nil {
			return err
		}
	}

	job := restoreJob{flags: flags, gateway: gateway, start: time.Now()}
	job.plan, err = planRestore(dir.Root, flags, ids, except, std.log)
	if err != nil {
		return unusableBackup(err)
	}

	outputs := []*io.Writer{&std.out.to, &std.log}
	if flags.DryRun { // it has no work to save, so SIGPIPE may end it
		outputs = nil
	}
	ctx, cancel := untilStopped(outputs...)
	defer cancel()
	job.streams, job.text = std, textOutput(std, flags.summaryFlags)
	job.summary = newRestoreSummary(flags, job.plan)
	defer printRestoreSummary(job)

	switch {
	case !flags.Overwrite && flags.DryRun:
		return countBackup(ctx, job)
	case !flags.Overwrite:
		return runRestore(ctx, job)
	}

	u, err := startUndo(ctx, job)
	if err != nil {
		return err
	}
	var swaps uniques.Plan
	if err = writeDifferences(ctx, u); err == nil {
		swaps, err = planSwaps(ctx, u.job, u.result.waiting, u.display)
	}
	if err == nil {
		err = writeSwaps(ctx, u, swaps)
	}

	return finishUndo(ctx, u, err)
}

// restoreJob is what each form of "tandem restore" works with.
type restoreJob struct {
	streams
	flags   restoreFlags
	gateway httpapi.Client
	plan    backup.Plan
	start   time.Time
	private []string // the attributes that are private in the cluster or the backup, whose values are never printed

	text    io.Writer       // for the result in words
	summary *restoreSummary // each step adds what it has done
}

// planRestore interprets the flags that choose a state, and checks the files that the restore needs.
func planRestore(dir *os.Root, flags restoreFlags, ids, except []string, log io.Writer) (backup.Plan, error) {
	var at moment.Moment
	if flags.At != nil { // an empty value, as from an unset shell variable, must not mean the latest state
		parsed, err := moment.Parse(*flags.At, time.Now())
		if err != nil {
			return backup.Plan{}, fmt.Errorf("--at %w", err)
		}
		at = parsed
	}

	if at.Local {
		fmt.Fprintf(log, "note: --at has no time zone; assuming local time: %s\n",
			at.Time.Format("2006-01-02 15:04:05.999 MST (UTC-07:00)"))
	}
	if at.Relative && flags.Resume {
		return backup.Plan{}, fmt.Errorf("--resume: the relative time %q now means another time; give the --at that the "+
			"interrupted restore printed", *flags.At)
	}

	choice := backup.Choice{At: at.Time, Pin: flags.Pin, IDs: ids, Except: except, Lines: flags.Lines}
	plan, err := backup.Prepare(dir, choice, backup.PartBytes)
	if err == nil && !plan.At.IsZero() && flags.Pin == "" { // a pinned state was checked when it was first chosen
		err = backup.CheckDates(plan)
	}
	if err != nil {
		return plan, err
	}
	if plan.Running && flags.Resume && flags.At == nil {
		return plan, errors.New("--resume: a backup is running, so the latest state has changed; give the --at that the " +
			"interrupted restore printed")
	}

	for _, source := range plan.Sources {
		if source.Damage != nil {
			fmt.Fprintln(log, "warning:", backup.DescribeDamage(source))
		}
	}
	if lost := lostShards(plan); len(lost) > 0 && !flags.Partial {
		return plan, fmt.Errorf("%w: the state at %s needs lost lines of the shards %v (of %d), so nothing was written; "+
			"add --partial to restore what is intact, or choose a time that \"backup verify\" lists", manifest.ErrCorrupt,
			stateTime(plan), lost, len(plan.Sources))
	}

	return plan, nil
}

// checkOwnClock fails if a time such as "10m ago" means something else by the cluster's clocks than by this machine's.
// Later steps report an invalid time, and an unusable gateway.
func checkOwnClock(gateway httpapi.Client, at string) error {
	asked := time.Now()
	ours, _ := moment.Parse(at, asked)
	if later, _ := moment.Parse(at, asked.AddDate(0, 0, 1)); later.Time.Equal(ours.Time) {
		return nil
	}

	_, status, err := httpapi.Status(gateway)
	now := status.At.Add(-time.Duration(status.ClockSkew) * time.Second)
	theirs, _ := moment.Parse(at, now.Local())
	if err != nil || theirs.Time.Sub(ours.Time).Abs() <= manifest.DateSlack+time.Since(asked) {
		return nil
	}

	return fmt.Errorf("%q is ambiguous: give --at %s to go by this machine's clock, or --at %s to go by the cluster's",
		at, manifest.FormatTime(ours.Time), manifest.FormatTime(theirs.Time))
}

func stateTime(plan backup.Plan) string { return manifest.FormatTime(backup.TimeOf(plan)) }

// lostShards returns the shards of the backup that cannot be restored exactly.
func lostShards(plan backup.Plan) (shards []int) {
	for shard, source := range plan.Sources {
		if source.IsLost() {
			shards = append(shards, shard)
		}
	}

	return shards
}

// partialFailure returns the error with which a restore from damaged files ends, or nil if its state needs no lost
// line.
func partialFailure(plan backup.Plan) error {
	lost := lostShards(plan)
	if len(lost) == 0 {
		return nil
	}

	return exitError{exitCorrupt, fmt.Errorf("partial restore: in the backup's shards %v (of %d), a user whose last "+
		"write is on a lost line is missing, outdated or not deleted; all other users are exact", lost, len(plan.Sources))}
}

// unusableGateway wraps the error of a restore's first request with its exit code.
func unusableGateway(err error) error {
	if httpapi.IsDenied(err) {
		return err
	}

	return exitError{ExitUnreachable, err}
}

// stoppedRestore returns the error of a restore that did not finish. next says how to continue it.
func stoppedRestore(ctx context.Context, err error, next string) error {
	if errors.Is(err, context.Canceled) {
		err = context.Cause(ctx)
	}

	switch {
	case httpapi.IsDenied(err):
		return fmt.Errorf("%w; once you have such a token, %s", err, next)
	case errors.Is(err, manifest.ErrCorrupt):
		return exitError{exitCorrupt, fmt.Errorf("restore incomplete: %w; with an intact copy of the backup, %s", err, next)}
	}

	return exitError{ExitIncomplete, fmt.Errorf("restore incomplete: %w; %s", err, next)}
}

// emptyWarning takes the incarnation. An empty state is valid, but rarely the one that was meant.
const emptyWarning = "warning: NO USERS TO RESTORE: in the cluster %s, there were no users at that time; choose an " +
	"earlier one with --at. If that cluster has replaced a lost one, use the lost one's backup: " +
	"\"restic snapshots --host tandem\" lists the off-site copies\n"

// countBackup prints how many users a restore would create.
func countBackup(ctx context.Context, job restoreJob) error {
	users := 0

	for shard := range job.plan.Sources {
		for part, err := range backup.Fold(ctx, job.plan, shard) {
			if ctx.Err() != nil {
				return exitError{ExitIncomplete, errInterrupted}
			}
			if err != nil {
				return unusableBackup(err)
			}
			users += len(part.Users)
		}
	}
	fmt.Fprintf(job.text, "dry run: the state at %s has %s\n", stateTime(job.plan), shard.Quantity(users, "user"))
	if users == 0 && len(lostShards(job.plan)) == 0 {
		fmt.Fprintf(job.log, emptyWarning, job.plan.Manifest.Incarnation)
	}
	for _, key := range manifest.PrivateAt(job.plan.Manifest, job.plan.At) {
		reportPrivate(job, key)
	}
	restoreIndexes(job)
	for _, field := range manifest.IndexesAt(job.plan.Manifest, job.plan.At).Unique {
		fmt.Fprintf(job.text, "dry run: %s would be made unique\n", printable(field))
		job.summary.Unique = append(job.summary.Unique, field)
	}
	job.summary.Created, job.summary.Complete = int64(users), true

	return partialFailure(job.plan)
}
