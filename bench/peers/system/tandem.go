package system

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"tandem/bench/peers/loop"
)

// tandemShards is the default number of shards.
const tandemShards = 24

// Tandem returns Tandem with its default settings, using the binaries in the directory bin.
func Tandem(bin string) System {
	return System{Name: "tandem", Binary: filepath.Join(bin, "tandem"), Start: startTandem, UniqueEmails: true,
		Increments: true, Jobs: true}
}

// DirectTandem is Tandem, called through its Go client without the gateway. peersBin has the program that does so.
func DirectTandem(bin, peersBin string) System {
	s := Tandem(bin)
	s.Name, s.Program = "tandem-direct", filepath.Join(peersBin, "direct")
	s.ThroughputOnly, s.Increments = true, false
	s.Jobs = false
	return s
}

// Other renames a system of Tandem, so that a second build can take part.
func Other(s System) System {
	s.Name = strings.Replace(s.Name, "tandem", "other", 1)
	s.Remedy = "--other must be the bin directory of a build"
	s.Increments, s.Jobs = false, false // the other build may be older than they are
	return s
}

// DirectURL returns the Go client's URL for the nodes of a Tandem cluster.
func DirectURL(at Site) string {
	var addrs []string
	for node := range Nodes {
		addrs = append(addrs, at.Addr(node))
	}
	return "tandem://" + strings.Join(addrs, ",")
}

type tandemCluster struct {
	binary string
	at     Site
	pids   []int // the pids of the nodes, then that of the gateway
}

// replica is an element of a node's response to SHARDS.
type replica struct {
	Role   string
	Users  int
	InSync bool
}

// startTandem runs "tandem dev" in the foreground. That command's guard process then stops the cluster even if this
// process is killed.
func startTandem(ctx context.Context, binary string, at Site) (Cluster, []Process, error) {
	indexes := ""
	if at.UniqueEmails {
		indexes = "email:unique"
	}
	argv := []string{binary, "dev", "--dir", at.Dir, "--restart", "0", "--shards", strconv.Itoa(tandemShards),
		"--port", strconv.Itoa(at.Port), "--http", at.Addr(Nodes), "--indexes=" + indexes}
	supervisor, err := Launch(Command{Argv: argv, Log: filepath.Join(at.Dir, "dev.txt"), Stop: syscall.SIGINT,
		Disk: at.Disk, DSync: true})
	if err != nil {
		return nil, nil, err
	}
	processes := []Process{supervisor}

	if err := Await(ctx, processes, func(ctx context.Context) error { return checkTandemReady(ctx, at) }); err != nil {
		return nil, processes, err
	}

	c := tandemCluster{binary: binary, at: at}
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

// checkTandemReady returns nil if the gateway is healthy, and each node leads its share of the shards with in-sync
// backups.
func checkTandemReady(ctx context.Context, at Site) error {
	// "tandem dev" prints the URL once the protocol version is active and the constraints are verified.
	if log, _ := os.ReadFile(filepath.Join(at.Dir, "dev.txt")); !strings.Contains(string(log), "/api/user/") {
		return fmt.Errorf("it is still starting: %s", log)
	}

	for node := range Nodes {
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
		if led != tandemShards/Nodes {
			return fmt.Errorf("db-%d leads %d shards with an in-sync backup, expected %d",
				node, led, tandemShards/Nodes)
		}
	}

	_, err := newHTTPEndpoint(ctx, "http://"+at.Addr(Nodes)).send(ctx, http.MethodGet, "/healthz", nil)
	return err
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

func (c tandemCluster) Servers() []int { return c.pids }

func (c tandemCluster) Leader(ctx context.Context) (int, error) {
	for node := range Nodes {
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

func (c tandemCluster) Callers(ctx context.Context, n int) ([]loop.Caller, error) {
	var clients []Client
	for range n {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", c.at.Addr(Nodes))
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		clients = append(clients, newHTTPCaller(conn))
	}
	return CallersOf(clients, true), nil
}

func (c tandemCluster) Endpoints(ctx context.Context) ([]Endpoint, error) {
	return []Endpoint{{newHTTPEndpoint(ctx, "http://"+c.at.Addr(Nodes)+"/api/user/"), c.pids[Nodes]}}, nil
}
