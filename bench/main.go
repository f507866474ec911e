package main

import (
	"context"
	"errors"
	"os"
	"runtime/debug"

	"github.com/alecthomas/kong"

	"tandem/bench/chaos"
	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/fault"
	"tandem/bench/inspect"
	"tandem/bench/overload"
	"tandem/bench/soak"
	"tandem/bench/target"
	"tandem/cli/dev"
	"tandem/internal/proc"
)

// settings is the command line. A flag such as --max-stall can also be set as TANDEM_BENCH_MAX_STALL.
type settings struct {
	Run      runCommand           `cmd:"" help:"Load a cluster at a fixed rate, optionally with faults, and check latency and correctness."`
	Compare  compareCommand       `cmd:"" help:"Load two services alternately and compare their latencies."`
	Chaos    chaos.Command        `cmd:"" help:"Start a cluster, kill, pause and partition its nodes under load, and check its responses."`
	Soak     soak.Command         `cmd:"" help:"Start a cluster, use all its features at once while its nodes fail and change, and check all data."`
	Drill    soak.DrillCommand    `cmd:"" help:"Hit clusters with several faults at once, follow the advice of their status, and check what is left."`
	Overload overload.Command     `cmd:"" help:"Measure successful requests per second at several connection counts, then latency and recovery under twice the peak rate."`
	Upgrade  chaos.UpgradeCommand `cmd:"" help:"Start a cluster, upgrade it under load one process at a time, and check its responses."`
	Resize   chaos.ResizeCommand  `cmd:"" help:"Start a cluster, add, drain and replace nodes under load, and check its responses."`
	Backup   backupCommand        `cmd:"" help:"Start and fill a cluster, then measure a backup and a restore under load."`
	Verify   verifyCommand        `cmd:"" help:"Compare the digests of both replicas of every shard, and their indexes with their users."`
	Space    spaceCommand         `cmd:"" help:"Measure disk usage relative to the size of the users' JSON."`
	Micro    microCommand         `cmd:"" help:"Count the nodes that each operation touches, in clusters of several sizes."`
	Fill     fillCommand          `cmd:"" help:"Create users through REST."`
	Wire     inspect.Commands     `cmd:"" help:"Inspect the traffic between processes, and send requests to nodes."`
	Version  kong.VersionFlag     `help:"Print the version and exit." env:"-"`
	Guard    dev.GuardCommand     `cmd:"" hidden:"" help:"Stop a cluster when the bench process that runs it has exited."`
}

func main() {
	// Make a panic end with SIGABRT. By default a panic exits with code 2, which bench uses for a missed latency
	// budget.
	debug.SetTraceback("crash")

	parser := newParser(&settings{})
	command, err := parser.Parse(os.Args[1:])
	if err != nil {
		parser.Errorf("%s", err)
		os.Exit(check.ExitUsage)
	}

	ctx := dev.UntilStopped(check.ExitUsage)
	command.BindTo(ctx, (*context.Context)(nil))
	err = command.Run(inspect.Early(ctx.Done()))

	var failed check.Verdict
	switch {
	case errors.As(err, &failed):
		os.Exit(failed.Code) // the command has already printed the verdict
	case errors.Is(err, cluster.ErrOwn):
		dev.Warn("%v\n", err)
		os.Exit(check.ExitLagged)
	case err != nil:
		dev.Warn("%v\n", err)
		os.Exit(check.ExitUsage)
	}
}

// newParser returns a command-line parser that stores its results in set.
func newParser(set *settings) *kong.Kong {
	vars := kong.Vars{
		"faultHelp":   fault.TimelineHelp,
		"lackHelp":    target.UnsupportedHelp,
		"assertHelp":  check.AssertHelp,
		"localNodes":  localNodes,
		"gateway":     target.DefaultURL(),
		"localTarget": target.LocalURL,
		"version":     "bench " + proc.Build(),
	}

	return kong.Must(set, kong.Name(proc.Program()), kong.DefaultEnvars("TANDEM_BENCH"), kong.UsageOnError(), vars,
		kong.Description("Runs and measures Tandem from the outside. "+check.ExitHelp))
}
