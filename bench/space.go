package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/limits"
	"tandem/bench/load"
	"tandem/bench/shutdown"
	"tandem/bench/target"
)

// spaceCommand measures how much of the disk the users take.
type spaceCommand struct {
	target.AccessFlags
	Users  uint64 `help:"Users to create in a cluster of its own; 0 measures the one at --target." default:"0"`
	Nodes  int    `help:"Nodes of the own cluster; 0: 3." default:"0"`
	Bin    string `help:"Folder of the binaries node and gateway (default: that of bench)." type:"path"`
	Dir    string `help:"Folder of the cluster's data: that of bench cluster (default: data), or where its own is to be (default: tandem-space in the folder for temporary files)." type:"path"`
	Target string `help:"URL of the gateway (default: the one that runs with --dir, else ${gateway})."`
}

// Run prints bytes on disk, bytes of JSON, and their ratio.
func (c spaceCommand) Run(e shutdown.Notice) error {
	dir, nodes := c.Dir, cmp.Or(c.Nodes, load.DefaultLayout.Nodes)
	if dir == "" {
		dir = map[bool]string{false: "data", true: filepath.Join(os.TempDir(), "tandem-space")}[c.Users > 0]
	}
	// another cluster's users say nothing of this disk use
	at := cmp.Or(c.Target, cluster.GatewayOf(dir), target.DefaultURL())
	service, wrong := target.NewService("--target", at, c.AccessFlags, target.DialectFlags{})
	err := cmp.Or(wrong, limits.CheckRange("--users", float64(c.Users), 0, limits.MaxUsers),
		limits.CheckClusterSize("--nodes", nodes, load.DefaultLayout.Shards))
	if own := c.Users > 0; err == nil && (own && c.Target != "" || !own && (c.Nodes != 0 || c.Bin != "")) {
		err = fmt.Errorf("%w: --users measures a cluster of its own, with --nodes and --bin; "+
			"without it the one at --target is measured: give the flags of one of the two", limits.ErrSettings)
	}
	if err != nil {
		return err
	}
	if c.Users > 0 {
		l := cluster.OpenOwn(cluster.OwnSettings{Nodes: nodes, Shards: load.DefaultLayout.Shards, Bin: c.Bin, Dir: dir,
			Early: e.Early, Running: e.Clusters})
		defer l.End()
		if l.Err != nil {
			return l.Err
		}
		service = target.Service{URL: "http://" + l.Plan.HTTP}
		way := target.NewClient(service, load.Workers, true, load.FillTimeout, time.Now())
		defer way.Close()
		way.Early = e.Early
		if err := load.Fill(way, 1, load.UserRange{First: 0, Count: c.Users}, load.Workers,
			load.DefaultBatchSize); err != nil {
			return err
		}
	} else if _, files, err := diskUse(dir); err != nil || files == 0 {
		return fmt.Errorf("%w: there is no data of nodes in --dir %s: %w",
			limits.ErrSettings, dir, cmp.Or(err, os.ErrNotExist))
	}
	reader := target.NewClient(service, 1, true, target.PageTimeout, time.Now())
	defer reader.Close()
	reader.Early = e.Early
	b := weighUsers(reader)
	if b.Err != nil {
		return b.Err
	}
	used, files, err := diskUse(dir)
	if err != nil {
		return err
	}
	if b.Bytes == 0 || files == 0 {
		return fmt.Errorf("%w: there are no users at %s, or no data in %s", limits.ErrSettings, service.URL, dir)
	}
	_, err = fmt.Printf("users         %d\nJSON as sent  %d bytes, %.1f a user\n"+
		"on disk       %d bytes, %.1f a user, WAL and both replicas included\nratio         %.2f\n",
		b.Users, b.Bytes, float64(b.Bytes)/float64(b.Users), used, float64(used)/float64(b.Users),
		float64(used)/float64(b.Bytes))
	return err
}

// bulk is how much JSON all users are.
type bulk struct {
	Users, Bytes uint64
	Err          error
}

// weighUsers walks over all users and adds up their JSON as a create sends it.
func weighUsers(c target.Client) bulk {
	b := bulk{}
	for url := c.URL + "/api/user?after=&limit=1000"; url != "" && b.Err == nil; {
		page, answer, err := target.FetchPage(c, url)
		if b.Err = err; err == nil {
			url = target.NextPage(answer)
		}
		for _, u := range page {
			text, _ := json.Marshal(u) // a user is always fit for JSON
			b.Users, b.Bytes = b.Users+1, b.Bytes+uint64(len(text))
		}
	}
	return b
}

// diskUse adds up what the files of all nodes take of the disk, as the file system has set it aside.
func diskUse(dir string) (bytes uint64, files int, err error) {
	nodes, err := filepath.Glob(filepath.Join(dir, "db-*"))
	for _, node := range nodes {
		if strings.HasSuffix(node, ".log") || strings.HasSuffix(node, ".pid") {
			continue
		}
		walkErr := filepath.WalkDir(node, func(path string, entry fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := entry.Info()
			if err != nil {
				return nil // RocksDB removed it meanwhile
			}
			if stat, ok := info.Sys().(*syscall.Stat_t); ok {
				bytes, files = bytes+uint64(stat.Blocks)*512, files+1
			}
			return nil
		})
		if err == nil {
			err = walkErr
		}
	}
	return bytes, files, err
}
