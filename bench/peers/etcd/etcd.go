// Package etcd runs etcd for the comparison, and calls it over gRPC with its official client.
//
// A member syncs its WAL before it acknowledges entries, so a put is on two disks when it returns. A get that is not
// marked as serializable waits until a majority has confirmed the leader, and is linearizable.
package etcd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"tandem/bench/peers/system"
)

// New returns etcd with its default election timing: a heartbeat every 100 ms, and a timeout of 1 s.
func New(bin string) system.System {
	return withFlags("etcd", bin)
}

// NewFast returns etcd with a tenth of the default heartbeat interval and election timeout. The timeout is then close
// to the length of Tandem's leases. etcd's tuning guide allows this if a round trip, including the disk, takes under 10
// ms.
func NewFast(bin string) system.System {
	s := withFlags("etcd-fast", bin, "--heartbeat-interval=10", "--election-timeout=100")
	s.FailoverOnly = true
	return s
}

func withFlags(name, bin string, flags ...string) system.System {
	return system.System{
		Name:   name,
		Binary: filepath.Join(bin, "etcd"),
		Start: func(ctx context.Context, binary string, at system.Site) (system.Cluster, []system.Process, error) {
			return start(ctx, command(binary, flags), at)
		},
	}
}

// command returns the settings that all etcd members share. They were tuned on two cores. A member gets at least two
// threads, because with one it does nothing else during a sync. Raising GOGC further or lengthening
// --backend-batch-interval gained nothing. Only errors are logged, because etcd would otherwise log every slow request.
func command(binary string, flags []string) system.Command {
	threads := max(2, runtime.NumCPU()/2)

	return system.Command{
		Argv: append([]string{binary, "--log-level=error"}, flags...),
		Env:  []string{"GOMAXPROCS=" + strconv.Itoa(threads), "GOGC=200"},
		Stop: syscall.SIGKILL,
	}
}

type cluster struct {
	at      system.Site
	pids    []int
	members []client // one client for each etcd member
}

func start(ctx context.Context, shared system.Command, at system.Site) (system.Cluster, []system.Process, error) {
	var peers []string
	for i := range system.Nodes {
		peers = append(peers, fmt.Sprintf("etcd-%d=http://%s", i, at.Addr(system.Nodes+i)))
	}

	var processes []system.Process
	for i := range system.Nodes {
		name := "etcd-" + strconv.Itoa(i)
		clientURL, peerURL := "http://"+at.Addr(i), "http://"+at.Addr(system.Nodes+i)

		member := shared
		member.Log = filepath.Join(at.Dir, name+".log")
		member.Argv = slices.Concat(shared.Argv, []string{"--name", name, "--data-dir", filepath.Join(at.Dir, name),
			"--listen-client-urls", clientURL, "--advertise-client-urls", clientURL, "--listen-peer-urls", peerURL,
			"--initial-advertise-peer-urls", peerURL, "--initial-cluster", strings.Join(peers, ",")})

		// Give HTTP a separate port, so that gRPC connections bypass the multiplexer that etcd needs on a shared port.
		member.Argv = append(member.Argv, "--listen-client-http-urls", "http://"+at.Addr(2*system.Nodes+i))

		p, err := system.Launch(member)
		if err != nil {
			return nil, processes, err
		}
		processes = append(processes, p)
	}

	c := cluster{at: at, pids: system.IDs(processes)}
	for i := range system.Nodes {
		member, err := connect(ctx, at.Addr(i))
		if err != nil {
			return nil, processes, err
		}
		c.members = append(c.members, member)
	}

	// Wait until every member serves a linearizable read, which shows that it knows the leader and has caught up.
	err := system.Await(ctx, processes, func(ctx context.Context) error {
		for _, member := range c.members {
			if _, err := member.etcd.Get(ctx, "ready"); err != nil {
				return err
			}
		}
		return nil
	})
	return c, processes, err
}

func connect(ctx context.Context, addr string) (client, error) {
	// Retry quickly: the first attempt to connect usually comes before the member listens, and by default gRPC waits a
	// second before the next.
	retry := grpc.ConnectParams{MinConnectTimeout: time.Second}
	retry.Backoff.BaseDelay, retry.Backoff.MaxDelay = 50*time.Millisecond, 50*time.Millisecond
	retry.Backoff.Multiplier = 1
	options := []grpc.DialOption{grpc.WithConnectParams(retry)}

	etcd, err := clientv3.New(clientv3.Config{Endpoints: []string{addr}, Logger: zap.NewNop(), DialOptions: options})
	if err != nil {
		return client{}, err
	}

	context.AfterFunc(ctx, func() { _ = etcd.Close() })
	return client{etcd}, nil
}

// leader returns the number of the member that leads.
func (c cluster) leader(ctx context.Context) (int, error) {
	for i, member := range c.members {
		status, err := member.etcd.Status(ctx, c.at.Addr(i))
		if err != nil {
			return 0, err
		}
		if status.Leader == status.Header.MemberId {
			return i, nil
		}
	}
	return 0, errors.New("the etcd cluster has no leader")
}

func (c cluster) Servers() []int { return c.pids }

func (c cluster) Leader(ctx context.Context) (int, error) {
	i, err := c.leader(ctx)
	return c.pids[i], err
}

// Callers returns n clients that share one connection to the leader, so that gRPC batches their requests. In
// measurements, more connections or connections to followers cost more CPU, and larger flow-control windows gained
// nothing.
func (c cluster) Callers(ctx context.Context, n int) ([]system.Client, error) {
	i, err := c.leader(ctx)
	return slices.Repeat([]system.Client{caller{c.members[i]}}, n), err
}

func (c cluster) Endpoints(context.Context) ([]system.Client, error) {
	var clients []system.Client
	for _, member := range c.members {
		clients = append(clients, member)
	}
	return clients, nil
}
