package main

import (
	"errors"
	"os"
	"runtime/debug"

	"github.com/alecthomas/kong"

	"tandem/bench/chaos"
	"tandem/bench/cluster"
	"tandem/bench/fault"
	"tandem/bench/inspect"
	"tandem/bench/overload"
	"tandem/bench/shutdown"
	"tandem/bench/target"
	"tandem/bench/verdict"
	"tandem/wire/proc"
)

// settings are the command line. Each flag can also be given in the environment, as TANDEM_BENCH_, the command and its
// name.
type settings struct {
	Run      runCommand           `cmd:"" help:"Load a cluster on a schedule and judge it: budget, faults, wrong answers."`
	Compare  compareCommand       `cmd:"" help:"Load two services in turn and show how their latencies stand to each other."`
	Chaos    chaos.Command        `cmd:"" help:"Load a cluster of its own while its nodes are killed, paused and cut off, and judge what it answered."`
	Overload overload.Command     `cmd:"" help:"Measure goodput against the number of connections, and latency and recovery at twice the peak."`
	Upgrade  chaos.UpgradeCommand `cmd:"" help:"Upgrade a cluster of its own under load, one process at a time, and check its responses."`
	Verify   verifyCommand        `cmd:"" help:"Compare the digests of both replicas of every shard."`
	Space    spaceCommand         `cmd:"" help:"Bytes on disk over bytes of the users' JSON."`
	Micro    microCommand         `cmd:"" help:"Nodes touched by each operation in clusters of several sizes."`
	Cluster  clusterCommand       `cmd:"" help:"Start a cluster on this machine; Ctrl-C stops it."`
	Stop     stopCommand          `cmd:"" help:"Stop a cluster that was started with --detach."`
	Fill     fillCommand          `cmd:"" help:"Create users through REST."`
	Pages    pagesCommand         `cmd:"" help:"Measure LIST at offset 0 and near the end."`
	Wire     inspect.Commands     `cmd:"" help:"Look at what the processes say to each other, and talk to nodes."`
	Version  kong.VersionFlag     `help:"Say which program this is, and exit." env:"-"`
	Guard    guardCommand         `cmd:"" hidden:"" help:"Ends a cluster when the bench that runs it is gone."`
}

func main() {
	debug.SetTraceback("crash") // a crash ends with SIGABRT: the code that Go gives it, 2, says something else here
	var set settings
	parser := kong.Must(&set, kong.Name("bench"), kong.DefaultEnvars("TANDEM_BENCH"), kong.UsageOnError(),
		kong.Vars{"faultHelp": fault.TimelineHelp, "lackHelp": target.UnsupportedHelp,
			"assertHelp": verdict.AssertHelp, "localNodes": localNodes, "gateway": target.DefaultURL(),
			"localTarget": target.LocalURL, "version": "bench " + proc.Build()},
		kong.Description("Runs and measures Tandem from the outside. "+verdict.ExitHelp))
	command, err := parser.Parse(os.Args[1:])
	if err != nil {
		parser.Errorf("%s", err)
		os.Exit(verdict.ExitUsage)
	}
	early, clusters := make(chan struct{}), make(chan string, 1)
	go shutdown.Watch(shutdown.Listen(), early, clusters, verdict.ExitUsage)
	err = command.Run(shutdown.Notice{Early: early, Clusters: clusters}, inspect.Early(early))
	var bad verdict.Verdict
	switch {
	case errors.As(err, &bad):
		os.Exit(bad.Code) // it has been printed
	case errors.Is(err, cluster.ErrOwn):
		cluster.Tell("bench: %v\n", err)
		os.Exit(verdict.ExitLagged)
	case err != nil:
		cluster.Tell("bench: %v\n", err)
		os.Exit(verdict.ExitUsage)
	}
}
