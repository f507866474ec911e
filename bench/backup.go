package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/shard"
)

// backupCommand is "bench backup": it measures a backup, a restore and an undo, and their effect on other requests.
type backupCommand struct {
	Records uint64        `help:"Number of users to back up and restore." default:"1000000"`
	Changes uint64        `help:"Number of changes to undo; at most one per user." default:"1000"`
	Nodes   int           `help:"Number of nodes of each cluster." default:"3"`
	Shards  int           `help:"Number of shards of each cluster." default:"24"`
	Rate    float64       `help:"Requests per second of the concurrent load." default:"500"`
	Rest    time.Duration `help:"Pause between creating the users and the backup, in which compactions finish." default:"5s"`
	rig.BinFlag
	Dir string `help:"Directory for the clusters and the backup (default: tandem-backup in the temporary directory)." type:"path"`
}

// Help describes the method.
func (backupCommand) Help() string {
	return `It times a backup, a restore, an export and an undo beside other requests. After the backup, those requests
ask only for absent users, so that the result can be verified.`
}

// Run fills a cluster and backs it up, then restores the backup into a second cluster, and undoes changes there. It
// prints the measurements.
func (flags backupCommand) Run(ctx context.Context) error {
	c := flags
	err := cmp.Or(
		rig.CheckRange("--records", c.Records, 1, rig.MaxUsers),
		rig.CheckRange("--changes", c.Changes, 1, rig.MaxUsers),
		rig.CheckRange("--rate", c.Rate, 1, maxBackupRate),
		rig.CheckDuration("--rest", c.Rest, 0, rig.MaxWait),
		shard.CheckLayout(shard.Layout{Nodes: c.Nodes, Shards: c.Shards}))
	if err != nil {
		return err
	}

	c.Dir = rig.TempDir(c.Dir, "tandem-backup")
	set := cluster.OwnSettings{Nodes: c.Nodes, Shards: c.Shards, Bin: c.Bin, Dir: filepath.Join(c.Dir, "source"),
		Direct: true}
	// Keep the backup in the source cluster's directory, so that rig.Start deletes an earlier run's backup.
	files := filepath.Join(set.Dir, "backup")

	// The source cluster stops before the second one starts, so that they do not compete for CPU time.
	var steps [3]backupStep
	source, err := rig.Start(ctx, set)
	if err != nil {
		return err
	}
	err = load.Fill(ctx, target.Service{URL: source.URL}, load.FillSettings{Seed: load.DefaultSeed, Count: c.Records})
	if err == nil {
		err = rig.Sleep(ctx, c.Rest)
	}
	if err == nil {
		steps[0], err = measureStep(ctx, c, source, true, "backup", files)
	}
	source.End()
	if err != nil {
		return err
	}

	set.Dir = filepath.Join(c.Dir, "target")
	restored, err := rig.Start(ctx, set)
	if err != nil {
		return err
	}
	defer restored.End()

	steps[1], err = measureStep(ctx, c, restored, false, "backup", "verify", files)
	if err != nil {
		return err
	}
	steps[2], err = measureStep(ctx, c, restored, false, "restore", files)
	if err != nil {
		return err
	}

	undone, err := measureUndo(ctx, c, restored, files)
	if err != nil {
		return err
	}

	size, err := cluster.DiskUsage(files)
	if err != nil {
		return err
	}
	indexes := load.EnabledIndexes(target.Service{URL: restored.URL})
	fmt.Printf("\n%s, %d nodes, %d shards, indexes: %s; the backup takes %.1f MiB\n",
		workload.UsersText(c.Records), c.Nodes, c.Shards,
		indexes, float64(size)/(1<<20))

	var verdicts []check.Verdict
	for _, s := range append(steps[:], undone.export, undone.undo) {
		fmt.Printf("%-28s %.1f s, %.1f s of CPU, peak memory %d MiB; %s\n", s.name, s.elapsed.Seconds(), s.cpu.Seconds(),
			s.peak>>20, s.verdict.Summary)
		verdicts = append(verdicts, s.verdict)
	}
	printUndoRatio(undone, steps[1])

	return check.Announce(verdicts)
}

const (
	maxBackupRate      = 100_000
	memoryPollInterval = 20 * time.Millisecond
)

// processCost is what a command cost.
type processCost struct {
	elapsed, cpu time.Duration
	peak         uint64 // resident bytes
}

// backupStep is the measurement of one command and of the load that ran at the same time.
type backupStep struct {
	name string
	said string // its standard output
	processCost
	verdict check.Verdict
}

// measureStep runs a subcommand of the gateway binary while the cluster is under load. If mayWrite is false, the load
// only gets and updates users that do not exist, and so changes nothing. A restore needs that, because it verifies that
// the cluster has only the backup's users.
func measureStep(ctx context.Context, c backupCommand, own rig.Cluster, mayWrite bool,
	args ...string) (backupStep, error) {
	mix := "a"
	if mayWrite {
		mix = "crud"
	}

	job := load.BackgroundJob(mix, target.Service{URL: own.URL}, c.Rate)
	job.Load, job.Check = mayWrite, false

	command := exec.Command(filepath.Join(own.Plan.Bin, "tandem"), append(args, "--gateway", job.Target.URL)...)
	var said strings.Builder
	command.Stdout, command.Stderr = io.MultiWriter(os.Stderr, &said), os.Stderr

	s := backupStep{name: strings.Join(args[:len(args)-1], " ")}
	_, v, err := report.Beside(ctx, s.name, job, func(ctx context.Context) (err error) {
		s.processCost, err = runProcess(ctx, command)
		return err
	})
	s.said, s.verdict = said.String(), v
	return s, err
}

// runProcess runs a command to its end, or until ctx ends. It polls /proc for the peak memory, because the peak that
// wait(2) reports includes the memory that bench itself was using when it forked the process.
func runProcess(ctx context.Context, command *exec.Cmd) (processCost, error) {
	start := time.Now()
	if err := command.Start(); err != nil {
		return processCost{}, err
	}

	exited := make(chan error, 1)
	go func() { exited <- command.Wait() }()
	poll := time.NewTicker(memoryPollInterval)
	defer poll.Stop()

	var peak uint64
	for quit := ctx.Done(); ; {
		select {
		case <-poll.C:
			peak = max(peak, cluster.PeakMemoryOf(command.Process.Pid))
		case <-quit:
			_ = command.Process.Signal(syscall.SIGTERM) // it may have exited
			quit = nil
		case err := <-exited:
			cpu := command.ProcessState.UserTime() + command.ProcessState.SystemTime()
			return processCost{time.Since(start), cpu, peak}, err
		}
	}
}

const (
	maxUndoRatio     = 2  // the target for an undo's time, relative to an export's plus a verification's
	maxBatchAttempts = 20 // for a batch of changes
)

// undoSteps has the measurements of an undo, and of the export that it is compared with.
type undoSteps struct {
	export, undo backupStep
	changes      uint64
}

// measureUndo exports a restored cluster. It then updates, deletes and creates users in equal shares, spread over all
// shards, and undoes that.
func measureUndo(ctx context.Context, c backupCommand, own rig.Cluster, files string) (s undoSteps, err error) {
	exported := filepath.Join(own.Plan.Dir, "users.ndjson")
	defer os.Remove(exported)
	s.export, err = measureStep(ctx, c, own, false, "export", exported)
	if err != nil {
		return s, err
	}

	s.changes = min(c.Changes, c.Records)
	writes := map[string][]workload.User{}
	for i := range s.changes {
		op := [...]string{"update", "delete", "create"}[i%3]
		user := workload.MakeUser(load.DefaultSeed, c.Records-1-i)
		if op == "create" {
			user.ID = fmt.Sprint("newer-", i)
		}
		user.Name = "changed by mistake"
		writes[op] = append(writes[op], user)
	}

	client := &http.Client{Timeout: load.FillTimeout}
	for op, users := range writes {
		for batch := range slices.Chunk(users, load.DefaultBatchSize) {
			for range maxBatchAttempts { // repeating a batch changes nothing further
				results, err := target.PostWrites(client, own.URL, op, batch)
				if err != nil {
					return s, err
				}
				if !slices.ContainsFunc(results, isUnavailable) {
					break
				}
			}
		}
	}

	// The counts also show whether every change was applied.
	s.undo, err = measureStep(ctx, c, own, false, "restore", "--overwrite", "--prune", files)
	want := fmt.Sprintf("%s created, %d changed and %d deleted;",
		workload.UsersText(len(writes["delete"])), len(writes["update"]),
		len(writes["create"]))
	if err == nil && !strings.HasPrefix(s.undo.said, want) {
		err = fmt.Errorf("expected the undo to report %q, found %q", want, s.undo.said)
	}

	return s, err
}

func isUnavailable(r target.BatchResult) bool { return r.Status == http.StatusServiceUnavailable }

// printUndoRatio prints how long an undo took, relative to an export and a verification.
func printUndoRatio(s undoSteps, verify backupStep) {
	ratio := s.undo.elapsed.Seconds() / (s.export.elapsed + verify.elapsed).Seconds()
	fmt.Printf("undoing %d changes took %.2f times as long as export and backup verify together (target: at most %d)\n",
		s.changes, ratio, maxUndoRatio)
}
