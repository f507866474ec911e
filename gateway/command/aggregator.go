package command

import (
	"context"
	"log/slog"
	"math"
	"os"
	"os/signal"
	"syscall"
	"time"

	"tandem/gateway/aggregator"
	"tandem/internal/proc"
	"tandem/wire/api"
)

// aggregatorGCPercent lets the heap grow by only half between collections. The live users make up most of the heap, so
// Go's default of 100 would double the aggregator's memory.
const aggregatorGCPercent = 50

// Aggregator is the command "aggregator" of gateway and tandem.
type Aggregator struct{ aggregator.Settings }

// Help returns the details that kong prints for the command.
func (Aggregator) Help() string {
	return "Follows the change feed of --gateway, keeps one partition of the users in memory, and serves them to " +
		"gateways that list it in --aggregators. It saves snapshots in --data or --kafka, and resumes from them. " +
		"With --certs it needs a gateway's certificate, and accepts only gateways."
}

// Run runs the aggregator until a signal stops it, or checks a running one. Either way it ends the process.
func (flags Aggregator) Run() error {
	if flags.Health {
		readiness, err := aggregator.Probe(flags.Settings)
		os.Exit(ReportProbe(api.Readiness{Ready: readiness.Ready, Checks: readiness.Checks}, err, os.Stderr))
	}

	proc.TuneRuntime(aggregatorGCPercent, math.MaxInt64, 0)
	output := proc.Start(proc.Program())
	proc.SetLog(output, flags.Log)
	signal.Ignore(syscall.SIGHUP) // like a gateway, it survives a request to reload, although it needs none

	ctx, release := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, func() { time.AfterFunc(proc.EchoWindow, release) }) // a second signal kills the process

	proc.StopIf(output, aggregator.Run(ctx, flags.Settings, slog.Default()))
	slog.Info("stopped")
	proc.Exit(output, 0)

	return nil
}
