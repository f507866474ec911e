package dev

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/internal/host"
	"tandem/internal/proc"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/wire/textapi"
)

var errAllExited = errors.New("all processes of the cluster have exited")

// StopGrace is how long a process may take to stop before it is killed.
const StopGrace = 15 * time.Second

// Start launches the nodes of a plan, then its gateway and aggregators. The plan must have been completed by Settle.
// Start returns when the nodes, the gateway and a new cluster's indexes are ready, or ctx ends. Even on an error it
// returns the processes that it launched, which the caller must stop.
func Start(ctx context.Context, p Plan) ([]Process, error) {
	if old := Running(p.Dir); len(old) > 0 {
		return nil, fmt.Errorf("%w: %s from an earlier start is still running (stop it with %s)",
			ErrPlan, old[0].Name, StopHint(p.Dir))
	}

	names := ProcessNames(p)
	for i, addr := range slices.Concat(p.Addrs, []string{p.HTTP}, p.Aggregators.Addrs) {
		if err := CheckFree(addr); err != nil {
			return nil, fmt.Errorf("%w: %s cannot listen on %s: %w", ErrPlan, names[i], addr, err)
		}
	}

	if err := removeUnusedSnapshots(p); err != nil {
		return nil, err
	}

	founds := isNew(p)
	commands := Commands(p)
	started := make([]Process, 0, len(names))
	for i, name := range p.Names {
		node, err := Launch(p.Dir, name, commands[i])
		if err != nil {
			return started, err
		}
		started = append(started, node)
	}

	// Watch all nodes at once, because none may become ready if another has exited.
	nodes, untilFailure := errgroup.WithContext(ctx)
	for i, node := range started {
		nodes.Go(func() error { return AwaitNode(untilFailure, node, p.Addrs[i]) })
	}
	if err := nodes.Wait(); err != nil {
		return started, err
	}

	gateway, err := Launch(p.Dir, GatewayName, commands[p.Nodes])
	if err != nil {
		return started, err
	}
	started = append(started, gateway)
	if err := AwaitGateway(ctx, gateway, p.HTTP); err != nil {
		return started, err
	}

	if founds {
		if err := awaitFounding(ctx, p); err != nil {
			return started, err
		}
	}

	// Do not wait for the aggregators: until they are ready, the gateway reads from the shards.
	for i := len(started); i < len(names); i++ {
		aggregator, err := Launch(p.Dir, names[i], commands[i])
		if err != nil {
			return started, err
		}
		started = append(started, aggregator)
	}

	return started, nil
}

// removeUnusedSnapshots deletes the snapshots of the aggregators that an earlier start had and this one lacks, because
// no purge would reach the users in them. An aggregator that returns copies its users again.
func removeUnusedSnapshots(p Plan) error {
	files, err := fs.Glob(os.DirFS(p.Dir), aggregatorPrefix+"*/users.snapshot*")
	for _, file := range files {
		if !slices.Contains(p.Aggregators.Names, filepath.Dir(file)) {
			err = errors.Join(err, os.Remove(filepath.Join(p.Dir, file)))
		}
	}

	return err
}

// isNew reports whether none of a plan's nodes has a data directory yet.
func isNew(p Plan) bool {
	return !slices.ContainsFunc(p.Names, func(name string) bool {
		_, err := os.Stat(DataDir(p, name))
		return err == nil
	})
}

// awaitFounding waits until the indexes in Plan.Indexes are ready on both replicas of every shard, and every node
// knows that the unique constraints among them are verified.
func awaitFounding(ctx context.Context, p Plan) error {
	wanted, err := index.ParseList(p.Indexes)
	if err != nil {
		return err
	}

	for deadline := time.Now().Add(StartLimit); time.Now().Before(deadline); {
		ready := map[string]int{}
		verified := 0
		for _, addr := range p.Addrs {
			// If the query fails, none of this node's replicas count as ready.
			var list textapi.IndexList
			response, _ := Query(addr, "INDEX LIST")
			_ = json.Unmarshal([]byte(response), &list)

			for _, i := range list.Indexes {
				ready[i.Name] += len(slices.DeleteFunc(i.Replicas, func(r textapi.IndexReplica) bool { return !r.Ready }))
			}

			response, _ = Query(addr, "UNIQUE LIST")
			verified += countVerified(response, wanted.Unique)
		}

		missing := slices.ContainsFunc(index.Names(wanted), func(name string) bool { return ready[name] != 2*p.Shards })
		if !missing && verified == len(wanted.Unique)*len(p.Addrs) {
			return nil
		}

		if !host.Sleep(ctx, PollInterval) {
			return ErrInterrupted
		}
	}

	return fmt.Errorf("%w: the new cluster's indexes are not ready after %v; see the logs in %s",
		ErrProcess, StartLimit, p.Dir)
}

// countVerified returns how many of the fields have a verified constraint in a response to UNIQUE LIST.
func countVerified(response string, fields []string) (n int) {
	var list textapi.UniqueList
	_ = json.Unmarshal([]byte(response), &list) // after a failed query, the list stays empty

	for _, c := range list.Constraints {
		if c.State == shard.ConstraintStateNames[shard.Verified] && slices.Contains(fields, c.Field) {
			n++
		}
	}

	return n
}

// hold supervises processes until ctx ends, and returns the latest Process for each. Like an orchestrator, hold
// reports a process that exits and restarts it after pause, unless it has been drained. A pause of 0 disables restarts;
// hold then fails once no process is left.
func hold(ctx context.Context, p Plan, processes []Process, pause time.Duration) ([]Process, error) {
	exited := make(chan int, len(processes))
	restart := make(chan int, len(processes))
	watch := func(i int, gone <-chan struct{}) {
		<-gone
		exited <- i
	}
	for i := range processes {
		go watch(i, processes[i].Gone)
	}

	for left := len(processes); left > 0; {
		select {
		case <-ctx.Done():
			return processes, nil

		case i := <-exited:
			next := "the other processes keep running"
			if pause == 0 {
				left--
			} else {
				next = fmt.Sprintf("restarting it in %v", pause)
				time.AfterFunc(pause, func() { restart <- i })
			}
			Warn("process exited: %s; its data is kept, %s\n", DescribeEnd(processes[i]), next)

		case i := <-restart:
			if hasLeft(p, processes[i].Name) {
				Warn("%s has left the cluster, and is not restarted\n", processes[i].Name)
				continue
			}

			child, err := Launch(p.Dir, processes[i].Name, Commands(p)[i])
			if err != nil { // the binary may be in the middle of a rebuild
				Warn("%v; retrying in %v\n", err, pause)
				time.AfterFunc(pause, func() { restart <- i })
				continue
			}
			processes[i] = child
			go watch(i, child.Gone)
		}
	}
	return processes, errAllExited
}

// StopProcesses stops processes that this process started: the gateway first, then all nodes concurrently. It kills any
// that take longer than grace to exit, and removes the pid files.
func StopProcesses(started []Process, grace time.Duration) {
	gateways := slices.DeleteFunc(slices.Clone(started), func(p Process) bool { return p.Name != GatewayName })
	nodes := slices.DeleteFunc(slices.Clone(started), func(p Process) bool { return p.Name == GatewayName })

	for _, group := range [][]Process{gateways, nodes} {
		for _, p := range group {
			_ = p.Cmd.Process.Signal(syscall.SIGTERM) // the process may have exited already
		}

		timeout := time.After(grace)
		for _, p := range group {
			select {
			case <-p.Gone:
			case <-timeout:
				Tell("%s: %s did not stop within %v; killing it\n", proc.Program(), p.Name, grace)
				_ = p.Cmd.Process.Kill()
				<-p.Gone
				timeout = time.After(0) // grace is shared, so kill the remaining processes without waiting
			}
			_ = os.Remove(strings.TrimSuffix(p.log, ".log") + ".pid")
		}
	}
}
