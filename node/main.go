package main

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/alecthomas/kong"

	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/wire/proc"
)

// nodeHelp says what the program is.
const nodeHelp = "A database node of a Tandem cluster: holds shards of users and speaks the wire protocol. " +
	"With accept-loss as its first argument it is the command by which an operator accepts that what only this node " +
	"had is damaged; " +
	"node accept-loss --help explains it. Node certs makes the certificates of a cluster. " +
	"Node discard drops a replica that differs from the other one. " +
	"Node migrate converts a data directory of an earlier format. " +
	"Node recover makes a cluster of data directories that were restored from copies."

// subcommands are what the program does instead of serving, by its first argument; each takes the others.
var subcommands = map[string]func([]string){"accept-loss": runAccept, "certs": runCerts,
	"migrate": runMigrate, "recover": runRecover, "discard": runDiscard}

func main() {
	if len(os.Args) > 1 && subcommands[os.Args[1]] != nil {
		subcommands[os.Args[1]](os.Args[2:])
		return
	}
	output, reloads := proc.Start("node"), proc.Reloads() // first of all: until then SIGHUP ends the process
	config := config{}
	told := kong.Parse(&config, flags(proc.Piped{To: os.Stdout}, output, func(code int) { proc.Exit(output, code) })...)
	if config.Health || config.CaughtUp {
		answer, err := askReady(config)
		code := tellReady(answer, err, os.Stderr)
		if code == 0 && config.CaughtUp {
			code = checkCaughtUp(config, answer.Node, os.Stderr)
		}
		os.Exit(code)
	}
	proc.SetLog(output, config.LogSettings)
	stop, served := make(chan os.Signal, 1), make(chan starting, 1)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)
	log := slog.Default().With("node", config.Name)
	members, self, err := check(config)
	proc.StopIf(output, err)
	layout := shard.Layout{Nodes: len(members), Shards: config.Shards}
	proc.TuneRuntime(garbage, heapLimit(&config, len(heldBy(layout, self))), offHeap(&config))
	listener, err := proc.Listen(config.Listen)
	proc.StopIf(output, err)
	node := node{Config: config, Layout: layout, Members: members, Self: self, Output: output, Log: log}
	s := starting{wiring: newWiring(node), held: heldBy(layout, self), stop: stop}
	proc.StopIf(output, serveMetrics(config.MetricsListen, s.wiring.Current, output, log))
	s = runFailureStages(runStages(s, openingStages[:]), unusableStages[:])
	s = runFailureStages(s, failureStages[:])
	proc.StopAs(output, s.err, exitCode(s.err))
	go serve(s, listener, served)
	go runReload(&s.wiring.node, told.Model, reloads)
	select {
	case why := <-stop: // nothing was promised yet
		log.Info("stopping before this node serves", "signal", why.String())
	case s := <-served:
		s = runFailureStages(s, failureStages[:])
		proc.StopAs(output, s.err, exitCode(s.err))
		wiring, again := s.wiring, ""
		log.Info("serving", "listen", listener.Addr(), "data", config.Data, "store", wiring.Identity.Store, "member",
			wiring.Member)
		select {
		case why := <-stop:
			log.Info("stopping", "signal", why.String())
		case again = <-wiring.Again:
			log.Warn("starting anew", "reason", again)
		case end := <-wiring.Ends:
			proc.StopAs(output, end.Halt, exitVersion)
			proc.StopIf(output, store.MarkVoid(config.Data, end.Old))
			proc.StopIf(output, proc.StartAnew(output))
		}
		leave(&wiring.node, &wiring.handles, &wiring.peers)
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
func heapLimit(c *config, shards int) int64 {
	return heapBase + int64(c.UnreadMB)<<20 + int64(shards)*int64(replica.MaxWindow+cacheRows(c, shards)*replica.RowBytes)
}

// rocksOverhead is the bytes that RocksDB takes beside its block cache: 64 MiB of memtables, and 32 MiB allowed for
// compactions and table readers.
const rocksOverhead = 96 << 20

// offHeap returns the bytes that a node uses outside Go's heap. They count against a container's memory limit, too.
func offHeap(c *config) int64 {
	return int64(c.CacheMB)<<20 + rocksOverhead
}

// exitVersion is the exit code of a node whose binary does not fit the cluster's version: to start it again is of no
// use before it is another binary.
const exitVersion = 3

// exitCode returns the exit code for what keeps a node from starting.
func exitCode(err error) int {
	switch {
	case errors.Is(err, errStopped):
		return 0
	case errors.Is(err, views.ErrVersion):
		return exitVersion
	}
	return 1
}

// flags is how settings are read from arguments, the environment and a file. What is asked for goes to out, what is
// wrong to log.
func flags(out, log io.Writer, exit func(int)) []kong.Option {
	return []kong.Option{kong.Name("node"), kong.DefaultEnvars("TANDEM"), kong.Writers(out, log), kong.Exit(exit),
		proc.ReadFile(), kong.Vars{"version": "node " + proc.Build()}, kong.Description(nodeHelp)}
}
