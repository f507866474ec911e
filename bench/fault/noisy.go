package fault

import (
	"errors"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/shutdown"
	"tandem/bench/target"
	"tandem/bench/workload"
)

// The kinds of trial in which the disks of all nodes are slow at the same time, and then one node is killed.
const (
	KindNoisy      = "noisy"       // a neighbour writes large synced files to the shared disk
	KindNoisyStall = "noisy-stall" // the shim hangs all syncs repeatedly, however fast the disk is
)

const (
	probedUsers      = 200             // that are read after the kill; enough to meet every shard
	NoisyReadTimeout = 2 * time.Second // this is about outages, not latency
)

func isNoisy(kind string) bool { return kind == KindNoisy || kind == KindNoisyStall }

// tryNoisy makes a trial of a noisy kind and waits until the cluster is in sync.
func tryNoisy(r trialRun, done chan<- error) {
	t := r.trial
	c := target.NewClient(target.Service{URL: "http://" + r.at.Plan.HTTP}, probedUsers, true, NoisyReadTimeout, r.begin)
	defer c.Close()

	meter := load.AddStatus(load.ReplicationMeter{}, load.ReadStatus(c))
	r.events <- load.Event{Kind: t.Kind, Text: t.Kind + ", then kill " + t.Node, At: time.Since(r.begin)}
	stop, noise := make(chan struct{}), make(chan error, 1)
	go makeNoise(t, r.at.Plan, stop, noise)

	sleepUnless(r.quit, t.Lasts)
	meter = load.AddStatus(meter, load.ReadStatus(c))

	// /status waits for slow disks and moving shards. Without this pause the kill would come at a calm moment.
	if sleepUnless(r.quit, t.Quiet); shutdown.Requested(r.quit) {
		close(stop)
		done <- <-noise
		return
	}

	result := load.NoisyResult{Kind: t.Kind, Killed: t.Node, Replication: load.ReplicationOf(meter)}
	err := r.at.Do(cluster.Step{Kind: cluster.FaultKill, Node: t.Node})
	if err == nil {
		result.Probed, result.Unreadable = probeUsers(c, r.workload)
	}

	close(stop)
	noiseErr := <-noise

	start := cluster.Step{Kind: cluster.FaultStart, Node: t.Node}
	last := load.Event{Kind: t.Kind, Text: start.Text(), Heal: true, At: time.Since(r.begin), Noisy: &result}
	if err == nil {
		err = r.at.Do(start)
	}
	last.Took = time.Since(r.begin) - last.At
	r.events <- last

	if err == nil && !shutdown.Requested(r.quit) {
		err = cluster.AwaitSync(r.at.Plan.Addrs, r.at.Limit)
	}
	done <- errors.Join(err, noiseErr)
}

// makeNoise slows all disks down until stop is closed.
func makeNoise(t Trial, p cluster.Plan, stop <-chan struct{}, ended chan<- error) {
	if t.Kind == KindNoisyStall {
		ended <- cluster.StallDisks(p, t.Draw, stop)
		return
	}

	ended <- cluster.WriteNoise(p, stop)
}

// sleepUnless sleeps for a time, or until quit is closed.
func sleepUnless(quit <-chan struct{}, d time.Duration) {
	select {
	case <-quit:
	case <-time.After(d):
	}
}

// probeUsers reads the first users of a workload concurrently, and counts those that cannot be read in time.
func probeUsers(c target.Client, w workload.Workload) (probed, unreadable int) {
	probed = int(min(w.Records, probedUsers))
	deadline := time.Now().Add(NoisyReadTimeout)

	results := make(chan bool, probed)
	for key := range uint64(probed) {
		go probeUser(c, w, key, deadline, results)
	}

	for range probed {
		if !<-results {
			unreadable++
		}
	}

	return probed, unreadable
}

// probeUser repeats a read until it succeeds. 404 counts: the mix deletes users, and the histories find lost ones.
func probeUser(c target.Client, w workload.Workload, key uint64, deadline time.Time, readable chan<- bool) {
	get := workload.Operation{Kind: workload.OpGet, Key: key, User: workload.User{ID: workload.MakeUser(w.Users, key).ID}}

	for target.Send(c, get, "", 0).Failed {
		if time.Sleep(load.RetryPause); time.Now().After(deadline) {
			readable <- false
			return
		}
	}

	readable <- true
}
