package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"tandem/cli/backup/directory"
	"tandem/cli/backup/manifest"
	"tandem/cli/internal/command"
)

// offsiteFlags are the flags of "tandem offsite".
type offsiteFlags struct {
	Dir        string     `arg:"" help:"Directory of the backup."`
	MaxAge     keepPeriod `help:"Fail if the backup's newest restorable time is older than this. Its last state is still copied." default:"15m"`
	KeepWithin string     `help:"Expire this cluster's copies that are this much older than its newest, such as 36h, 30d, 2w, 6mo or 1y. Here, m also means months." default:"7d"`
	CopyTo     string     `help:"Temporary directory for the verified copy, and its path in the repository. It must not exist, unless a killed run left it." default:"/var/tmp/tandem" type:"path" env:"-"`
	command.SummaryFlags
}

// Help returns the details that kong prints for the command.
func (offsiteFlags) Help() string {
	return "Runs restic, which needs RESTIC_REPOSITORY, RESTIC_PASSWORD and the storage's credentials. Needs no " +
		"cluster, and can run during a backup. Its summary is that of backup verify. " +
		"Exit code: 0 done, 1 failed (such as a backup that has stopped, or another cluster's repository), " +
		"2 the backup's first copy is not complete, 4 a file is corrupt or missing."
}

// Run runs "tandem offsite".
func (flags offsiteFlags) Run(std command.Streams) error {
	start := time.Now()
	if _, err := readManifest(flags.Dir); err != nil {
		return command.UnusableBackup(err)
	}
	_ = directory.RecordOffsite(flags.Dir, time.Time{}) // a full disk must not prevent the copy

	// This follows the record of the attempt, so that a bad value raises the alert.
	keepHours, period, err := parseKeepWithin(flags.KeepWithin, start)
	if err != nil {
		return err
	}
	fmt.Fprintf(std.Log, "--keep-within %q means %s\n", flags.KeepWithin, period)

	ctx, cancel := command.CancelOnSignal()
	defer cancel()

	remove, err := directory.Stage(flags.Dir, flags.CopyTo)
	if err != nil {
		return fmt.Errorf("--copy-to: %w", err)
	}
	defer remove()

	verify := verifyFlags{flags.Dir, &flags.CopyTo}
	if err := verify.Run(std, &backupCommands{SummaryFlags: flags.SummaryFlags}); err != nil {
		return err
	}
	ours, err := readManifest(flags.CopyTo)
	if err = cmp.Or(err, checkLocalRepository()); err != nil {
		return err
	}
	copies, err := listCopies(ctx, std.Log)
	if err != nil {
		return err
	}
	copiedUntil, err := checkOwner(ctx, std.Log, copies, ours.Incarnation)
	if err != nil {
		return err
	}

	var stopped error
	if until := manifest.Newest(ours); start.Sub(until) > time.Duration(flags.MaxAge) {
		stopped = fmt.Errorf("the backup in %s has not advanced since %s; see the log of \"tandem backup\" or, if that "+
			"runs periodically, set --max-age (TANDEM_MAX_AGE) above its period", flags.Dir, manifest.FormatTime(until))
		if !until.After(copiedUntil) { // a further copy could only hide or expire better ones
			return stopped
		}
	}

	if err = errors.Join(upload(ctx, std, flags, copies, ours.Incarnation, keepHours), stopped); err != nil {
		return err
	}

	return directory.RecordOffsite(flags.Dir, time.Now())
}

// checkOwner fails if the newest copy, which a rescue restores, is another cluster's. Otherwise it returns that copy's
// newest restorable time, which is zero for an empty repository.
func checkOwner(ctx context.Context, log io.Writer, copies []snapshot, incarnation string) (time.Time, error) {
	if len(copies) == 0 {
		return time.Time{}, nil
	}

	m, err := manifestOf(ctx, log, copies[len(copies)-1])
	if err == nil && m.Incarnation != incarnation {
		err = fmt.Errorf("the repository belongs to another cluster (%s; this backup is of %s), so nothing was "+
			"uploaded or expired. If that cluster was lost, restore it first: see "+
			"docs/backup.md#restore-after-the-loss-of-the-site. Then give the new cluster a new RESTIC_REPOSITORY, "+
			"and run \"restic init\"", m.Incarnation, incarnation)
	}

	return manifest.Newest(m), err
}

// upload adds a copy to the repository, and expires the old ones of the same cluster.
func upload(ctx context.Context, std command.Streams, flags offsiteFlags, copies []snapshot, incarnation string,
	keepHours int) error {
	tag := clusterTag + incarnation

	_, err := restic(ctx, std.Log, "unlock") // removes only stale locks, which a killed run leaves
	if err == nil {
		// With the lock's file, a restored copy would pass for a temporary one.
		_, err = restic(ctx, std.Log, "backup", "--host", resticHost, "--tag", tag, "--exclude", directory.StagingLock,
			flags.CopyTo)
	}
	if err != nil {
		return err
	}
	fmt.Fprintln(command.TextOutput(std, flags.SummaryFlags), "copied off the site, with the tag", tag)

	// Release 00331e70 set no tags. Its copies must expire too, because they hold users that have been erased since.
	var untagged error
	for _, s := range copies {
		if hasClusterTag(s) || ctx.Err() != nil {
			continue
		}
		m, err := manifestOf(ctx, std.Log, s)
		if err == nil {
			_, err = restic(ctx, std.Log, "tag", "--add", clusterTag+m.Incarnation, s.ID)
		}
		untagged = cmp.Or(untagged, err)
	}

	if keepHours > 0 {
		_, err = restic(ctx, std.Log, "forget", "--host", resticHost, "--tag", tag, "--group-by", "host",
			"--keep-within", fmt.Sprint(keepHours, "h"), "--prune", "--max-unused", "0")
	}

	return errors.Join(untagged, err)
}
