package system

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

	"tandem/bench/peers/loop"
)

// Etcd returns etcd with its default election timing: a heartbeat every 100 ms, and a timeout of 1 s. It is called
// over gRPC, with its official client.
//
// A member syncs its WAL before it acknowledges entries, so a put is on two disks when it returns. A get that is not
// marked as serializable waits until a majority has confirmed the leader, and is linearizable.
func Etcd(bin string) System {
	return etcdWithFlags("etcd", bin)
}

// FastEtcd returns etcd with a tenth of the default heartbeat interval and election timeout. The timeout is then close
// to the length of Tandem's leases. etcd's tuning guide allows this if a round trip, including the disk, takes under 10
// ms.
func FastEtcd(bin string) System {
	s := etcdWithFlags("etcd-fast", bin, "--heartbeat-interval=10", "--election-timeout=100")
	s.FailoverOnly = true
	return s
}

func etcdWithFlags(name, bin string, flags ...string) System {
	return System{
		Name:   name,
		Binary: filepath.Join(bin, "etcd"),
		Start: func(ctx context.Context, binary string, at Site) (Cluster, []Process, error) {
			return startEtcd(ctx, etcdCommand(binary, flags), at)
		},
	}
}

// etcdCommand returns the settings that all etcd members share. They were tuned on two cores. A member gets at least
// two threads, because with one it does nothing else during a sync. Raising GOGC further or lengthening
// --backend-batch-interval gained nothing. Only errors are logged, because etcd would otherwise log every slow request.
func etcdCommand(binary string, flags []string) Command {
	threads := max(2, runtime.NumCPU()/2)

	return Command{
		Argv: append([]string{binary, "--log-level=error"}, flags...),
		Env:  []string{"GOMAXPROCS=" + strconv.Itoa(threads), "GOGC=200"},
		Stop: syscall.SIGKILL,
	}
}

type etcdCluster struct {
	at      Site
	pids    []int
	members []etcdClient // one client for each etcd member
}

func startEtcd(ctx context.Context, shared Command, at Site) (Cluster, []Process, error) {
	var peers []string
	for i := range Nodes {
		peers = append(peers, fmt.Sprintf("etcd-%d=http://%s", i, at.Addr(Nodes+i)))
	}

	var processes []Process
	for i := range Nodes {
		name := "etcd-" + strconv.Itoa(i)
		clientURL, peerURL := "http://"+at.Addr(i), "http://"+at.Addr(Nodes+i)

		member := shared
		member.Disk = at.Disk
		member.Log = filepath.Join(at.Dir, name+".log")
		member.Argv = slices.Concat(shared.Argv, []string{"--name", name, "--data-dir", filepath.Join(at.Dir, name),
			"--listen-client-urls", clientURL, "--advertise-client-urls", clientURL, "--listen-peer-urls", peerURL,
			"--initial-advertise-peer-urls", peerURL, "--initial-cluster", strings.Join(peers, ",")})

		// Give HTTP a separate port, so that gRPC connections bypass the multiplexer that etcd needs on a shared port.
		member.Argv = append(member.Argv, "--listen-client-http-urls", "http://"+at.Addr(2*Nodes+i))

		p, err := Launch(member)
		if err != nil {
			return nil, processes, err
		}
		processes = append(processes, p)
	}

	c := etcdCluster{at: at, pids: IDs(processes)}
	for i := range Nodes {
		member, err := connectEtcd(ctx, at.Addr(i))
		if err != nil {
			return nil, processes, err
		}
		c.members = append(c.members, member)
	}

	// Wait until every member serves a linearizable read, which shows that it knows the leader and has caught up.
	err := Await(ctx, processes, func(ctx context.Context) error {
		for _, member := range c.members {
			if _, err := member.etcd.Get(ctx, "ready"); err != nil {
				return err
			}
		}
		return nil
	})
	return c, processes, err
}

func connectEtcd(ctx context.Context, addr string) (etcdClient, error) {
	// Retry quickly: the first attempt to connect usually comes before the member listens, and by default gRPC waits a
	// second before the next.
	retry := grpc.ConnectParams{MinConnectTimeout: time.Second}
	retry.Backoff.BaseDelay, retry.Backoff.MaxDelay = 50*time.Millisecond, 50*time.Millisecond
	retry.Backoff.Multiplier = 1
	options := []grpc.DialOption{grpc.WithConnectParams(retry)}

	etcd, err := clientv3.New(clientv3.Config{Endpoints: []string{addr}, Logger: zap.NewNop(), DialOptions: options})
	if err != nil {
		return etcdClient{}, err
	}

	context.AfterFunc(ctx, func() { _ = etcd.Close() })
	return etcdClient{etcd}, nil
}

// leader returns the number of the member that leads.
func (c etcdCluster) leader(ctx context.Context) (int, error) {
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

func (c etcdCluster) Servers() []int { return c.pids }

func (c etcdCluster) Leader(ctx context.Context) (int, error) {
	i, err := c.leader(ctx)
	return c.pids[i], err
}

// Callers returns n clients that share one connection to the leader, so that gRPC batches their requests. In
// measurements, more connections or connections to followers cost more CPU, and larger flow-control windows gained
// nothing.
func (c etcdCluster) Callers(ctx context.Context, n int) ([]loop.Caller, error) {
	i, err := c.leader(ctx)
	return CallersOf(slices.Repeat([]Client{etcdCaller{c.members[i]}}, n), false), err
}

func (c etcdCluster) Endpoints(context.Context) ([]Endpoint, error) {
	var endpoints []Endpoint
	for i, member := range c.members {
		endpoints = append(endpoints, Endpoint{member, c.pids[i]})
	}
	return endpoints, nil
}

// etcdClient writes with plain puts. A transaction that checks whether the key exists, as Tandem does, would cost more.
type etcdClient struct{ etcd *clientv3.Client }

func (c etcdClient) Create(ctx context.Context, key string, value []byte) error {
	_, err := c.etcd.Put(ctx, key, string(value))
	return err
}

func (c etcdClient) Update(ctx context.Context, key string, value []byte) error {
	return c.Create(ctx, key, value)
}

func (c etcdClient) Read(ctx context.Context, key string) ([]byte, error) {
	response, err := c.etcd.Get(ctx, key)
	if err != nil {
		return nil, err
	}
	if len(response.Kvs) != 1 {
		return nil, fmt.Errorf("%s has %d values", key, len(response.Kvs))
	}
	return response.Kvs[0].Value, nil
}

// etcdCaller is a client for measuring throughput. It ignores each request's context, because sending a deadline would
// cost a header, and a timer in the server.
type etcdCaller struct{ client etcdClient }

func (c etcdCaller) Create(_ context.Context, key string, value []byte) error {
	return c.client.Create(c.client.etcd.Ctx(), key, value)
}

func (c etcdCaller) Update(_ context.Context, key string, value []byte) error {
	return c.client.Create(c.client.etcd.Ctx(), key, value)
}

func (c etcdCaller) Read(_ context.Context, key string) ([]byte, error) {
	return c.client.Read(c.client.etcd.Ctx(), key)
}
