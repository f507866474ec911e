package main

import (
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/alecthomas/kong"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/healthcheck"
	"tandem/node/leadership"
	"tandem/node/metrics"
	"tandem/node/startup"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire/proc"
)

// nodeHelp is the description in --help.
const nodeHelp = "A database node of a Tandem cluster: stores shards of users and serves the wire protocol. " +
	"It serves unless its first argument is one of the commands below."

func main() {
	if namesCommand(os.Args[1:]) {
		runCommand(os.Args[1:])
		return
	}

	output, reloads := proc.Start("node"), proc.Reloads() // first of all: until then SIGHUP ends the process
	settings := config.Config{}
	told := kong.Parse(&settings, flags(proc.Piped{To: os.Stdout}, output, func(code int) { proc.Exit(output, code) })...)
	if settings.Health || settings.CaughtUp {
		os.Exit(healthcheck.Run(settings, os.Stderr))
	}
	proc.SetLog(output, settings.LogSettings)
	stop, served := make(chan os.Signal, 1), make(chan startup.State, 1)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)
	log := slog.Default().With("node", settings.Name)
	members, self, err := config.Check(settings)
	proc.StopIf(output, err)
	layout := shard.Layout{Nodes: len(members), Shards: settings.Shards}
	proc.TuneRuntime(garbage, heapLimit(&settings, len(bus.ShardsOf(layout, self))), offHeap(&settings))
	listener, err := proc.Listen(settings.Listen)
	proc.StopIf(output, err)
	node := bus.Node{Config: settings, Layout: layout, Members: members, Self: self, Output: output, Log: log}
	early := bus.NewWiring(node)
	proc.StopIf(output, metrics.Serve(settings.MetricsListen, early.Current, output, log))
	s := startup.RetryAfterFailure(startup.ReplaceUnusableStore(startup.Open(early, stop)))
	proc.StopAs(output, s.Err, startup.ExitCode(s.Err))
	runEarlyLoops(s.Wiring)
	go serve(s, listener, served)
	go runReload(&s.Wiring.Node, told.Model, reloads)
	select {
	case why := <-stop: // nothing was promised yet
		log.Info("stopping before this node serves", "signal", why.String())
	case s := <-served:
		s = startup.RetryAfterFailure(s)
		proc.StopAs(output, s.Err, startup.ExitCode(s.Err))
		wiring, again := s.Wiring, ""
		log.Info("serving", "listen", listener.Addr(), "data", settings.Data, "store", wiring.Identity.Store, "member",
			wiring.Member)
		select {
		case why := <-stop:
			log.Info("stopping", "signal", why.String())
		case again = <-wiring.Restart:
			log.Warn("starting anew", "reason", again)
		case end := <-wiring.Fatal:
			proc.StopAs(output, end.Incompatible, startup.ExitIncompatible)
			proc.StopIf(output, store.MarkVoid(settings.Data, end.StaleCopy))
			proc.StopIf(output, proc.StartAnew(output))
		}
		leadership.HandOver(&wiring.Node, &wiring.Replicas, &wiring.Peers)
		if again != "" && len(stop) == 0 { // it may have been told to stop since
			proc.StopIf(output, proc.StartAnew(output)) // which closes what was open
		}
	}
	listener.Close()
	// Every acknowledged write is in the log, synced: nothing is lost by leaving at once, with RocksDB open under its
	// loops.
	log.Info("stopped")
	proc.Exit(output, 0)
}

// garbage is how much of it may gather, in percent of what lives on the heap: that is all writes of the last 10 s. More
// would save less than the memory that is then touched for the first time costs.
const garbage = 100

// heapBase is the bytes of heap that a node is allowed beside what its settings and its shards may take.
const heapBase = 256 << 20

// heapLimit returns the heap in bytes from which on a node with so many shards collects garbage as it comes. It is
// above all that may live there: else the collector would never rest. GOMEMLIMIT in the environment overrides it.
func heapLimit(c *config.Config, shards int) int64 {
	return heapBase + int64(c.BufferedMB)<<20 + int64(shards)*int64(replica.MaxWindow+config.RowCacheSize(c, shards)*replica.RowBytes)
}

// rocksOverhead is the bytes that RocksDB takes beside its block cache: 64 MiB of memtables, and 32 MiB allowed for
// compactions and table readers.
const rocksOverhead = 96 << 20

// offHeap returns the bytes that a node uses outside Go's heap. They count against a container's memory limit, too.
func offHeap(c *config.Config) int64 {
	return int64(c.CacheMB)<<20 + rocksOverhead
}

// flags is how settings are read from arguments, the environment and a file. What is asked for goes to out, what is
// wrong to log.
func flags(out, log io.Writer, exit func(int)) []kong.Option {
	return []kong.Option{kong.Name("node"), kong.DefaultEnvars("TANDEM"), kong.Writers(out, log), kong.Exit(exit),
		proc.ReadFile(), kong.Vars{"version": "node " + proc.Build()}, kong.Description(nodeHelp),
		kong.Help(printHelp)}
}
