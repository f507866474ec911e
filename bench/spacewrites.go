package main

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/shard/space"
)

const (
	maxSpaceRate        = 10_000 // one write is sent at a time, which takes the most WAL
	spaceSampleInterval = 100 * time.Millisecond
)

// filledCluster is a cluster that "bench space" has created users in.
type filledCluster struct {
	service target.Service
	dirs    []string
	json    uint64
	at      time.Time // of the last create
}

// watchSpace checks a cluster against space.Limit, first at rest and then under steady writes.
func watchSpace(ctx context.Context, c spaceCommand, f filledCluster) error {
	limit := func(writes uint64) uint64 {
		return space.Limit(len(f.dirs), rig.DefaultLayout.Shards, f.json, writes, writes*f.json/c.Users)
	}

	// After a short --rest, the creates may still be using their allowance.
	rest, err := cluster.DiskUsage(f.dirs...)
	for err == nil && rest > limit(0) && time.Since(f.at) < space.RecentFor {
		if err = rig.Sleep(ctx, spaceSampleInterval); err == nil {
			rest, err = cluster.DiskUsage(f.dirs...)
		}
	}

	start := time.Now()
	client := target.NewClient(f.service, 1, true, load.FillTimeout, start)
	defer client.Close()

	var recent []time.Time
	var sampled time.Time
	var sent, used, peak uint64
	var peakShare float64
	for ; err == nil && time.Since(start) < c.Write; sent++ {
		op := steadyWrite(c, sent)
		if s := target.Send(client, op, "", 0); s.Failed || s.Status >= http.StatusBadRequest {
			return fmt.Errorf("%s of user %s: status %d: %s%s", op.Kind, op.User.ID, s.Status, s.Err, s.Detail)
		}
		recent = append(recent, time.Now())

		err = rig.Sleep(ctx, time.Duration(sent+1)*time.Second/time.Duration(c.Rate)-time.Since(start))
		if err == nil && time.Since(sampled) >= spaceSampleInterval {
			sampled = time.Now()
			recent = slices.DeleteFunc(recent, func(at time.Time) bool { return sampled.Sub(at) > space.RecentFor })
			used, err = cluster.DiskUsage(f.dirs...)
			peak = max(peak, used)
			peakShare = max(peakShare, float64(used)/float64(limit(uint64(len(recent)))))
		}
	}
	if err != nil {
		return err
	}

	restShare := float64(rest) / float64(limit(0))
	_, err = fmt.Printf("guarantee     %d users take %.2f times their JSON at rest and up to %.2f at %.0f writes/s "+
		"(%.0f%% and %.0f%% of the limit)\n", c.Users, float64(rest)/float64(f.json), float64(peak)/float64(f.json),
		float64(sent)/c.Write.Seconds(), 100*restShare, 100*peakShare)
	if max(restShare, peakShare) > 1 {
		return check.Announce([]check.Verdict{{Code: check.ExitAssert, Summary: "FAIL: more space than is guaranteed"}})
	}

	return err
}

// steadyWrite returns write number n of a cycle that keeps the number of users: it creates one, changes the group of
// another, and deletes the oldest.
func steadyWrite(c spaceCommand, n uint64) workload.Operation {
	oldest := n / 3
	switch n % 3 {
	case 0:
		user := workload.MakeUser(load.DefaultSeed, oldest+c.Users)
		if c.Accounts {
			user = workload.AsAccount(user)
		}
		return workload.Operation{Kind: workload.OpCreate, User: workload.WithVariedName(user)}
	case 1:
		user := workload.MakeUser(load.DefaultSeed, oldest+c.Users/2)
		return workload.Operation{Kind: workload.OpUpdate, User: workload.User{ID: user.ID, Group: user.Group + 1}}
	}

	id := workload.MakeUser(load.DefaultSeed, oldest).ID

	return workload.Operation{Kind: workload.OpDelete, User: workload.User{ID: id}}
}
