package cli

import (
	"log/slog"
	"math"
	"os/signal"
	"syscall"

	"tandem/aggregator"
	"tandem/cli/internal/command"
	"tandem/internal/api"
	"tandem/internal/proc"
)

// aggregatorGCPercent lets the heap grow by only half between collections. The live users make up most of the heap, so
// Go's default of 100 would double the aggregator's memory.
const aggregatorGCPercent = 50

// aggregatorFlags are the flags of "gateway aggregator".
type aggregatorFlags struct{ aggregator.Settings }

// Help returns the details that kong prints for the command.
func (aggregatorFlags) Help() string {
	return "Follows the change feed of --gateway, keeps one partition of the users in memory, and serves them to " +
		"gateways that list it in --aggregators. It saves snapshots in --data or --kafka, and resumes from them. " +
		"With --certs it needs a gateway's certificate, and accepts only gateways."
}

// Run runs the aggregator until a signal stops it, or checks a running one.
func (flags aggregatorFlags) Run(s command.Streams) error {
	if flags.Health {
		readiness, err := aggregator.Probe(flags.Settings)
		return command.Exit(ReportProbe(api.Readiness{Ready: readiness.Ready, Checks: readiness.Checks}, err, s.Log), nil)
	}

	proc.TuneRuntime(aggregatorGCPercent, math.MaxInt64, 0)
	output := proc.Start(proc.Program())
	proc.SetLog(output, flags.Log)
	signal.Ignore(syscall.SIGHUP) // like a gateway, it survives a request to reload, although it needs none

	ctx, cancel := command.CancelOnSignal()
	defer cancel()

	proc.StopIf(output, aggregator.Run(ctx, flags.Settings, slog.Default()))
	slog.Info("stopped")
	proc.Exit(output, 0)

	return nil
}
