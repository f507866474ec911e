package main

import (
	"log/slog"
	"net"
	"os"
	"time"

	"tandem/internal/proc"
	"tandem/node/bus"
	"tandem/node/leadership"
	"tandem/node/startup"
	"tandem/node/store"
)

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
		abandon(&wiring.Node, fatal)
	}

	abort := make(chan struct{})
	go abortOnSecondSignal(wiring.Log, stop, restartReason == "", abort)
	leadership.HandOver(wiring, abort)

	if restartReason != "" {
		proc.StopIf(output, proc.StartAnew(output))
	}
}

// abandon ends the process without a handover. An incompatible binary exits. Otherwise abandon records what is wrong
// with the store, and restarts, so that the next process acts on the record before it opens the store.
func abandon(node *bus.Node, fatal bus.Fatal) {
	proc.StopAs(node.Output, fatal.Incompatible, startup.ExitIncompatible)

	if fatal.LeftOutIn > 0 {
		proc.StopIf(node.Output, store.MarkLeftOut(node.Config.Data, fatal.LeftOutIn))
	} else {
		proc.StopIf(node.Output, store.MarkUnusable(node.Config.Data, fatal.Unusable))
	}
	proc.StopIf(node.Output, proc.StartAnew(node.Output))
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
