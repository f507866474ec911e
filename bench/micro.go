package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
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

const maxOperations = 1_000_000

// indexQueries are the requests that the index on group serves, by name. It is never modified.
var indexQueries = map[string]string{
	"count-by": "/api/user/count?scan=false&group=7",
	"list-by":  "/api/user?scan=false&group=7",
	"search":   "/api/user?scan=false&filter=group=7+OR+group=8",
}

// microCommand is "bench micro": it counts the nodes that each operation touches.
type microCommand struct {
	Nodes      []int `help:"Cluster sizes to measure." default:"3,5,9"`
	Operations int   `help:"Number of operations per cluster." default:"600"`
	Strict     bool  `help:"Fail if a read or write touches more than two nodes, or a query more than N/2+1."`
	rig.BinFlag
}

// Run prints a table for each cluster size. Its numbers come from the proxies between the processes, and not from what
// the cluster says about itself in the header Tandem-Nodes-Touched.
func (c microCommand) Run(ctx context.Context) error {
	err := rig.CheckRange("--operations", c.Operations, 1, maxOperations)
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
	_ = os.Unsetenv(dev.CertsVariable) // TLS would hide the frames

	fmt.Println("nodes  operation  nodes touched: number of requests (a retry may touch more nodes)")
	for _, nodes := range c.Nodes {
		touched, err := measureMicro(ctx, c, nodes, dir)
		if err != nil {
			return err
		}

		for _, kind := range slices.Sorted(maps.Keys(touched)) {
			fmt.Printf("%5d  %-9s", nodes, kind)
			for _, n := range slices.Sorted(maps.Keys(touched[kind])) {
				fmt.Printf("  %d: %d", n, touched[kind][n])
			}
			fmt.Println()
		}

		if c.Strict {
			text, v := judgeTouched(nodes, touched)
			fmt.Printf("%s (confirmations count, but not periodic frames: %s)\n", text,
				strings.Join(cluster.UpkeepNames(), ", "))
			if v.Code != check.ExitPass {
				return check.Announce([]check.Verdict{v})
			}
		}
	}

	return nil
}

// judgeTouched holds the most nodes that each operation touched against its bound. An unmeasured operation fails,
// and so does a get that touches only one node: its confirmation (rule R4) has then been skipped or overlooked.
func judgeTouched(nodes int, touched map[string]map[int]uint64) (text string, v check.Verdict) {
	half := nodes/2 + 1
	bounds := map[string]int{workload.OpGet: 2, workload.OpCreate: 2, workload.OpUpdate: 2, workload.OpDelete: 2,
		workload.OpCount: half, workload.OpList: half}
	for kind := range indexQueries {
		bounds[kind] = half
	}

	var found []string
	for _, kind := range slices.Sorted(maps.Keys(bounds)) {
		least, most := 1, 0
		if kind == workload.OpGet {
			least = 2
		}
		for n := range touched[kind] {
			most = max(most, n)
		}
		found = append(found, fmt.Sprintf("%s %d", kind, most))
		if most < least || most > bounds[kind] {
			v.Code = check.ExitAssert
			v.Reasons = append(v.Reasons,
				fmt.Sprintf("%s: expected %d to %d nodes, found %d", kind, least, bounds[kind], most))
		}
	}
	return fmt.Sprintf("of %d nodes (N/2+1 is %d), at most: %s", nodes, half, strings.Join(found, ", ")), v
}

// measureMicro runs the operations against a new cluster in dir, one at a time, so that each frame belongs to the
// current one. It returns the numbers of requests by operation, and then by the nodes that they touched.
func measureMicro(ctx context.Context, c microCommand, nodes int, dir string) (map[string]map[int]uint64, error) {
	indexes := strings.TrimSuffix("group,"+os.Getenv("TANDEM_INDEXES"), ",")
	own, err := rig.Start(ctx, cluster.OwnSettings{Nodes: nodes, Bin: c.Bin, Dir: dir, Indexes: indexes, Tap: true})
	if err != nil {
		return nil, err
	}
	defer own.End()

	// Wait for all backups to be in sync, because until then a write may touch only the leader.
	if err = rig.AwaitSync(ctx, own.Plan.Addrs, dev.StartLimit); err != nil {
		return nil, err
	}
	cluster.Contacted(own.Own) // forgets the frames so far

	client := target.NewClient(target.Service{URL: own.URL}, 1, true, load.FillTimeout, time.Now())
	defer client.Close()

	w := workload.Workload{Seed: 1, Users: 1, Records: 100, Mix: workload.Mixes["crud"], Keys: "uniform"}
	touched := map[string]map[int]uint64{}
	var created uint64
	for i := range w.Records + uint64(c.Operations) {
		op, _ := workload.LoadOperation(w, i, 0)
		if i >= w.Records {
			op, created = workload.RunOperation(w, i, created)
		}

		s := target.Send(client, op, "", w.Records)
		switch {
		case ctx.Err() != nil:
			return nil, dev.ErrInterrupted
		case s.Wrong != "", s.Failed && c.Strict:
			return nil, fmt.Errorf("%s: %s", op.Kind, cmp.Or(s.Wrong, s.Err+s.Detail))
		}

		if touched[op.Kind] == nil {
			touched[op.Kind] = map[int]uint64{}
		}
		touched[op.Kind][cluster.Contacted(own.Own)]++
	}

	for kind, path := range indexQueries {
		touched[kind] = map[int]uint64{}
		for range c.Operations/20 + 1 { // about as many as there were lists
			_, _, err := target.Fetch(client, http.MethodGet, client.URL+path, client.Timeout)
			switch {
			case ctx.Err() != nil:
				return nil, dev.ErrInterrupted
			case err != nil && c.Strict:
				return nil, fmt.Errorf("%s: %w", kind, err)
			}
			touched[kind][cluster.Contacted(own.Own)]++
		}
	}
	return touched, nil
}
