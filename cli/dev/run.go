package dev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"tandem/internal/proc"
)

// ErrSettings is wrapped by errors about invalid or conflicting settings.
var ErrSettings = errors.New("bad settings")

// maxRestart limits --restart. A larger value is most likely a typo.
const maxRestart = 24 * time.Hour

// defaultIndexes applies without --indexes. Unlike that flag, it causes no note if the cluster exists already.
const defaultIndexes = "email"

// Flags are the flags of "tandem dev" that Run takes as they are.
type Flags struct {
	Indexes        *string       `help:"Indexes that a new cluster starts with, in the form of a node's --indexes, such as email:unique,created." placeholder:"NAMES" env:"TANDEM_BENCH_INDEXES"`
	Shards         int           `help:"Number of shards. Give the same number at every start." default:"24" env:"TANDEM_BENCH_SHARDS"`
	Aggregators    int           `help:"Number of aggregators. With any, reads by id may be stale." default:"0" env:"TANDEM_BENCH_AGGREGATORS"`
	AggregatorPort int           `help:"First of the aggregators' consecutive ports." default:"7600" env:"TANDEM_BENCH_AGGREGATOR_PORT"`
	MetricsPort    int           `help:"First of the nodes' consecutive metrics ports; 0 for no metrics." default:"0" env:"TANDEM_BENCH_METRICS_PORT"`
	Restart        time.Duration `help:"Delay before a process that exited is restarted; 0 never restarts." default:"5s" env:"TANDEM_BENCH_RESTART"`
	Insecure       bool          `help:"Pass --insecure to the processes, as for an --http address beyond loopback." env:"TANDEM_INSECURE"`
	Bin            string        `help:"Directory of the binaries node and gateway (default: the directory of this program)." type:"path" placeholder:"DIR" env:"TANDEM_BENCH_BIN"`
}

// Settings describe the cluster that Run runs.
type Settings struct {
	Flags
	Dir, HTTP   string
	Nodes, Port int
	Detach      bool

	Text  io.Writer  // receives the messages for people
	Ready func(Plan) // if set, it is called once the cluster serves
}

// Run starts a cluster, and prints how to use it. Unless set.Detach is set, it then supervises the processes until ctx
// ends.
func Run(ctx context.Context, set Settings) error {
	plan, err := planOf(set)
	if err != nil {
		return err
	}

	releaseGuard, err := StartGuard(plan.Dir)
	if err != nil {
		return err
	}
	defer releaseGuard()

	running, err := Start(ctx, plan)
	if err != nil {
		StopProcesses(running, StopGrace)
		return err
	}

	fmt.Fprint(set.Text, welcome(plan, set.Detach, set.Restart))
	if set.Ready != nil {
		set.Ready(plan)
	}
	if set.Indexes != nil {
		fmt.Fprint(os.Stderr, ignoredIndexesNote(plan.Indexes, enabledIndexes(plan)))
	}
	if set.Detach {
		return nil
	}

	go recordNodes(ctx, plan)
	running, err = hold(ctx, plan, running, set.Restart)
	err = cmp.Or(err, saveNodes(plan))
	StopProcesses(running, StopGrace)

	// A node that was added by hand and outlives its cluster would draw the nodes of a new one into the old.
	stopChildren(plan.Dir, StopGrace, func(Child) bool { return false })
	for _, node := range savedNodes(plan).Nodes {
		if proc.OnLoopback(node.Address) && CheckFree(node.Address) != nil {
			Warn("%s still runs at %s; stop it too before you delete %s\n", node.Name, node.Address, plan.Dir)
		}
	}
	if err != nil {
		return err
	}

	fmt.Fprintf(set.Text, "Tandem is stopped. Its data remains in %s.\n", plan.Dir)
	return nil
}

// planOf validates settings, and returns the plan of their cluster with the nodes that it had when it last ran.
func planOf(set Settings) (Plan, error) {
	if err := CheckAddress("--http", set.HTTP); err != nil {
		return Plan{}, err
	}
	if set.Restart < 0 || set.Restart > maxRestart {
		return Plan{}, fmt.Errorf("%w: --restart: expected a duration from 0s to %v, found %v", ErrSettings, maxRestart,
			set.Restart)
	}

	plan, err := Settle(Plan{Dir: set.Dir, Bin: set.Bin, HTTP: set.HTTP, Nodes: set.Nodes, Port: set.Port,
		MetricsPort: set.MetricsPort, Shards: set.Shards, Indexes: *cmp.Or(set.Indexes, new(defaultIndexes))})
	if err != nil {
		return Plan{}, err
	}
	if set.Insecure {
		plan.Env = []string{"TANDEM_INSECURE=true"}
	}
	plan, err = WithAggregators(plan, set.Aggregators, set.AggregatorPort)
	if err != nil {
		return Plan{}, err
	}

	if slices.Contains(plan.Addrs, set.HTTP) {
		return Plan{}, fmt.Errorf("%w: --http %s is also the address of a node (--port %d and the following ports)",
			ErrPlan, set.HTTP, set.Port)
	}
	if err := CheckWritableDir("--dir", plan.Dir); err != nil {
		return Plan{}, err
	}

	return resume(plan), nil
}

// CheckAddress rejects an address without a host or a fixed port.
func CheckAddress(flag, addr string) error {
	host, port, err := net.SplitHostPort(addr)
	number, portErr := strconv.ParseUint(port, 10, 16)
	if err != nil || host == "" || portErr != nil || number == 0 {
		return fmt.Errorf("%w: %s: expected host:port with a port from 1 to %d, found %q",
			ErrSettings, flag, math.MaxUint16, addr)
	}

	return nil
}

// testFileSize is the size of the file that CheckWritableDir writes. It is larger than most reports.
const testFileSize = 1 << 20

// CheckWritableDir creates a directory if needed and writes a test file to it, so that a run fails at its start rather
// than losing its results at the end.
func CheckWritableDir(flag, dir string) error {
	if err := writeTestFile(dir); err != nil {
		return fmt.Errorf("%w: %s %s: expected a writable directory: %w", ErrSettings, flag, filepath.Clean(dir), err)
	}

	return nil
}

// writeTestFile creates dir, writes a file to it, and removes the file.
func writeTestFile(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}

	file, err := os.CreateTemp(dir, ".trial-")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	defer file.Close()

	if _, err = file.Write(make([]byte, testFileSize)); err != nil {
		return err
	}

	return file.Sync() // some file systems report a full disk only here
}
