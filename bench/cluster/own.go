package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"tandem/cli/dev"
)

// OwnSettings configures a disposable cluster.
type OwnSettings struct {
	Nodes, Shards int
	Bin, Dir      string
	Indexes       string   // the indexes that the cluster starts with, comma-separated
	Flags         []string // further flags for each node
	Env           []string // further NAME=VALUE entries for the environment of every process
	Disks         bool     // preload the library that injects disk faults into the nodes
	SlowSyncs     bool     // preload it too, but keep the size of SST files, because each one costs a sync
	Direct        bool     // omit the proxies, which saves CPU time but rules out network faults
	Tap           bool     // have the proxies watch the frames, for Contacted; they cannot with TLS
}

// Own is a disposable cluster that bench started for one run. Its data stays available for inspection until the next
// run in the same directory.
type Own struct {
	Plan  dev.Plan
	Do    Perform
	Short chan error // receives the proxies' errors about exhausted local resources (ErrOwn)
	End   func()     // stops the cluster

	taps map[string]chan struct{} // by node
}

// OpenOwn starts a disposable cluster in a directory, which it first empties. ctx can abort the start, but does not
// stop a running cluster. After an error nothing is left running, and End does nothing.
func OpenOwn(ctx context.Context, set OwnSettings) (Own, error) {
	own := Own{Short: make(chan error, 16), End: func() {}, taps: map[string]chan struct{}{}}

	plan, err := planOwn(set)
	if err != nil {
		return own, err
	}
	own.Plan = plan
	if set.Tap {
		for _, name := range plan.Names {
			own.taps[name] = make(chan struct{}, 1)
		}
	}

	var links []link
	if !set.Direct {
		own.Plan, links, err = addProxies(own)
		if err != nil {
			return own, err
		}
	}

	releaseGuard, err := dev.StartGuard(own.Plan.Dir)
	if err != nil {
		return own, err
	}
	for _, l := range links {
		go runLink(l)
	}
	release := func() {
		releaseGuard()
		for _, l := range links {
			close(l.control)
		}
	}

	processes, err := dev.Start(ctx, own.Plan)
	if err == nil && len(own.Plan.Wraps) > 0 {
		err = CheckShims(own.Plan)
	}
	if err != nil {
		dev.StopProcesses(processes, dev.StopGrace)
		release()
		return own, err
	}

	orders := make(chan order)
	var operator sync.WaitGroup
	operator.Go(func() { processes = operate(own.Plan, processes, links, orders) })

	own.Do = func(s Step) error {
		o := order{s, make(chan error, 1)}
		orders <- o
		return <-o.done
	}
	own.End = func() {
		close(orders)
		operator.Wait()
		dev.StopProcesses(processes, dev.StopGrace)
		release()
	}
	return own, nil
}

// planOwn prepares the directory of a disposable cluster, and returns its plan on free ports.
func planOwn(set OwnSettings) (dev.Plan, error) {
	if err := resetDir(set.Dir); err != nil {
		return dev.Plan{}, err
	}
	addrs, err := FreeAddresses(set.Nodes + 1)
	if err != nil {
		return dev.Plan{}, err
	}

	plan, err := dev.Settle(dev.Plan{Dir: set.Dir, Bin: set.Bin, HTTP: addrs[set.Nodes], Nodes: set.Nodes,
		Shards: set.Shards, Port: minPort, Indexes: set.Indexes, Flags: set.Flags, Env: set.Env})
	plan.Addrs = addrs[:set.Nodes]
	if err != nil || !set.Disks && !set.SlowSyncs {
		return plan, err
	}

	plan.Wraps, err = Shims(plan)
	if !set.Disks {
		return plan, err
	}
	for i, wrap := range plan.Wraps {
		// Make the SST files small, so that even small shards have several files and levels.
		plan.Wraps[i] = append(wrap, "TANDEM_TABLE_KB=2")
	}
	return plan, err
}

// markerFile is the file that marks a directory as holding a disposable cluster, so that the next run may delete the
// directory.
const markerFile = ".made-by-bench"

// resetDir creates an empty directory, deleting what an earlier disposable cluster left there. It rejects a directory
// that has other contents or a running cluster.
func resetDir(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}

	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if _, err := os.Stat(filepath.Join(dir, markerFile)); len(entries) > 0 && err != nil {
		return fmt.Errorf("%w: %s is not empty and was not created by bench; empty it or choose another directory",
			dev.ErrPlan, dir)
	}
	if running := dev.Running(dir); len(running) > 0 {
		return fmt.Errorf("%w: a cluster is running in %s (%s, pid %d); stop it with %s", dev.ErrPlan, dir,
			running[0].Name, running[0].PID, dev.StopHint(dir))
	}

	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, markerFile), nil, 0o644)
}
