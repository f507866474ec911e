package main

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/alecthomas/kong"

	"tandem/internal/proc"
	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/leadership"
	"tandem/node/startup"
	"tandem/node/status"
	"tandem/node/store"
	"tandem/shard/replica"
)

// nodeHelp is the description in --help.
const nodeHelp = "A database node of a Tandem cluster: stores shards of users and serves the wire protocol. " +
	"If the first argument is one of the commands below, the program runs that command instead."

func main() {
	if namesCommand(os.Args[1:]) {
		runCommand(os.Args[1:])
		return
	}

	output := proc.Start(proc.Program())
	reloads := proc.Reloads() // called early, because SIGHUP kills the process until it has a handler

	var settings config.Config
	exit := func(code int) { proc.Exit(output, code) }
	parsed := proc.Parse(&settings, os.Args[1:], parserOptions(proc.Piped{To: os.Stdout}, output, exit)...)
	if settings.Health || settings.CaughtUp {
		os.Exit(status.RunHealthCheck(settings, os.Stderr))
	}
	proc.SetLog(output, settings.LogSettings)

	log := slog.Default().With("node", settings.Name)
	members, self, err := config.Check(settings)
	proc.StopAs(output, err, proc.ExitCode(settings.FileSettings, err))

	layout := config.LayoutOf(settings, members)
	proc.TuneMalloc()
	// After a healing of three nodes, each survivor has every shard.
	proc.TuneRuntime(gcPercent, heapLimit(&settings, settings.Shards), offHeap(&settings))
	stop := proc.Stops(output)
	defer runtime.KeepAlive(proc.Ballast())
	proc.UseHugePages()
	config.FitThreads(settings, members, os.DirFS("/"))

	listener, err := proc.Listen(settings.Listen)
	proc.StopIf(output, err)

	node := bus.Node{Config: settings, Layout: layout, Members: members, Self: self, Output: output, Log: log}
	early := bus.NewWiring(node)
	early.StartError.Store(new(startup.InheritedError()))
	proc.StopIf(output, status.ServeMetrics(settings.MetricsListen, early.Current, output, log))

	recovered, err := listenAndOpen(early, listener, stop)
	err = startup.ReplaceUnusableStore(&early.Node, err, stop)
	err = startup.RetryAfterFailure(early, err, stop)
	proc.StopAs(output, err, exitCode(settings, err))

	go runReload(&early.Node, early.SlowRequest, parsed.Model, reloads)
	proc.NotifyStarted("") // before Load, because the operator may start the other nodes only afterwards

	// Load can wait for the other nodes indefinitely, so another goroutine watches for signals meanwhile.
	started := make(chan struct{})
	go exitOnSignal(&node, listener, stop, started)
	loaded, err := startup.Load(early, recovered)
	if err == nil {
		startLoops(loaded)
	}
	started <- struct{}{} // blocks forever if exitOnSignal is already ending the process

	err = startup.RetryAfterFailure(early, err, stop)
	proc.StopAs(output, err, exitCode(settings, err))

	wiring := loaded.Wiring
	log.Info("serving", "listen", listener.Addr(), "data", settings.Data, "store", wiring.Identity.Store,
		"member", wiring.Member)
	awaitShutdown(wiring, stop)

	// Every acknowledged write is synced in the WAL, so it is safe to exit without closing RocksDB.
	listener.Close()
	log.Info("stopped")
	proc.Exit(output, 0)
}

// exitCode returns the exit code for a start-up error. Settings that contradict those saved in the data directory get
// the same exit code as invalid settings.
func exitCode(settings config.Config, err error) int {
	if errors.Is(err, store.ErrOtherSettings) || errors.Is(err, proc.ErrSettings) {
		return proc.ExitCode(settings.FileSettings, proc.ErrSettings)
	}
	return startup.ExitCode(err)
}

// exitOnSignal ends the process if a signal arrives before start-up is over. It skips the handover, because the node
// leads no shards yet.
func exitOnSignal(node *bus.Node, listener net.Listener, stop <-chan os.Signal, started <-chan struct{}) {
	select {
	case <-started:
	case sig := <-stop:
		node.Log.Info("stopping during start-up", "signal", sig.String())
		listener.Close()
		node.Log.Info("stopped")
		proc.Exit(node.Output, 0)
	}
}

// awaitShutdown blocks while the node serves. After a signal it hands the node's shards over and returns. If a loop
// requests a restart or reports a fatal condition, it restarts or ends the process instead.
func awaitShutdown(wiring *bus.Wiring, stop <-chan os.Signal) {
	output := wiring.Output

	var restartReason string
	select {
	case sig := <-stop:
		wiring.Log.Info("stopping", "signal", sig.String())
	case restartReason = <-wiring.Restart:
		wiring.Log.Warn("restarting", "reason", restartReason)
	case fatal := <-wiring.Fatal:
		proc.StopAs(output, fatal.Incompatible, startup.ExitIncompatible)
		if fatal.LeftOutIn > 0 {
			proc.StopIf(output, store.MarkLeftOut(wiring.Config.Data, fatal.LeftOutIn))
		} else {
			proc.StopIf(output, store.MarkUnusable(wiring.Config.Data, fatal.Unusable))
		}
		proc.StopIf(output, proc.StartAnew(output))
	}

	abort := make(chan struct{})
	go abortOnSecondSignal(wiring.Log, stop, restartReason == "", abort)
	leadership.HandOver(wiring, abort)

	if restartReason != "" {
		proc.StopIf(output, proc.StartAnew(output))
	}
}

// duplicateWithin is how long after a signal another one counts as the same. A wrapper such as timeout(1) signals both
// its child and the process group.
const duplicateWithin = 250 * time.Millisecond

// abortOnSecondSignal closes abort at the second request to stop. signalled says whether the first has just arrived.
func abortOnSecondSignal(log *slog.Logger, stop <-chan os.Signal, signalled bool, abort chan<- struct{}) {
	if !signalled {
		<-stop
	}

	first := time.Now()
	for sig := range stop {
		if time.Since(first) >= duplicateWithin {
			log.Warn("stopping without waiting for the handover", "signal", sig.String())
			close(abort)
			return
		}
	}
}

// parserOptions configures how settings are read from flags, the environment and a file. Help goes to out and errors
// go to log.
func parserOptions(out, log io.Writer, exit func(int)) []kong.Option {
	return []kong.Option{kong.Name(proc.Program()), proc.Envars("TANDEM"), kong.Writers(out, log), kong.Exit(exit),
		proc.ReadFile(), kong.Vars{"version": "node " + proc.Build()}, kong.Description(nodeHelp),
		kong.Help(printHelp)}
}

const (
	// gcPercent is the node's GOGC. The live heap is already large, because it holds all writes of the last 10 s. With
	// a higher GOGC, the page faults on new memory would cost more than the garbage collections that it saves.
	gcPercent = 100

	// heapBase is the part of the heap limit, in bytes, for everything except response buffers and per-shard state.
	heapBase = 256 << 20

	// rocksOverhead is RocksDB's memory besides its block cache: 64 MiB of memtables, 32 MiB for compactions and table
	// readers, and as much for memtables that await their flush and for fragmentation.
	rocksOverhead = 128 << 20
)

// heapLimit returns the soft heap limit in bytes for a node with the given number of replicas. The limit exceeds the
// largest possible live heap; otherwise the collector could run continuously. GOMEMLIMIT overrides it.
func heapLimit(c *config.Config, shards int) int64 {
	perShard := int64(replica.MaxWindow + config.RowCacheSize(c, shards)*replica.RowBytes)
	return heapBase + int64(c.BufferedMB)<<20 + int64(shards)*perShard
}

// offHeap returns the bytes that a node uses outside Go's heap. They count against a container's memory limit, too.
func offHeap(c *config.Config) int64 {
	return int64(config.BlockCacheMB(c.CacheMB, proc.AvailableMemory()))<<20 + rocksOverhead
}

// reloadable lists the flags that take effect without a restart.
var reloadable = []string{"slow-request", "log-format", "log-level"}

// runReload rereads the flags, the environment and the configuration file on each SIGHUP. If the new settings are
// invalid, the node keeps the current ones.
func runReload(node *bus.Node, slowRequest *atomic.Pointer[time.Duration], current *kong.Application,
	signals <-chan os.Signal) {
	for range signals {
		var next config.Config
		parser, err := kong.New(&next, parserOptions(io.Discard, io.Discard, func(int) {})...)
		if err == nil {
			_, err = parser.Parse(os.Args[1:])
		}
		if err == nil {
			_, _, err = config.Check(next)
		}
		if err != nil {
			node.Log.Error("reload failed; keeping the current settings", "error", err)
			continue
		}

		applied, needRestart := proc.Renew(current, parser.Model, reloadable)
		current = parser.Model

		if slices.Contains(applied, "slow-request") {
			slowRequest.Store(new(next.SlowRequest))
		}
		proc.SetLog(node.Output, next.LogSettings)
		node.Log.Info("settings reloaded", "taken", applied, "after a restart", needRestart)
	}
}
