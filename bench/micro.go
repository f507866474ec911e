package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/cli/dev"
)

// microCommand is "bench micro": it counts the nodes that each operation touches.
type microCommand struct {
	Nodes      []int `help:"Cluster sizes to measure." default:"3,5,9"`
	Operations int   `help:"Number of operations per cluster." default:"600"`
	Strict     bool  `help:"Fail if a read or write touches more than two nodes, or a count or list more than N/2+1."`
	rig.BinFlag
}

// microRate is the load of "bench micro", in operations per second. It is low to avoid retries, which would contact
// additional nodes.
const microRate = 100

// Run prints a table for each cluster size. The number of nodes that each request touched comes from the response
// header Tandem-Nodes-Touched.
func (c microCommand) Run(ctx context.Context) error {
	err := rig.CheckRange("--operations", c.Operations, 1, maxSamples)
	for _, nodes := range c.Nodes {
		err = cmp.Or(err, rig.CheckNodes(nodes))
	}
	if err != nil {
		return err
	}

	dir, err := os.MkdirTemp("", "tandem-micro-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	fmt.Println("nodes  operation  nodes touched: number of requests (a retry may touch more nodes)")
	for _, nodes := range c.Nodes {
		tally, err := measureMicro(ctx, c, nodes, filepath.Join(dir, strconv.Itoa(nodes)))
		if err != nil {
			return err
		}

		for _, kind := range slices.Sorted(maps.Keys(tally.Touched)) {
			fmt.Printf("%5d  %-9s", nodes, kind)
			requests := tally.Touched[kind]
			for _, touched := range slices.Sorted(maps.Keys(requests)) {
				fmt.Printf("  %d: %d", touched, requests[touched])
			}
			fmt.Println()
		}

		if c.Strict {
			text, v := judgeTouched(nodes, tally.Touched)
			fmt.Println(text)
			if v.Code != check.ExitPass {
				return check.Announce([]check.Verdict{v})
			}
		}
	}

	return nil
}

// judgeTouched holds the most nodes that each operation touched against its bound. An unmeasured operation fails.
// A read touches two nodes if the gateway cannot reach the leader, because the backup replica then forwards it.
func judgeTouched(nodes int, touched map[string]map[int]uint64) (text string, v check.Verdict) {
	half := nodes/2 + 1
	bounds := map[string]int{workload.OpGet: 2, workload.OpCreate: 2, workload.OpUpdate: 2, workload.OpDelete: 2,
		workload.OpCount: half, workload.OpList: half}

	var found []string
	for _, kind := range slices.Sorted(maps.Keys(bounds)) {
		most := 0
		for n := range touched[kind] {
			most = max(most, n)
		}
		found = append(found, fmt.Sprintf("%s %d", kind, most))
		if most == 0 || most > bounds[kind] {
			v.Code = check.ExitAssert
			v.Reasons = append(v.Reasons, fmt.Sprintf("%s: expected 1 to %d nodes, found %d", kind, bounds[kind], most))
		}
	}
	return fmt.Sprintf("of %d nodes (N/2+1 is %d), at most: %s", nodes, half, strings.Join(found, ", ")), v
}

// measureMicro runs the operations against a new cluster in dir.
func measureMicro(ctx context.Context, c microCommand, nodes int, dir string) (load.Tally, error) {
	own, err := rig.Start(ctx, cluster.OwnSettings{Nodes: nodes, Bin: c.Bin, Dir: dir})
	if err != nil {
		return load.Tally{}, err
	}
	defer own.End()

	// Wait for all backups to be in sync, because until then a write may touch only the leader.
	if err = rig.AwaitSync(ctx, own.Plan.Addrs, dev.StartLimit); err != nil {
		return load.Tally{}, err
	}

	w := workload.Workload{Seed: 1, Users: 1, Records: 100, Mix: workload.Mixes["crud"], Keys: "uniform"}
	duration := time.Duration(c.Operations) * time.Second / microRate
	job := load.NewJob(load.BackgroundFlags, w, target.Service{URL: own.URL}, microRate, duration)
	job.Check = false

	outcome, err := load.Run(ctx, job)
	return outcome.Tally, err
}
