// Package restore writes a state of a backup to a cluster. It either creates the users that the cluster lacks
// (create.go), or undoes the changes in a cluster that serves (undo.go).
package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"time"

	"tandem/cli/backup"
	"tandem/cli/backup/directory"
	"tandem/cli/backup/manifest"
	"tandem/cli/internal/command"
	"tandem/cli/moment"
	"tandem/cli/progress"
	"tandem/cli/uniques"
	"tandem/client/httpapi"
	"tandem/internal/proc"
	"tandem/shard"
)

// Flags are the flags of "tandem restore", in the order of its help, which describes them.
type Flags struct {
	httpapi.Flags
	Dir             string
	At              *string
	Resume          bool
	Pin             string
	Overwrite       bool
	ID, IDsFrom     []string
	Fields          []string
	Prune, Private  bool
	Partial, DryRun bool
	ExceptIDsFrom   []string
	Lines           map[int]int64
	command.SummaryFlags
}

// Run restores a backup, and prints the result.
func Run(std command.Streams, flags Flags) error {
	gateway, err := httpapi.NewBulk(flags.Flags, command.RequestTimeout)
	if err != nil {
		return err
	}

	fields, err := selectedFields(flags)
	if err != nil {
		return err
	}
	ids, err := selectedIDs(flags, std.In)
	if err != nil {
		return err
	}
	except, err := exceptedIDs(flags, std)
	if err != nil {
		return err
	}

	dir, err := directory.OpenToRead(flags.Dir)
	if err != nil {
		return command.UnusableBackup(err)
	}
	defer dir.Close()

	if flags.Overwrite && flags.At != nil {
		if err := checkOwnClock(gateway, *flags.At); err != nil {
			return err
		}
	}

	j := job{flags: flags, gateway: gateway, start: time.Now()}
	j.plan, err = choosePlan(dir.Root, flags, ids, except, std.Log)
	if err != nil {
		return command.UnusableBackup(err)
	}
	j.plan.Fields = fields

	outputs := []*io.Writer{&std.Out.To, &std.Log}
	if flags.DryRun { // it has no work to save, so SIGPIPE may end it
		outputs = nil
	}
	ctx, cancel := command.UntilStopped(outputs...)
	defer cancel()
	defer runtime.KeepAlive(proc.Ballast())
	j.Streams, j.text = std, command.TextOutput(std, flags.SummaryFlags)
	j.summary = newSummary(flags, j.plan)
	defer printSummary(j)

	switch {
	case !flags.Overwrite && flags.DryRun:
		return countBackup(ctx, j)
	case !flags.Overwrite:
		return fillCluster(ctx, j)
	}

	u, err := startUndo(ctx, j)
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

// job is what each form of "tandem restore" works with.
type job struct {
	command.Streams
	flags   Flags
	gateway httpapi.Client
	plan    backup.Plan
	start   time.Time
	private []string // the attributes that are private in the cluster or the backup, whose values are never printed

	text    io.Writer    // for the result in words
	summary *jsonSummary // each step adds what it has done
}

// choosePlan interprets the flags that choose a state, and checks the files that the restore needs.
func choosePlan(dir *os.Root, flags Flags, ids, except []string, log io.Writer) (backup.Plan, error) {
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

	choice := backup.Choice{At: at.Time, Pin: flags.Pin, IDs: ids, Except: except, Lines: flags.Lines,
		Exact: flags.Private || len(flags.Fields) > 0}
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
		} else if source.LaterDamage != nil {
			fmt.Fprintln(log, "warning:", source.LaterDamage)
		}
	}
	if lost := lostShards(plan); len(lost) > 0 && !flags.Partial {
		return plan, fmt.Errorf("%w: the state at %s needs lost lines of the shards %v (of %d), so nothing was written; "+
			"add --partial to restore what is intact, or choose a time that \"backup verify\" lists", manifest.ErrCorrupt,
			stateTime(plan), lost, len(plan.Sources))
	}
	if doubtful := doubtfulShards(plan); len(doubtful) > 0 && !flags.Partial && !flags.Overwrite {
		return plan, fmt.Errorf("%w: later lines of the shards %v (of %d) are lost, and may have changed passwords or "+
			"blocks, so nothing was written; add --partial to use the newest that are intact", manifest.ErrCorrupt,
			doubtful, len(plan.Sources))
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

// doubtfulShards returns the shards of the backup whose users' newest private attributes and blocks may be lost.
func doubtfulShards(plan backup.Plan) (shards []int) {
	for shard, source := range plan.Sources {
		if source.LaterDamage != nil && !source.IsLost() {
			shards = append(shards, shard)
		}
	}

	return shards
}

// partialFailure returns the error with which a restore from damaged files ends, or nil if it needs no lost line.
func partialFailure(plan backup.Plan) error {
	var harms []string
	if lost := lostShards(plan); len(lost) > 0 {
		harms = append(harms, fmt.Sprintf("in the backup's shards %v (of %d), a user whose last write is on a lost line "+
			"is missing, outdated or not deleted", lost, len(plan.Sources)))
	}
	if doubtful := doubtfulShards(plan); len(doubtful) > 0 {
		harms = append(harms, fmt.Sprintf("in the backup's shards %v (of %d), private attributes and blocks may be "+
			"outdated", doubtful, len(plan.Sources)))
	}
	if len(harms) == 0 {
		return nil
	}

	return command.Exit(command.Corrupt,
		fmt.Errorf("partial restore: %s; all other users are exact", strings.Join(harms, "; ")))
}

// unusableGateway wraps the error of a restore's first request with its exit code.
func unusableGateway(err error) error {
	if httpapi.IsDenied(err) {
		return err
	}

	return command.Exit(command.Unreachable, err)
}

// stopped returns the error of a restore that did not finish. next says how to continue it.
func stopped(ctx context.Context, err error, next string) error {
	if errors.Is(err, context.Canceled) {
		err = context.Cause(ctx)
	}

	switch {
	case httpapi.IsDenied(err):
		return fmt.Errorf("%w; once you have such a token, %s", err, next)
	case errors.Is(err, manifest.ErrCorrupt):
		return command.Exit(command.Corrupt,
			fmt.Errorf("restore incomplete: %w; with an intact copy of the backup, %s", err, next))
	}

	return command.Exit(command.Incomplete, fmt.Errorf("restore incomplete: %w; %s", err, next))
}

// emptyWarning takes the incarnation. An empty state is valid, but rarely the one that was meant.
const emptyWarning = "warning: NO USERS TO RESTORE: in the cluster %s, there were no users at that time; choose an " +
	"earlier one with --at. If that cluster has replaced a lost one, use the lost one's backup: " +
	"\"restic snapshots --host tandem\" lists the off-site copies\n"

// countBackup prints how many users a restore would create.
func countBackup(ctx context.Context, j job) error {
	j.private = manifest.PrivateAt(j.plan.Manifest, j.plan.At)
	j.plan.Kept = keptKeys(j)
	users := 0
	var newer sample

	for shard := range j.plan.Sources {
		for part, err := range backup.Fold(ctx, j.plan, shard) {
			if ctx.Err() != nil {
				return command.Exit(command.Incomplete, command.ErrInterrupted)
			}
			if err != nil {
				return command.UnusableBackup(err)
			}
			users += len(part.Users)
			j.summary.Erased += int64(len(part.Erased))
			for _, user := range part.Users {
				if user.Old != nil {
					newer = newer.with(user.ID)
				}
			}
		}
	}
	fmt.Fprintf(j.text, "dry run: the state at %s has %s\n", stateTime(j.plan), shard.Quantity(users, "user"))
	reportErased(j)
	fmt.Fprint(j.text, listSample(newerLabel, newer))
	j.summary.NewerPrivate = difference{newer.count, newer.ids}
	if users == 0 && len(lostShards(j.plan)) == 0 {
		fmt.Fprintf(j.Log, emptyWarning, j.plan.Manifest.Incarnation)
	}
	for _, key := range j.private {
		reportPrivate(j, key)
	}
	createIndexes(j)
	for _, field := range manifest.IndexesAt(j.plan.Manifest, j.plan.At).Unique {
		fmt.Fprintf(j.text, "dry run: %s would be made unique\n", progress.Printable(field))
		j.summary.Unique = append(j.summary.Unique, field)
	}
	j.summary.Created, j.summary.Complete = int64(users), true

	return partialFailure(j.plan)
}
