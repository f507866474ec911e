package main

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/limits"
	"tandem/bench/load"
	"tandem/bench/shutdown"
	"tandem/bench/target"
)

// clusterCommand starts a local cluster.
type clusterCommand struct {
	Dir         string `help:"Folder for data, logs and pid files." required:"" type:"path"`
	Nodes       int    `help:"Number of nodes, at least 3." default:"3"`
	HTTP        string `name:"http" help:"Where the gateway serves REST." default:"127.0.0.1:8080"`
	Port        int    `help:"Port of db-0; db-1 has the next one, and so on." default:"7400"`
	Bin         string `help:"Folder of the binaries node and gateway (default: that of bench)." type:"path"`
	Shards      int    `help:"Number of shards, fixed at the first start." default:"24"`
	MetricsPort int    `name:"metrics-port" help:"Port where db-0 shows its metrics; db-1 has the next one, and so on. 0: none does." default:"0"`
	Detach      bool   `help:"Return once all serve, and leave them running."`

	Restart time.Duration `help:"How long after its end a process is started again, but for those of --detach. 0: never." default:"5s"`
}

// Run starts the cluster and, unless it is detached, stops it at Ctrl-C.
func (c clusterCommand) Run(e shutdown.Notice) error {
	err := cmp.Or(limits.CheckAddress("--http", c.HTTP), limits.CheckDuration("--restart", c.Restart, 0, limits.MaxWait))
	if err != nil {
		return err
	}
	plan, err := cluster.Settle(cluster.Plan{Dir: c.Dir, Bin: c.Bin, HTTP: c.HTTP, Nodes: c.Nodes, Port: c.Port,
		MetricsPort: c.MetricsPort, Shards: c.Shards, Early: e.Early})
	if err == nil && slices.Contains(plan.Addrs, c.HTTP) {
		err = fmt.Errorf("%w: --http %s is the address of a node, too (--port %d and the next ones)",
			cluster.ErrPlan, c.HTTP, c.Port)
	}
	if err == nil {
		err = limits.CheckWritableDir("--dir", plan.Dir)
	}
	if err != nil {
		return err
	}
	free, err := cluster.StartGuard(plan.Dir)
	defer free()
	if err != nil {
		return err
	}
	e.Clusters <- plan.Dir
	running, err := cluster.Start(plan)
	failed := err != nil
	if !failed {
		fmt.Print(cluster.Welcome(plan, c.Detach, c.Restart))
	}
	if !failed && !c.Detach {
		running, err = cluster.Hold(plan, running, c.Restart, e.Early)
	}
	if failed || !c.Detach {
		cluster.StopProcesses(running, cluster.StopGrace)
	}
	if !failed && !c.Detach && err == nil {
		fmt.Printf("Tandem is stopped. Its data stays in %s.\n", plan.Dir)
	}
	return err
}

// stopCommand stops a cluster that goes on in the background.
type stopCommand struct {
	Dir   string        `help:"Folder that the cluster was started with." required:"" type:"path"`
	Grace time.Duration `help:"How long a process may take before it is killed." default:"15s"`
}

// Run stops the cluster.
func (c stopCommand) Run() error {
	if err := limits.CheckDuration("--grace", c.Grace, 0, limits.MaxWait); err != nil {
		return err
	}
	return cluster.Stop(c.Dir, c.Grace)
}

// fillCommand creates users.
type fillCommand struct {
	target.AccessFlags
	Target      string `help:"URL of the gateway." default:"${gateway}"`
	Users       uint64 `help:"How many users to create." default:"1000000"`
	Connections int    `help:"How many requests are under way at once." default:"64"`
	Batch       int    `help:"How many users are created by a request; with 1 each is a request of its own." default:"250"`
	First       uint64 `help:"Number of the first user." default:"0"`
	Seed        uint64 `help:"Same seed, same users." default:"1"`
}

// Run creates the users.
func (c fillCommand) Run(e shutdown.Notice) error {
	service, wrong := target.NewService("--target", c.Target, c.AccessFlags, target.DialectFlags{})
	files, unknown := limits.MaxOpenFiles()
	connections, _, tooMany := limits.Connections(max(c.Connections, -1), limits.BaseFiles, files)
	err := cmp.Or(wrong, limits.CheckRange("--users", float64(c.Users), 1, limits.MaxUsers),
		limits.CheckRange("--connections", float64(c.Connections), 1, limits.MaxUsers),
		limits.CheckRange("--batch", float64(c.Batch), 1, load.MaxBatchSize), unknown, tooMany)
	if err != nil {
		return err
	}
	way := target.NewClient(service, connections, true, load.FillTimeout, time.Now())
	defer way.Close()
	way.Early = e.Early
	return load.Fill(way, c.Seed, load.UserRange{First: c.First, Count: c.Users}, connections, c.Batch)
}

// guardCommand ends the processes of a cluster when the bench that runs it is gone; it is started by bench itself.
type guardCommand struct {
	Dir  string `arg:"" help:"Folder of the cluster."`
	Mark string `arg:"" help:"What that bench's processes have in their environment."`
}

// Run stays until bench is gone or the guard is freed.
func (c guardCommand) Run() error {
	cluster.Guard(c.Dir, c.Mark)
	return nil
}
