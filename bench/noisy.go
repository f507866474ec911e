package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"tandem/bench/cluster"
)

// The kinds of trial in which the disks of all nodes are slow at the same time, and then one node is killed.
const (
	trialNoisy      = "noisy"       // a neighbour writes large synced files to the shared disk
	trialNoisyStall = "noisy-stall" // the shim hangs all syncs repeatedly, however fast the disk is
)

const (
	maxOneReplicaPercent = 5.0             // of the time under noise
	probedUsers          = 200             // that are read after the kill; enough to meet every shard
	readableWithin       = 2 * time.Second // this is about outages, not latency
)

func isNoisy(kind string) bool { return kind == trialNoisy || kind == trialNoisyStall }

// noisyTrial is the result of such a trial.
type noisyTrial struct {
	Kind        string       `json:"kind"`
	Killed      string       `json:"killed"`
	Replication *replication `json:"replication"` // under noise, before the kill; nil if /status could not be read
	Probed      int          `json:"probed"`
	Unreadable  int          `json:"unreadable"` // of the probed users, while the node was down
}

// tryNoisy makes a trial of a noisy kind and waits until the cluster is in sync.
func tryNoisy(r trialRun, done chan<- error) {
	t := r.trial
	c := newClient(service{URL: "http://" + r.at.Plan.HTTP}, probedUsers, true, readableWithin, r.begin)
	defer c.Close()

	meter := addStatus(replicationMeter{}, readStatus(c))
	r.events <- event{Kind: t.Kind, Text: t.Kind + ", then kill " + t.Node, At: time.Since(r.begin)}
	stop, noise := make(chan struct{}), make(chan error, 1)
	go makeNoise(t, r.at.Plan, stop, noise)

	sleepUnless(r.quit, t.Lasts)
	meter = addStatus(meter, readStatus(c))

	// /status waits for slow disks and moving shards. Without this pause the kill would come at a calm moment.
	if sleepUnless(r.quit, t.Quiet); isClosed(r.quit) {
		close(stop)
		done <- <-noise
		return
	}

	result := noisyTrial{Kind: t.Kind, Killed: t.Node, Replication: replicationOf(meter)}
	err := r.at.Do(cluster.Step{Kind: cluster.FaultKill, Node: t.Node})
	if err == nil {
		result.Probed, result.Unreadable = probeUsers(c, r.workload)
	}

	close(stop)
	noiseErr := <-noise

	start := cluster.Step{Kind: cluster.FaultStart, Node: t.Node}
	last := event{Kind: t.Kind, Text: start.Text(), Heal: true, At: time.Since(r.begin), Noisy: &result}
	if err == nil {
		err = r.at.Do(start)
	}
	last.Took = time.Since(r.begin) - last.At
	r.events <- last

	if err == nil && !isClosed(r.quit) {
		err = cluster.AwaitSync(r.at.Plan.Addrs, r.at.Limit)
	}
	done <- errors.Join(err, noiseErr)
}

// makeNoise slows all disks down until stop is closed.
func makeNoise(t trial, p cluster.Plan, stop <-chan struct{}, ended chan<- error) {
	if t.Kind == trialNoisyStall {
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
func probeUsers(c client, w workload) (probed, unreadable int) {
	probed = int(min(w.Records, probedUsers))
	deadline := time.Now().Add(readableWithin)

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
func probeUser(c client, w workload, key uint64, deadline time.Time, readable chan<- bool) {
	get := operation{Kind: opGet, Key: key, User: user{ID: makeUser(w.Users, key).ID}}

	for ask(c, get, "", 0).Failed {
		if time.Sleep(retryPause); time.Now().After(deadline) {
			readable <- false
			return
		}
	}

	readable <- true
}

// addNoisy adds the noisy trials of a round to a report.
func addNoisy(r chaosReport, faults []faultReport) chaosReport {
	for _, f := range faults {
		t := f.Noisy
		if t == nil {
			continue
		}

		r.Noisy = append(r.Noisy, *t)
		r.UnderNoise = addReplication(r.UnderNoise, t.Replication)
		if t.Unreadable > 0 {
			r.Wrong = append(r.Wrong, fmt.Sprintf("%s: %d of %d users were unreadable for %v after %s was killed", t.Kind,
				t.Unreadable, t.Probed, readableWithin, t.Killed))
		}
	}

	return r
}

// lateUnderNoise counts the late or failed requests of noisy trials. When all disks are slow, they are allowed.
func lateUnderNoise(r chaosReport) int {
	return r.Kinds[trialNoisy].Beyond + r.Kinds[trialNoisyStall].Beyond
}

// noisyText describes the noisy trials for a terminal.
func noisyText(r chaosReport) string {
	if len(r.Noisy) == 0 {
		return ""
	}

	var b strings.Builder
	b.WriteString("\n")
	for _, t := range r.Noisy {
		measured := "/status could not be read"
		if t.Replication != nil {
			measured = t.Replication.String()
		}
		fmt.Fprintf(&b, "%-11s %s; %d of %d users unreadable without %s\n", t.Kind, measured, t.Unreadable, t.Probed,
			t.Killed)
	}

	if total := r.UnderNoise; total != nil {
		fmt.Fprintf(&b, "under noise %v; the target is at most %g %%\n", total, maxOneReplicaPercent)
	}
	fmt.Fprintf(&b, "            %d requests were late or failed, which is allowed while all disks are slow\n",
		lateUnderNoise(r))

	return b.String()
}
