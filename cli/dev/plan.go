package dev

import (
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"tandem/internal/proc"
	"tandem/shard"
	"tandem/shard/index"
)

// ErrPlan marks errors that prevent a cluster from starting as planned.
var ErrPlan = errors.New("cannot start the cluster")

// GatewayName is the process name of the gateway, used for its log, pid file and certificate.
const GatewayName = "gateway"

// Plan describes a local cluster. Slices with an element per process list the nodes in order, then the gateway,
// then any aggregators.
type Plan struct {
	Dir, Bin    string // Dir holds the data; Bin holds the binaries
	HTTP        string // the gateway's address
	Nodes       int
	Shards      int
	Port        int // port of the first node; the other nodes use the following ports
	MetricsPort int // metrics port of the first node, followed by the others'; 0 disables node metrics

	// Each node's name, address and metrics address, filled in by Settle. Metrics stays empty if MetricsPort is 0.
	Names, Addrs, Metrics []string

	Aggregators Aggregators // optional: set by WithAggregators
	Indexes     string      // optional: the nodes' --indexes

	Lists []string   // optional: each process's value of --nodes, the addresses at which it dials the nodes
	Wraps [][]string // optional: a prefix for each process's command line, such as "env NAME=VALUE"
	Flags []string   // optional: further flags for each node
	Env   []string   // optional: further NAME=VALUE entries for the environment of every process
}

// Settle validates a plan, creates its directory, and fills in the defaults and the nodes' names and addresses. It
// makes the directory absolute and resolves symbolic links, because processes are recognized by the paths of their
// logs.
func Settle(p Plan) (Plan, error) {
	if err := shard.CheckLayout(shard.Layout{Nodes: p.Nodes, Shards: p.Shards}); err != nil {
		return p, fmt.Errorf("%w: %w", ErrPlan, err)
	}

	if _, err := index.ParseList(p.Indexes); err != nil {
		return p, fmt.Errorf("%w: --indexes: %w", ErrPlan, err)
	}

	maxFirstPort := math.MaxUint16 - p.Nodes + 1
	if p.Port < 1 || p.Port > maxFirstPort {
		return p, fmt.Errorf("%w: --port %d: expected 1 to %d, so that each of %d nodes has a port",
			ErrPlan, p.Port, maxFirstPort, p.Nodes)
	}
	if p.MetricsPort < 0 || p.MetricsPort > maxFirstPort {
		return p, fmt.Errorf("%w: --metrics-port %d: expected 0 to %d, so that each of %d nodes has a port",
			ErrPlan, p.MetricsPort, maxFirstPort, p.Nodes)
	}

	if p.Bin == "" {
		own, err := proc.OwnDir()
		if err != nil {
			return p, fmt.Errorf("%w: --bin is not set, and the directory of this program is unknown: %w", ErrPlan, err)
		}
		p.Bin = own
	}
	for _, name := range []string{"node", "gateway"} {
		if _, err := os.Stat(proc.Binary(p.Bin, name)); err != nil {
			return p, fmt.Errorf("%w: no binary %s in %s (run make build, or reinstall): %w", ErrPlan, name, p.Bin, err)
		}
	}

	if err := os.MkdirAll(p.Dir, 0o700); err != nil {
		return p, fmt.Errorf("%w: create data directory: %w", ErrPlan, err)
	}
	resolved, err := filepath.EvalSymlinks(p.Dir)
	if err == nil {
		p.Dir, err = filepath.Abs(resolved)
	}
	if err != nil {
		return p, fmt.Errorf("%w: resolve data directory: %w", ErrPlan, err)
	}

	p.Names = NodeNames(p.Nodes)
	for i := range p.Nodes {
		p.Addrs = append(p.Addrs, net.JoinHostPort("127.0.0.1", strconv.Itoa(p.Port+i)))
		if p.MetricsPort > 0 {
			p.Metrics = append(p.Metrics, net.JoinHostPort("127.0.0.1", strconv.Itoa(p.MetricsPort+i)))
		}
	}
	return p, nil
}

// NodeNames returns the names of the nodes in a local cluster of size n.
func NodeNames(n int) []string {
	names := []string{}
	for i := range n {
		names = append(names, "db-"+strconv.Itoa(i))
	}
	return names
}

// ProcessNames returns the names of the nodes, followed by those of the gateway and the aggregators.
func ProcessNames(p Plan) []string {
	return slices.Concat(p.Names, []string{GatewayName}, p.Aggregators.Names)
}

// DataDir returns the path of a node's data directory.
func DataDir(p Plan, name string) string {
	return filepath.Join(p.Dir, name)
}

// NodeLists returns the value of --nodes for each node in order, and then for the gateway.
func NodeLists(p Plan) []string {
	if len(p.Lists) > 0 {
		return p.Lists
	}

	members := make([]string, p.Nodes)
	for i := range members {
		members[i] = p.Names[i] + "=" + p.Addrs[i]
	}
	return slices.Repeat([]string{strings.Join(members, ",")}, p.Nodes+1)
}

// Commands returns the command line of each process of a plan that Settle has completed: the nodes in order, then the
// gateway and the aggregators.
func Commands(p Plan) [][]string {
	lists := NodeLists(p)
	shards := strconv.Itoa(p.Shards)
	commands := make([][]string, 0, p.Nodes+1)
	for i, name := range p.Names {
		argv := []string{proc.Binary(p.Bin, "node"), "--name", name, "--listen", p.Addrs[i],
			"--data", DataDir(p, name), "--nodes", lists[i], "--shards", shards}
		if len(p.Metrics) > 0 {
			argv = append(argv, "--metrics-listen", p.Metrics[i])
		}
		if p.Indexes != "" {
			argv = append(argv, "--indexes", p.Indexes)
		}
		commands = append(commands, append(argv, p.Flags...))
	}
	commands = append(commands, []string{proc.Binary(p.Bin, "gateway"), "--listen", p.HTTP, "--nodes", lists[p.Nodes],
		"--shards", shards})
	if len(p.Aggregators.Addrs) > 0 {
		commands[p.Nodes] = append(commands[p.Nodes], "--aggregators", strings.Join(p.Aggregators.Addrs, ","))
	}
	commands = append(commands, p.Aggregators.Commands...)

	if dir := os.Getenv(CertsVariable); dir != "" {
		for i, name := range append(slices.Clone(p.Names), GatewayName) {
			commands[i] = append(commands[i], "--certs", filepath.Join(dir, name))
		}
	}
	for i := 0; i < len(commands) && len(p.Env) > 0; i++ {
		commands[i] = slices.Concat([]string{"env"}, p.Env, commands[i])
	}
	for i, wrap := range p.Wraps {
		commands[i] = slices.Concat(wrap, commands[i])
	}
	return commands
}

// CheckFree returns an error if it is not possible to listen on an address (host:port).
func CheckFree(addr string) error {
	probe, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	defer probe.Close()

	// A child process forked since the Listen shares the socket until it calls exec. Shut the socket down, because
	// closing it alone would leave the port in use until that exec.
	socket, err := probe.(*net.TCPListener).SyscallConn()
	if err != nil {
		return err
	}
	return socket.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) })
}

// aggregatorPrefix, followed by the index of an aggregator's partition, is that aggregator's process name.
const aggregatorPrefix = "aggregator-"

// Aggregators describes a plan's aggregators, in the order of their partitions.
type Aggregators struct {
	Names, Addrs []string
	Commands     [][]string
}

// WithAggregators adds n aggregators, on consecutive ports, to a plan that Settle has completed. The nodes then keep
// all events, unless TANDEM_EVENT_RETENTION says otherwise.
func WithAggregators(p Plan, n, port int) (Plan, error) {
	if n < 0 || n > p.Shards {
		return p, fmt.Errorf("%w: --aggregators %d: expected 0 to %d, the number of shards", ErrPlan, n, p.Shards)
	}
	if maxFirstPort := math.MaxUint16 - n + 1; port < 1 || port > maxFirstPort {
		return p, fmt.Errorf("%w: --aggregator-port %d: expected 1 to %d", ErrPlan, port, maxFirstPort)
	}

	gateway, _ := proc.Reach(p.HTTP) // with a wildcard address, a token would go to the environment's proxy
	for i := range n {
		name, address := aggregatorPrefix+strconv.Itoa(i), net.JoinHostPort("127.0.0.1", strconv.Itoa(port+i))
		argv := []string{proc.Binary(p.Bin, "gateway"), "aggregator", "--partition", fmt.Sprintf("%d/%d", i, n),
			"--listen", address, "--gateway", "http://" + gateway, "--data", DataDir(p, name)}
		if dir := os.Getenv(CertsVariable); dir != "" {
			argv = append(argv, "--certs", filepath.Join(dir, GatewayName))
		}

		p.Aggregators.Names = append(p.Aggregators.Names, name)
		p.Aggregators.Addrs = append(p.Aggregators.Addrs, address)
		p.Aggregators.Commands = append(p.Aggregators.Commands, argv)
	}
	if n > 0 && os.Getenv("TANDEM_EVENT_RETENTION") == "" {
		p.Flags = slices.Concat(p.Flags, []string{"--event-retention", "forever"})
	}

	return p, nil
}

func isAggregator(name string) bool { return strings.HasPrefix(name, aggregatorPrefix) }
