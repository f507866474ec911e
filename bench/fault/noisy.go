package fault

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
)

// Trial kinds that slow down all nodes at the same time, and meanwhile kill and restart one.
const (
	KindNoisy      = "noisy"       // a noisy neighbour takes the CPUs and the disk in bursts
	KindNoisyStall = "noisy-stall" // a preloaded library repeatedly hangs all syncs, however fast the disk is
)

const (
	probedUsers      = 200              // users to read after the kill; enough to include every shard
	NoisyReadTimeout = 10 * time.Second // limit for each read; long, because only availability is tested
)

func isNoisy(kind string) bool { return kind == KindNoisy || kind == KindNoisyStall }

// runNoisyTrial kills a node while all nodes are slow, counts the unreadable users, and restarts the node. It then
// ends the noise, and waits until the cluster is back in sync.
func runNoisyTrial(r trialRun) error {
	t := r.trial
	service := target.Service{URL: "http://" + r.site.Plan.HTTP}
	c := target.NewClient(service, probedUsers, true, NoisyReadTimeout, r.begin)
	defer c.Close()

	meter := load.AddStatus(load.ReplicationMeter{}, load.ReadStatus(c))
	r.events <- load.Event{Kind: t.Kind, Text: t.Kind + ", then kill " + t.Node, At: time.Since(r.begin)}

	noisy, stopNoise := context.WithCancel(context.Background())
	var noise errgroup.Group
	noise.Go(func() error {
		if t.Kind == KindNoisyStall {
			return cluster.StallDisks(noisy, r.site.Plan, t.Draw)
		}
		return cluster.MakeNoise(noisy, r.site.Plan.Dir)
	})

	_ = rig.Sleep(r.ctx, t.Lasts)
	meter = load.AddStatus(meter, load.ReadStatus(c))

	// The read of /status above blocks while disks are slow or shards are changing leaders, so it tends to return when
	// the cluster is healthy. Wait a random time, so that the kill does not always hit a healthy cluster.
	if rig.Sleep(r.ctx, t.Quiet) != nil {
		stopNoise()
		return noise.Wait()
	}

	result := load.NoisyResult{Kind: t.Kind, Killed: t.Node, Replication: load.ReplicationOf(meter)}
	err := r.site.Do(cluster.Step{Kind: cluster.FaultKill, Node: t.Node})
	if err == nil {
		result.Probed, result.Unreadable = probeUsers(c, r.workload)
	}

	start := cluster.Step{Kind: cluster.FaultStart, Node: t.Node}
	last := load.Event{Kind: t.Kind, Text: start.Text(), Heal: true, At: time.Since(r.begin), Noisy: &result}
	if err == nil {
		err = r.site.Do(start)
	}
	last.Took = time.Since(r.begin) - last.At
	r.events <- last

	stopNoise()
	noiseErr := noise.Wait()

	if err == nil && r.ctx.Err() == nil {
		err = cluster.AwaitSync(r.site.Plan.Addrs, r.site.Limit)
	}

	return errors.Join(err, noiseErr)
}

// probeUsers reads the first users of a workload concurrently, and counts those that cannot be read within the
// client's timeout.
func probeUsers(c target.Client, w workload.Workload) (probed, unreadable int) {
	probed = int(min(w.Records, probedUsers))
	deadline := time.Now().Add(c.Timeout)

	readable := make([]bool, probed)
	var reads sync.WaitGroup
	for key := range uint64(probed) {
		id := workload.MakeUser(w.Users, key).ID
		get := workload.Operation{Kind: workload.OpGet, Key: key, User: workload.User{ID: id}}
		reads.Go(func() {
			// A 404 is no failure, because the workload deletes users; the linearizability check finds lost ones.
			for target.Send(c, get, "", 0).Failed {
				time.Sleep(load.RetryPause)
				if time.Now().After(deadline) {
					return
				}
			}
			readable[key] = true
		})
	}
	reads.Wait()

	for _, ok := range readable {
		if !ok {
			unreadable++
		}
	}
	return probed, unreadable
}
