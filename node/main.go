package main

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"runtime"

	"github.com/alecthomas/kong"

	"tandem/internal/proc"
	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/startup"
	"tandem/node/status"
	"tandem/node/store"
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

	// Read the settings.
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

	// Prepare the process, and listen.
	tuneMemory(&settings)
	stop := proc.Stops(output)
	defer runtime.KeepAlive(proc.Ballast())
	proc.UseHugePages()
	config.FitThreads(settings, members, os.DirFS("/"))

	listener, err := proc.Listen(settings.Listen)
	proc.StopIf(output, err)

	layout := config.LayoutOf(settings, members)
	node := bus.Node{Config: settings, Layout: layout, Members: members, Self: self, Output: output, Log: log}
	early := bus.NewWiring(node)
	early.StartError.Store(new(startup.InheritedError()))
	proc.StopIf(output, status.ServeMetrics(settings.MetricsListen, early.Current, output, log))

	// Open the store. After an error, each handler either restarts the process or passes the error on.
	recovered, err := listenAndOpen(early, listener, stop)
	err = startup.ReplaceUnusableStore(&early.Node, err, stop)
	err = startup.RetryAfterFailure(early, err, stop)
	proc.StopAs(output, err, exitCode(settings, err))

	go runReload(&early.Node, early.SlowRequest, parsed.Model, reloads)
	proc.NotifyStarted("") // before Load, because the operator may start the other nodes only afterwards

	// Join the cluster. Load can wait for the other nodes indefinitely, so a goroutine watches for signals meanwhile.
	started := make(chan struct{})
	go exitOnSignal(&node, listener, stop, started)
	loaded, err := startup.Load(early, recovered)
	if err == nil {
		startLoops(loaded)
	}
	started <- struct{}{} // blocks forever if exitOnSignal is already ending the process

	err = startup.RetryAfterFailure(early, err, stop)
	proc.StopAs(output, err, exitCode(settings, err))

	// Serve.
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

// parserOptions configures how settings are read from flags, the environment and a file. Help goes to out and errors
// go to log.
func parserOptions(out, log io.Writer, exit func(int)) []kong.Option {
	return []kong.Option{kong.Name(proc.Program()), kong.DefaultEnvars("TANDEM"), kong.Writers(out, log), kong.Exit(exit),
		proc.ReadFile(), kong.Vars{"version": "node " + proc.Build()}, kong.Description(nodeHelp),
		kong.Help(printHelp)}
}
