package cli

import (
	"errors"
	"fmt"
	"io"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/agnivade/levenshtein"

	"tandem/cli/backup"
	"tandem/cli/backup/directory"
	"tandem/cli/backup/manifest"
	"tandem/cli/internal/command"
	"tandem/cli/moment"
	"tandem/cli/progress"
	"tandem/client/httpapi"
	"tandem/internal/proc"
	"tandem/internal/shell"
)

// backupCommands is the grammar of "tandem backup".
type backupCommands struct {
	httpapi.Flags
	command.SummaryFlags

	Create backupFlags `cmd:"" default:"withargs" help:"Back up all users to a directory, or update the backup in it. The word create is optional."`
	Verify verifyFlags `cmd:"" help:"Check a backup's files, and list the times that can be restored."`
}

// backupFlags are the flags of "tandem backup DIR".
type backupFlags struct {
	Dir      backupDir     `arg:"" help:"Directory of the backup."`
	Follow   bool          `help:"Keep running and save every change, until SIGINT, SIGTERM or SIGHUP." env:"-"`
	Interval time.Duration `help:"With --follow, how often the received changes are committed to disk." default:"10s" env:"-"`
	Wait     time.Duration `help:"How long to wait for an unavailable gateway or shard before giving up. With --follow there is no limit." default:"30s" env:"-"`
	Keep     keepPeriod    `help:"Keep this much of the past restorable, such as 36h or 7d, and prune what is older. By default nothing is pruned." placeholder:"DURATION" env:"-"`

	MetricsListen string `name:"metrics-listen" help:"With --follow, the address that serves /metrics, without TLS." placeholder:"HOST:PORT" env:"-"`
}

// keepPeriod is the value of --keep or --max-age.
type keepPeriod time.Duration

func parseKeepPeriod(text string) (keepPeriod, error) {
	period, err := moment.ParsePeriod(text)
	return keepPeriod(period), err
}

// verifyFlags are the flags of "tandem backup verify".
type verifyFlags struct {
	Dir    string  `arg:"" help:"Directory of the backup."`
	CopyTo *string `name:"copy-to" help:"First copy the backup to this new directory, and check that copy." placeholder:"DIR" env:"-"`
}

const backupExitHelp = "Exit code: 0 done, 1 refused (such as a directory that is in use or belongs to another " +
	"cluster), 2 incomplete (run it again), 3 the gateway is unavailable, 4 a file of the backup is corrupt or missing."

// Help returns the details that kong prints for the command.
func (backupCommands) Help() string {
	return backupExitHelp
}

// Help returns the details that kong prints for the command.
func (backupFlags) Help() string {
	return "The first run copies all users. A later run adds the changes since then or, if the nodes have not retained " +
		"them (--event-retention), a new copy. Earlier states stay restorable, unless --keep prunes them. " +
		backupExitHelp
}

// Help returns the details that kong prints for the command.
func (verifyFlags) Help() string {
	return "Needs no cluster, and can run during a backup. Exit code: 0 intact, 1 not a backup that this release can " +
		"read, 2 the first copy is not complete, 4 a file is corrupt or missing."
}

// Validate is called by kong.
func (flags backupFlags) Validate() error {
	if flags.Interval <= 0 || flags.Wait <= 0 {
		return errors.New("--interval and --wait must be positive")
	}
	if flags.MetricsListen != "" && !flags.Follow {
		return errors.New("--metrics-listen needs --follow")
	}

	return proc.CheckListen("--metrics-listen", flags.MetricsListen)
}

// Validate is called by kong.
func (flags verifyFlags) Validate() error {
	if flags.CopyTo != nil && *flags.CopyTo == "" { // as from an unset shell variable
		return errors.New("--copy-to needs a directory")
	}

	return nil
}

// Run runs "tandem backup DIR".
func (flags backupFlags) Run(std command.Streams, parent *backupCommands) error {
	gateway, err := httpapi.New(parent.Flags, command.RequestTimeout)
	if err != nil {
		return err
	}

	outputs := []*io.Writer{&std.Log}
	if flags.Follow { // a single run finishes even if nobody will read its summary
		outputs = append(outputs, &std.Out.To)
	}
	ctx, cancel := command.UntilStopped(outputs...)
	defer cancel()

	warnIfInMemory(string(flags.Dir), std.Log)
	if flags.MetricsListen != "" {
		server, err := serveBackupMetrics(flags.MetricsListen, string(flags.Dir))
		if err != nil {
			return err
		}
		defer server.Close()
	}

	options := backup.Options{Dir: string(flags.Dir), Follow: flags.Follow, Interval: flags.Interval, Wait: flags.Wait,
		Keep: time.Duration(flags.Keep)}
	start := time.Now()
	display := progress.Start(std.Log)
	summary, err := backup.Take(ctx, gateway, options, display)
	progress.Stop(display)

	switch {
	case errors.Is(err, manifest.ErrCorrupt):
		return command.Exit(command.Corrupt, fmt.Errorf("%w\nback up to a new directory", err))
	case errors.Is(err, backup.ErrOtherCluster):
		dir := filepath.Clean(options.Dir)
		aside := shell.Quote(dir + start.Format("-20060102-150405"))
		return fmt.Errorf("%w\nIf the gateway is the right one, use a new directory, or move the old backup aside:\n"+
			"  mv %s %s\nA service then starts a new backup by itself. To give the new cluster the old one's users, run:\n"+
			"  tandem restore %[3]s\nIf you have erased users since its last run, add --except-ids-from with their list, "+
			"or they come back.\nOff-site copies of the new cluster need a new RESTIC_REPOSITORY",
			err, shell.Quote(dir), aside)
	case errors.Is(err, backup.ErrUnreachable):
		return command.Exit(ExitUnreachable, err)
	case errors.Is(err, backup.ErrIncomplete):
		return command.Exit(ExitIncomplete, fmt.Errorf("%w; the saved data is kept; repeat the command to resume", err))
	case err != nil:
		return err
	}

	if !flags.Follow {
		signal.Reset(syscall.SIGPIPE) // the work is saved
		defer warnWithoutRetention(gateway, std.Log, "restore --at may not reach the times between two backups; use "+
			"backup --follow, or start the nodes with --event-retention")
	}
	reportBackup(std, parent.SummaryFlags, summary, start)

	return nil
}

// Run runs "tandem backup verify".
func (flags verifyFlags) Run(std command.Streams, parent *backupCommands) error {
	dir, err := directory.OpenToRead(flags.Dir)
	if err != nil {
		return command.UnusableBackup(err)
	}
	defer dir.Close()

	if flags.CopyTo != nil {
		copied, err := directory.Copy(dir, *flags.CopyTo)
		if err != nil {
			return command.UnusableBackup(err)
		}
		defer copied.Close()
		dir = copied
	}

	display := progress.Start(std.Log)
	report, err := backup.Verify(dir.Root, display)
	progress.Stop(display)
	if err != nil {
		return command.UnusableBackup(err)
	}

	reportVerified(std, parent.SummaryFlags, report)

	switch {
	case len(report.Problems) > 0:
		return command.UnusableBackup(errors.Join(report.Problems...))
	case len(report.Intact) == 0:
		return command.Exit(ExitIncomplete, manifest.ErrNoRange)
	}

	return nil
}

// backupDir is the directory in "tandem backup DIR".
type backupDir string

// commandWords are words that a user may type after "backup" in the belief that they are subcommands.
var commandWords = []string{"check", "delete", "help", "info", "inspect", "list", "ls", "prune", "remove", "restore",
	"rm", "run", "show", "start", "status", "stop", "validate"}

// maxTypos is the edit distance up to which a word counts as a mistyped subcommand.
const maxTypos = 2

// parseBackupDir rejects a word that was probably meant as a subcommand. Otherwise the backup would copy all users into
// a new directory of that name.
func parseBackupDir(text string) (backupDir, error) {
	word := strings.ToLower(text)
	isTypo := levenshtein.ComputeDistance(word, "verify") <= maxTypos ||
		levenshtein.ComputeDistance(word, "create") <= maxTypos

	if slices.Contains(commandWords, word) || isTypo && !strings.Contains(word, "/") {
		return "", fmt.Errorf(`%q looks like a command: expected "backup DIR", "backup verify DIR" (to list the `+
			`times that can be restored) or "restore DIR"; for a directory of that name, write ./%[1]s`, text)
	}

	return backupDir(text), nil
}
