// Package tandem runs Tandem for the comparison, with its default settings.
package tandem

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"tandem/bench/peers/system"
)

// shards is the default number of shards.
const shards = 24

// New returns Tandem, using the binaries in the directory bin.
func New(bin string) system.System {
	return system.System{Name: "tandem", Binary: filepath.Join(bin, "bench"), Start: start}
}

type cluster struct {
	at   system.Site
	pids []int // the pids of the nodes, then that of the gateway
}

// replica is an element of a node's response to SHARDS.
type replica struct {
	Role   string
	Users  int
	InSync bool
}

// start runs "bench cluster" in the foreground. That command's guard process then stops the cluster even if this
// process is killed.
func start(ctx context.Context, binary string, at system.Site) (system.Cluster, []system.Process, error) {
	supervisor, err := system.Launch(system.Command{
		Argv: []string{binary, "cluster", "--dir", at.Dir, "--restart", "0", "--shards", strconv.Itoa(shards),
			"--port", strconv.Itoa(at.Port), "--http", at.Addr(system.Nodes)},
		Log:  filepath.Join(at.Dir, "bench.txt"),
		Stop: syscall.SIGINT,
	})
	if err != nil {
		return nil, nil, err
	}
	processes := []system.Process{supervisor}

	if err := system.Await(ctx, processes, func(ctx context.Context) error { return checkReady(ctx, at) }); err != nil {
		return nil, processes, err
	}

	c := cluster{at: at}
	for _, name := range []string{"db-0", "db-1", "db-2", "gateway"} {
		text, err := os.ReadFile(filepath.Join(at.Dir, name+".pid"))
		if err != nil {
			return nil, processes, err
		}
		pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
		if err != nil {
			return nil, processes, fmt.Errorf("read %s.pid: %w", name, err)
		}
		c.pids = append(c.pids, pid)
	}
	return c, processes, nil
}

// checkReady returns nil if the gateway is healthy, and each node leads its share of the shards with in-sync backups.
func checkReady(ctx context.Context, at system.Site) error {
	for node := range system.Nodes {
		replicas, err := queryReplicas(ctx, at.Addr(node))
		if err != nil {
			return err
		}

		led := 0
		for _, r := range replicas {
			if r.Role == "leader" && r.InSync {
				led++
			}
		}
		if led != shards/system.Nodes {
			return fmt.Errorf("db-%d leads %d shards with an in-sync backup, expected %d",
				node, led, shards/system.Nodes)
		}
	}

	return checkHealth(ctx, at.Addr(system.Nodes))
}

func queryReplicas(ctx context.Context, addr string) ([]replica, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

	if _, err := io.WriteString(conn, "SHARDS\n"); err != nil {
		return nil, err
	}

	var replicas []replica
	err = json.NewDecoder(conn).Decode(&replicas)
	return replicas, err
}

func (c cluster) Servers() []int { return c.pids }

func (c cluster) Leader(ctx context.Context) (int, error) {
	for node := range system.Nodes {
		replicas, err := queryReplicas(ctx, c.at.Addr(node))
		if err != nil {
			return 0, err
		}

		for _, r := range replicas {
			if r.Role == "leader" && r.Users > 0 && r.InSync {
				return c.pids[node], nil
			}
		}
	}
	return 0, errors.New("the test user's shard has no leader with a backup in sync")
}

func (c cluster) Callers(ctx context.Context, n int) ([]system.Client, error) {
	var clients []system.Client
	for range n {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", c.at.Addr(system.Nodes))
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		clients = append(clients, newCaller(conn))
	}
	return clients, nil
}

func (c cluster) Endpoints(ctx context.Context) ([]system.Client, error) {
	return []system.Client{newEndpoint(ctx, c.at.Addr(system.Nodes))}, nil
}
