package soak

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/rig"
	"tandem/cli/dev"
	"tandem/client/httpapi"
	"tandem/shard"
	"tandem/wire/proc"
)

// The exit codes after which a backup or a restore is to be run again.
const (
	exitIncomplete  = 2
	exitUnreachable = 3
)

// keep is short enough for the faults to hit new copies and pruning.
const keep = "15s"

// backUp extends the run's one backup with --follow, and kills that command after the faults. In the end, the backup
// must catch up, be intact, and restore exactly the cluster's users and their creation times into a new cluster.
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

		for _, command := range []struct {
			against dev.Plan
			args    []string
		}{
			{s.site.Plan, []string{"backup", dir, "--keep", keep}},
			{s.site.Plan, []string{"backup", "verify", dir}},
			{fresh.Plan, []string{"restore", dir, "--resume"}},
		} {
			if err := runToEnd(s, command.against, command.args...); err != nil {
				return err
			}
		}

		gateway, _ := httpapi.New(httpapi.Flags{Gateway: fresh.URL}, requestTimeout) // the URL is valid
		restored, restoredErr := listMetas(s, gateway)
		original, originalErr := listMetas(s, s.gateway)
		err = cmp.Or(fresh.Died(), compareList(s, fresh.Plan, all), restoredErr, originalErr,
			compareMetas(restored, original, true))
		if err == nil && isThisBuild(s.Command) {
			err = checkUndo(s, fresh, dir, all)
		}
		if err != nil {
			return fmt.Errorf("the restored cluster in %s: %w", fresh.Plan.Dir, err)
		}
		s.did[didRestore]++
		return nil
	}, nil
}

// checkUndo checks the field indexes of a restored cluster. Every fourth round first damages some users, and has
// the backup in dir undo that.
func checkUndo(s scene, restored rig.Cluster, dir string, all users) error {
	picked := pickUsers(s, 4)
	if (s.round+1)%len(changes) == 0 {
		gateway, _ := httpapi.New(httpapi.Flags{Gateway: restored.URL}, requestTimeout) // the URL is valid
		patch := []byte(patchOf(indexed{Role: "damaged", Tags: indexedOf(picked[0]).Tags}))
		for i, u := range picked[1:] {
			err := await(s, "damage a user", func() error {
				if i > 0 {
					return errorOf(httpapi.UpdateUser(gateway, httpapi.Fields{ID: &u.ID, Attributes: patch}, ""))
				}
				if err := httpapi.DeleteUser(gateway, u.ID, ""); httpapi.StatusOf(err) != http.StatusNotFound {
					return err
				}
				return nil // an earlier attempt took effect
			})
			if err != nil {
				return err
			}
		}
		if err := runToEnd(s, restored.Plan, "restore", dir, "--overwrite"); err != nil {
			return err
		}
	}

	if err := checkFieldQueries(s, restored.URL, all, picked); err != nil {
		return err
	}
	if failures := check.ReplicaFailures(check.Replicas(restored.Plan.Addrs, s.SyncTimeout)); len(failures) > 0 {
		return fmt.Errorf("%q", failures)
	}
	return nil
}

// runToEnd runs a backup or a restore, and repeats it as its exit code asks.
func runToEnd(s scene, against dev.Plan, args ...string) error {
	return await(s, args[0], func() error {
		p, err := launch(s, against, args...)
		if err != nil {
			return errors.Join(errWrong, err)
		}
		return awaitExit(s, p)
	})
}

// runWhileBusy runs a subcommand of the gateway's binary, and kills it after the faults.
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

// launch starts a subcommand of the gateway's binary against a cluster. It logs beside the nodes.
func launch(s scene, against dev.Plan, args ...string) (dev.Process, error) {
	argv := append([]string{proc.Binary(against.Bin, "gateway")}, args...)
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
