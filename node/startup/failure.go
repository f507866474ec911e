package startup

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"tandem/internal/proc"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard/views"
)

// ExitIncompatible is the exit code of a binary that does not support the cluster's protocol version. Restarting the
// same binary cannot help.
const ExitIncompatible = 3

// diskRetryDelay is the pause before a restart after a disk error.
const diskRetryDelay = time.Second

// errorVariable is the environment variable that carries a disk error across the restart, so that the node keeps
// reporting it during the next attempt.
const errorVariable = "_TANDEM_START_ERROR"

// ExitCode returns the exit code for a start-up error.
func ExitCode(err error) int {
	switch {
	case errors.Is(err, ErrStopped):
		return 0
	case errors.Is(err, views.ErrVersion), errors.Is(err, store.ErrUnmigrated):
		return ExitIncompatible
	}
	return 1
}

// ReplaceUnusableStore handles cause, an error from Open. If cause means that the store is unusable, it moves the store
// into a subdirectory and restarts the process, which creates a new store. Otherwise it returns cause.
func ReplaceUnusableStore(node *bus.Node, cause error, stop <-chan os.Signal) error {
	if !errors.Is(cause, store.ErrUnreadable) || store.IsDiskError(cause) {
		return cause
	}

	aside, err := store.SetAside(node.Config.Data, time.Now())
	if err != nil {
		return fmt.Errorf("%w; cannot start a new store: %w", cause, err)
	}

	// Only a store that has handed all its replicas over is deleted. Any other may have the last copy of some write.
	switch {
	case errors.Is(cause, store.ErrEmptiedStore) && store.DeleteAside(aside) == nil:
		node.Log.Info("the node is being added again; its drained store is deleted, and a new one begins")
	case errors.Is(cause, store.ErrRemovedStore):
		node.Log.Warn("the node is being added again; its old store may have users, so it is set aside", "aside", aside)
	default:
		node.Log.Error("the store cannot be used; it is set aside, and a new one begins", "reason", cause, "aside", aside)
	}
	if errors.Is(cause, store.ErrStaleStore) {
		node.Log.Warn("if all data directories were restored from copies, stop all nodes and run tandem-node recover")
	}

	if len(stop) > 0 {
		return ErrStopped
	}
	return fmt.Errorf("%w; cannot start a new store: %w", cause, proc.StartAnew(node.Output))
}

// RetryAfterFailure handles cause, an error from Open or Load. It restarts the process in three cases: after a disk
// error, after corruption that can be traced to particular shards, and after the node has learned a new number.
// Otherwise it returns cause. A node with a failing disk thus keeps retrying, and is not ready, until the disk works or
// a signal arrives.
func RetryAfterFailure(wiring *bus.Wiring, cause error, stop <-chan os.Signal) error {
	if errors.Is(cause, errNewSlot) {
		wiring.Log.Info("restarting", "reason", cause)
		return proc.StartAnew(wiring.Output)
	}
	if store.IsCorruption(cause) {
		restartWithMarks(wiring, cause)
	}
	if !store.IsDiskError(cause) || errors.Is(cause, errDenied) {
		return cause
	}

	wiring.Log.Error("start-up failed on a disk error; retrying", "error", cause)
	proc.NotifyStarted("waiting for the disk: " + cause.Error()) // or "systemctl start", and a boot, would wait too
	if sig := awaitDisk(wiring, cause, stop); sig != nil {
		wiring.Log.Info("stopping while waiting for the disk", "signal", sig.String())
		proc.Exit(wiring.Output, 0)
		return cause
	}

	_ = os.Setenv(errorVariable, *wiring.StartError.Load()) // on failure, the next attempt just reports less
	return proc.StartAnew(wiring.Output)
}

// awaitDisk publishes the disk error cause, and waits until another start may succeed. If a signal arrives first, it
// returns that.
func awaitDisk(wiring *bus.Wiring, cause error, stop <-chan os.Signal) os.Signal {
	for {
		wiring.StartError.Store(new(cause.Error()))
		select {
		case sig := <-stop:
			return sig
		case <-time.After(diskRetryDelay):
		}

		// A restart closes the node's port for a moment, so avoid one that is bound to fail. Only a restart can create a
		// missing directory.
		_, statErr := os.Stat(wiring.Config.Data)
		full := checkOpeningSpace(wiring.Config.Data)
		if statErr != nil || full == nil {
			return nil
		}
		cause = full
	}
}

// InheritedError returns the disk error after which RetryAfterFailure restarted this process, or "" if it did not. The
// error is not passed on to later restarts.
func InheritedError() string {
	defer os.Unsetenv(errorVariable)
	return os.Getenv(errorVariable)
}

// restartWithMarks marks as corrupt each shard that has a table file named in the error cause, and restarts the
// process. The new process disables compactions while any shard is marked. restartWithMarks returns without restarting
// if cause names no such file or the marks cannot be saved.
func restartWithMarks(wiring *bus.Wiring, cause error) {
	corrupt := store.Suspects(wiring.DB, wiring.Member, cause)
	marks, err := store.ReadMarks(wiring.Config.Data)
	if len(corrupt) == 0 || err != nil {
		return
	}

	for s, mark := range corrupt {
		marks = store.AddMark(marks, s, mark)
	}
	if err := store.WriteMarks(wiring.Config.Data, marks); err != nil {
		return
	}

	wiring.Log.Error("the data of shards is damaged; restarting to rebuild them from intact replicas",
		"shards", slices.Sorted(maps.Keys(corrupt)), "error", cause)
	proc.StopIf(wiring.Output, proc.StartAnew(wiring.Output))
}
