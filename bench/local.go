package main

import (
	"context"
	"os"
	"time"

	"tandem/bench/rig"
	"tandem/internal/cli/dev"
)

// clusterCommand is "bench cluster": it starts a local cluster.
type clusterCommand struct {
	Dir    string `help:"Directory for data, logs and pid files." required:"" type:"path"`
	Nodes  int    `help:"Number of nodes, at least 3." default:"3"`
	HTTP   string `name:"http" help:"Address on which the gateway serves REST." default:"127.0.0.1:8080"`
	Port   int    `help:"Port of db-0; db-1 uses the next one, and so on." default:"7400"`
	Detach bool   `help:"Exit once the cluster is ready, and leave it running."`
	dev.Flags

	DefaultIndexes string `name:"default-indexes" help:"Indexes that a new cluster starts with, unless --indexes is given." hidden:"" env:"-"`
}

// Run starts the cluster. Without --detach, Run then supervises the processes until Ctrl-C.
func (c clusterCommand) Run(ctx context.Context) error {
	return dev.Run(ctx, dev.Settings{Flags: c.Flags, Dir: c.Dir, HTTP: c.HTTP, Nodes: c.Nodes, Port: c.Port,
		Text: os.Stdout, Detach: c.Detach, DefaultIndexes: c.DefaultIndexes})
}

// stopCommand is "bench stop": it stops a detached cluster.
type stopCommand struct {
	Dir   string        `help:"Directory that the cluster was started with." required:"" type:"path"`
	Grace time.Duration `help:"How long a process may take to exit before it is killed." default:"15s"`
}

// Run stops the cluster.
func (c stopCommand) Run() error {
	if err := rig.CheckDuration("--grace", c.Grace, 0, rig.MaxWait); err != nil {
		return err
	}

	return dev.Stop(c.Dir, c.Grace)
}
