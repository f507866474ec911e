package soak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/rig"
	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/client/httpapi"
	"tandem/shard"
)

// The exit codes after which a backup or a restore is to be run again.
const (
	exitIncomplete  = 2
	exitUnreachable = 3
)

// keep is short enough for the faults to hit new copies and pruning.
const keep = "15s"

// backUp extends the run's one backup with --follow, and kills that command after the faults. In the end, the backup
// must catch up, be intact, and restore exactly the cluster's users and their creation times into a new cluster, whose
// field indexes must serve them. Every fourth round then damages users there, and checks the same after an undo.
func backUp(s scene) (finalCheck, error) {
	dir := filepath.Join(s.site.Plan.Dir, "backup")
	if err := runWhileBusy(s, "backup", dir, "--follow", "--interval", "1s", "--keep", keep); err != nil {
		return nil, err
	}

	return func(all users) error {
		fresh, err := rig.Start(s.ctx, cluster.OwnSettings{Nodes: shard.MinNodes, Shards: shard.MinNodes, Bin: s.Bin,
			Dir: filepath.Join(s.Out, "restored"), Env: settings, Direct: true})
		if err != nil {
			return err
		}
		defer fresh.End()

		for _, args := range [][]string{{"backup", dir, "--keep", keep}, {"backup", "verify", dir}} {
			if err := runToEnd(s, s.site.Plan, args); err != nil {
				return err
			}
		}

		restores := [][]string{{"restore", dir, "--resume"}}
		if (s.round+1)%len(changes) == 0 {
			restores = append(restores, []string{"restore", dir, "--overwrite"})
		}
		gateway, _ := httpapi.New(httpapi.Flags{Gateway: fresh.URL}, requestTimeout) // the URL is valid
		picked := pickUsers(s, 4)
		for i, args := range restores {
			if i > 0 {
				err = damage(s, gateway, picked)
			}
			if err = cmp.Or(err, runToEnd(s, fresh.Plan, args)); err != nil {
				return err
			}

			restored, restoredErr := listMetas(s, gateway)
			original, originalErr := listMetas(s, s.gateway)
			err = cmp.Or(fresh.Died(), compareList(s, fresh.Plan, all), restoredErr, originalErr,
				compareMetas(restored, original, true))
			for _, q := range fieldQueries(s, picked...) {
				if err == nil {
					found, readErr := readFromIndex(s, fresh.URL, q)
					err = cmp.Or(readErr, checkFound(q, found, all, true))
				}
			}
			if err == nil {
				if failures := check.ReplicaFailures(check.Replicas(fresh.Plan.Addrs, s.SyncTimeout)); len(failures) > 0 {
					err = fmt.Errorf("%q", failures)
				}
			}
			if err != nil {
				return fmt.Errorf("the cluster in %s, after %q: %w", fresh.Plan.Dir, args, err)
			}
		}
		s.did[didRestore]++
		return nil
	}, nil
}

// damage gives an undo work: it deletes the first of some users, and changes the indexed attributes of the others.
func damage(s scene, gateway httpapi.Client, picked []workload.User) error {
	patch := []byte(patchOf(indexed{Role: "damaged", Tags: indexedOf(picked[0]).Tags}))
	return await(s, "damage users", func() error {
		err := httpapi.DeleteUser(gateway, picked[0].ID, "")
		if httpapi.StatusOf(err) == http.StatusNotFound { // an earlier attempt took effect
			err = nil
		}
		for _, u := range picked[1:] {
			err = cmp.Or(err, errorOf(httpapi.UpdateUser(gateway, httpapi.Fields{ID: &u.ID, Attributes: patch}, "")))
		}
		return err
	})
}

// runToEnd runs a backup or a restore, and repeats it as its exit code asks, for at most --sync-timeout.
func runToEnd(s scene, against dev.Plan, args []string) (last error) {
	for range rig.Attempts(s.ctx, time.Now().Add(s.SyncTimeout), pollInterval) {
		p, err := launch(s, against, args...)
		if err != nil {
			return err
		}
		if last = awaitExit(s, p); last == nil || errors.Is(last, errWrong) {
			return last
		}
	}
	return cmp.Or(context.Cause(s.ctx), fmt.Errorf("%s: not within --sync-timeout: %w", args[0], last))
}

// runWhileBusy runs a command of tandem, and kills it after the faults.
func runWhileBusy(s scene, args ...string) error {
	p, err := launch(s, s.site.Plan, args...)
	if err != nil {
		return err
	}

	select {
	case <-p.Gone:
		return fmt.Errorf("exited unexpectedly: %s", dev.DescribeEnd(p))
	case <-s.busy.Done():
		kill(p) // if it has just crashed, its log shows that
		return nil
	}
}

// kill ends a process, unless it has exited.
func kill(p dev.Process) {
	_ = p.Cmd.Process.Kill()
	<-p.Gone
}

// launch starts a command of tandem against a cluster. It logs beside the nodes.
func launch(s scene, against dev.Plan, args ...string) (dev.Process, error) {
	argv := append([]string{filepath.Join(against.Bin, "tandem")}, args...)
	return dev.Launch(s.site.Plan.Dir, args[0], append(argv, "--gateway", "http://"+against.HTTP))
}

// awaitExit waits for a backup or a restore. Its failure is errWrong, unless the exit code asks to run it again.
func awaitExit(s scene, p dev.Process) error {
	select {
	case <-p.Gone:
	case <-s.ctx.Done():
	case <-time.After(s.SyncTimeout):
	}
	kill(p)

	switch p.Cmd.ProcessState.ExitCode() {
	case 0:
		return nil
	case exitIncomplete, exitUnreachable:
		return errors.New(dev.DescribeEnd(p))
	}
	return fmt.Errorf("%w: %s", errWrong, dev.DescribeEnd(p))
}
