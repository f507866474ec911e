package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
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

// spaceCommand is "bench space": it measures the disk usage per user.
type spaceCommand struct {
	target.AccessFlags
	Users    uint64 `help:"Start a cluster and create this many users; 0 measures the running cluster at --target." default:"0"`
	Accounts bool   `help:"Use realistic accounts of about 720 bytes, which do not compress well; needs --users."`
	Nodes    int    `help:"Number of nodes, with --users; 0 means 3." default:"0"`
	Indexes  string `help:"Indexes that the cluster starts with: email, group, email:unique and others as for the nodes, comma-separated; needs --users." placeholder:"email,group"`
	rig.BinFlag
	Baseline string        `help:"Directory of other binaries, such as an earlier release's, to measure first and compare with; needs --users." type:"path" placeholder:"BIN"`
	Dir      string        `help:"The cluster's data directory (default: data; with --users, tandem-space in the temporary directory)." type:"path"`
	Rest     time.Duration `help:"Pause between creating the users and measuring, with --users. The nodes free their WAL within 30s." default:"0s"`
	Write    time.Duration `help:"After the rest, create, update and delete users for this long, and fail if the guarantee on space does not hold throughout; needs --users." default:"0s"`
	Rate     uint64        `help:"Writes per second, with --write." default:"100"`
	Target   string        `help:"URL of the gateway (default: the one that runs in --dir, otherwise ${gateway})."`
	Strict   bool          `help:"Fail if the data takes more than twice the size of its JSON."`
}

// Help describes the method.
func (spaceCommand) Help() string {
	return `The result includes both replicas and the WAL. Use --rest 30s, or the WAL of creating the users dominates.

It also prints the peak memory of each process since its start, which includes listing all users.`
}

// Run measures the cluster, and with --baseline compares it with one of other binaries.
func (c spaceCommand) Run(ctx context.Context) error {
	if c.Baseline == "" {
		_, err := measureSpace(ctx, c)
		return err
	}
	if c.Users == 0 {
		return fmt.Errorf("%w: --baseline needs --users", rig.ErrSettings)
	}

	var ratios [2]float64
	for i, bin := range []string{c.Baseline, c.Bin} {
		one := c
		one.Bin = bin
		fmt.Printf("binaries      %s\n", cmp.Or(bin, "those beside bench"))

		ratio, err := measureSpace(ctx, one)
		if err != nil {
			return err
		}
		ratios[i] = ratio
	}

	_, err := fmt.Printf("difference    %+.3f bytes on disk per byte of JSON, compared with the baseline\n",
		ratios[1]-ratios[0])
	return err
}

// measureSpace prints the bytes on disk, the bytes of JSON, and their ratio, which it also returns.
func measureSpace(ctx context.Context, c spaceCommand) (float64, error) {
	ownCluster := c.Users > 0
	nodes := cmp.Or(c.Nodes, rig.DefaultLayout.Nodes)
	dir := cmp.Or(c.Dir, "data")
	if ownCluster {
		dir = rig.TempDir(c.Dir, "tandem-space")
	}

	// Prefer the gateway that runs in dir over the default URL, which may belong to another cluster with other users.
	url := cmp.Or(c.Target, dev.GatewayOf(dir), target.DefaultURL())
	service, err := target.NewService("--target", url, c.AccessFlags, target.DialectFlags{})
	err = cmp.Or(err,
		rig.CheckRange("--users", c.Users, 0, rig.MaxUsers),
		rig.CheckDuration("--rest", c.Rest, 0, rig.MaxWait),
		rig.CheckDuration("--write", c.Write, 0, rig.MaxWait),
		rig.CheckRange("--rate", c.Rate, 1, maxSpaceRate),
		rig.CheckNodes(nodes))
	if err != nil {
		return 0, err
	}
	describesCluster := c.Nodes != 0 || c.Accounts || c.Write > 0 || c.Bin+c.Indexes != ""
	if (ownCluster && c.Target != "") || (!ownCluster && describesCluster) {
		return 0, fmt.Errorf("%w: use either --users (with --accounts, --nodes, --indexes, --write and --bin) to "+
			"measure a new cluster, or --target to measure a running one", rig.ErrSettings)
	}

	if ownCluster {
		own, err := rig.Start(ctx, cluster.OwnSettings{Nodes: nodes, Bin: c.Bin, Dir: dir, Indexes: c.Indexes, Direct: true})
		if err != nil {
			return 0, err
		}
		defer own.End()

		service = target.Service{URL: own.URL}
		err = load.Fill(ctx, service, load.FillSettings{Seed: load.DefaultSeed, Count: c.Users, Accounts: c.Accounts,
			Change: workload.WithVariedName})
		if err != nil {
			return 0, err
		}
	}
	filled := time.Now()

	nodeDirs, _ := filepath.Glob(filepath.Join(dir, "db-*"))
	nodeDirs = slices.DeleteFunc(nodeDirs, func(path string) bool {
		return strings.HasSuffix(path, ".log") || strings.HasSuffix(path, ".pid")
	})
	if len(nodeDirs) == 0 {
		return 0, fmt.Errorf("%w: no node data in --dir %s: %w", rig.ErrSettings, dir, os.ErrNotExist)
	}

	users, jsonBytes, err := jsonSize(ctx, service)
	if err == nil && ownCluster {
		err = rig.Sleep(ctx, c.Rest-time.Since(filled))
	}
	if err != nil {
		return 0, err
	}
	diskBytes, err := cluster.DiskUsage(nodeDirs...)
	if err != nil {
		return 0, err
	}
	if jsonBytes == 0 || diskBytes == 0 {
		return 0, fmt.Errorf("%w: no users at %s, or no data in %s", rig.ErrSettings, service.URL, dir)
	}

	ratio := float64(diskBytes) / float64(jsonBytes)
	_, err = fmt.Printf("users         %d\n"+
		"indexes       %s\n"+
		"JSON as sent  %d bytes, %.1f per user\n"+
		"on disk       %d bytes, %.1f per user, WAL and both replicas included\n"+
		"ratio         %.2f\n",
		users, load.EnabledIndexes(service), jsonBytes, float64(jsonBytes)/float64(users),
		diskBytes, float64(diskBytes)/float64(users), ratio)
	if err != nil {
		return 0, err
	}

	if peaks := cluster.PeakMemory(dir); len(peaks) > 0 {
		fmt.Printf("peak memory   %s\n", describePeaks(peaks))
	}
	if events := min(eventBytes(dir), diskBytes); events > 0 {
		_, err = fmt.Printf("events        %d of those bytes, %.2f times the JSON; ratio without them %.2f\n",
			events, float64(events)/float64(jsonBytes), float64(diskBytes-events)/float64(jsonBytes))
	}
	if err == nil && c.Write > 0 {
		err = watchSpace(ctx, c, filledCluster{service, nodeDirs, jsonBytes, filled})
	}
	if err == nil && c.Strict && ratio > 2 {
		err = check.Announce([]check.Verdict{{Code: check.ExitAssert, Summary: "FAIL: more than twice the JSON"}})
	}
	return ratio, err
}

// describePeaks lists the memory of each process, in the order of their names.
func describePeaks(bytes map[string]uint64) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(bytes)) {
		parts = append(parts, fmt.Sprintf("%s %d MiB", name, bytes[name]>>20))
	}
	return strings.Join(parts, ", ")
}

// eventBytes adds up the size of the events that the nodes running in dir retain. It prints a warning for a node that
// does not respond.
func eventBytes(dir string) (bytes uint64) {
	for name, addr := range dev.Listening(dir) {
		if !strings.HasPrefix(name, "db-") {
			continue
		}

		status, err := dev.QueryStatus(addr)
		if err != nil {
			dev.Warn("cannot query %s for the size of its retained events: %v\n", name, err)
		}
		bytes += status.Events.Bytes
	}

	return bytes
}

// jsonSize lists all users and adds up the size of their JSON, as a create request would send it.
func jsonSize(ctx context.Context, service target.Service) (users, bytes uint64, err error) {
	client := target.NewClient(service, 1, true, target.PageTimeout, time.Now())
	defer client.Close()

	for url := client.URL + "/api/user?after=&limit=1000"; url != ""; {
		page, response, err := load.RetryPage(ctx, client, url)
		if err != nil {
			return 0, 0, err
		}

		for _, user := range page {
			text, _ := json.Marshal(target.ToJSON(user)) // cannot fail for this type
			users++
			bytes += uint64(len(text))
		}
		url = target.NextPage(response)
	}

	return users, bytes, nil
}
