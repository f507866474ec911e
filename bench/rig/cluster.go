package rig

import (
	"cmp"
	"context"
	"path/filepath"
	"time"

	"tandem/bench/cluster"
	"tandem/internal/scratch"
	"tandem/shard"
)

// DefaultLayout has the numbers of nodes and shards of a cluster with default settings.
var DefaultLayout = shard.Layout{Nodes: 3, Shards: 24}

// BinFlag is the flag --bin of a command that starts a cluster.
type BinFlag struct {
	Bin string `help:"Directory of the binaries node and gateway (default: the directory of bench)." type:"path"`
}

// TempDir returns the value of --dir, or else the named directory in a temporary one on a disk, where syncs
// are not free.
func TempDir(flag, name string) string { return cmp.Or(flag, filepath.Join(scratch.Dir(), name)) }

// Cluster is a disposable cluster and the URL of its gateway.
type Cluster struct {
	cluster.Own
	URL string
}

// Start starts a disposable cluster. The numbers of nodes and shards default to those of DefaultLayout. After an error,
// no process is left running.
func Start(ctx context.Context, set cluster.OwnSettings) (Cluster, error) {
	set.Nodes = cmp.Or(set.Nodes, DefaultLayout.Nodes)
	set.Shards = cmp.Or(set.Shards, DefaultLayout.Shards)

	own, err := cluster.OpenOwn(ctx, set)
	return Cluster{own, "http://" + own.Plan.HTTP}, err
}

// Died returns an error if a process has exited that no fault has stopped.
func (c Cluster) Died() error { return c.Do(cluster.Step{Kind: cluster.FaultLook}) }

// Shortages returns what the cluster's proxies have run out of since the last call.
func (c Cluster) Shortages() (shortages []string) {
	for len(c.Short) > 0 {
		shortages = append(shortages, (<-c.Short).Error())
	}
	return shortages
}

// AwaitSync is cluster.AwaitSync, but returns early if ctx ends.
func AwaitSync(ctx context.Context, addrs []string, limit time.Duration) error {
	return UnlessInterrupted(ctx, func() error { return cluster.AwaitSync(addrs, limit) })
}
