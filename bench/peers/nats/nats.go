// Package nats runs a key-value bucket of NATS JetStream for the comparison, and calls it with its official client.
//
// With "sync_interval: always", a replica syncs each batch to its Raft log before it acknowledges the batch, so a put
// is on two disks when it returns. The stream's own files are synced later, since the log can restore them.
package nats

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"tandem/bench/peers/system"
)

const (
	bucket = "users"
	stream = "KV_" + bucket

	// Followers start to serve reads at a check that runs every 2 s. Until then, reads would fail with the leader.
	directGetDelay = 2200 * time.Millisecond

	configuration = `server_name: %s
listen: %q
jetstream { store_dir: %q, sync_interval: always }
cluster { name: peers, listen: %q, routes: [%s] }
`
)

// New returns NATS. Its election timeout of 4 to 9 s has no setting.
func New(bin string) system.System {
	return system.System{
		Name:       "nats",
		Binary:     filepath.Join(bin, "nats-server"),
		Start:      start,
		StaleReads: true,
	}
}

type cluster struct {
	at    system.Site
	pids  []int
	admin jetstream.JetStream
}

func serverName(i int) string { return "nats-" + strconv.Itoa(i) }

func start(ctx context.Context, binary string, at system.Site) (system.Cluster, []system.Process, error) {
	var processes []system.Process
	for i := range system.Nodes {
		p, err := launch(binary, at, i)
		if err != nil {
			return nil, processes, err
		}
		processes = append(processes, p)
	}

	c := cluster{at: at, pids: system.IDs(processes)}
	err := system.Await(ctx, processes, func(context.Context) (err error) {
		c.admin, err = connect(ctx, at.Addr(0))
		return err
	})
	if err != nil {
		return nil, processes, err
	}

	// With a history, an update need not remove the previous value, and is cheaper. A bucket serves reads as direct
	// gets, at any replica; reads through the leader's JSON API were a quarter slower.
	settings := jetstream.KeyValueConfig{Bucket: bucket, Replicas: system.Nodes, Storage: jetstream.FileStorage,
		History: jetstream.KeyValueMaxHistory}
	err = system.Await(ctx, processes, func(ctx context.Context) error {
		_, err := c.admin.CreateKeyValue(ctx, settings)
		return err
	})
	if err != nil {
		return nil, processes, err
	}

	err = system.Await(ctx, processes, func(ctx context.Context) error {
		_, err := c.leader(ctx)
		return err
	})
	if err != nil {
		return nil, processes, err
	}
	return c, processes, system.Sleep(ctx, directGetDelay)
}

func launch(binary string, at system.Site, i int) (system.Process, error) {
	var routes []string
	for other := range system.Nodes {
		routes = append(routes, strconv.Quote("nats://"+at.Addr(system.Nodes+other)))
	}

	base := filepath.Join(at.Dir, serverName(i))
	text := fmt.Sprintf(configuration, serverName(i), at.Addr(i), base, at.Addr(system.Nodes+i),
		strings.Join(routes, ","))
	if err := os.WriteFile(base+".conf", []byte(text), 0o644); err != nil {
		return system.Process{}, err
	}

	// On two cores, a second thread cost more CPU per write, and a higher GOGC gained nothing.
	threads := max(1, runtime.NumCPU()/2)

	return system.Launch(system.Command{
		Argv: []string{binary, "--config", base + ".conf"},
		Env:  []string{"GOMAXPROCS=" + strconv.Itoa(threads), "GOGC=200"},
		Log:  base + ".log",
		Stop: syscall.SIGKILL,
	})
}

// connect opens a connection that stays with one server.
func connect(ctx context.Context, addr string) (jetstream.JetStream, error) {
	conn, err := nats.Connect("nats://"+addr, nats.NoReconnect())
	if err != nil {
		return nil, err
	}

	context.AfterFunc(ctx, conn.Close)
	return jetstream.New(conn)
}

// leader returns the number of the server that leads the bucket, provided that the other replicas are up to date.
func (c cluster) leader(ctx context.Context) (int, error) {
	s, err := c.admin.Stream(ctx, stream)
	if err != nil {
		return 0, err
	}

	group := s.CachedInfo().Cluster
	lags := func(p *jetstream.PeerInfo) bool { return !p.Current }
	if group == nil || len(group.Replicas) != system.Nodes-1 || slices.ContainsFunc(group.Replicas, lags) {
		return 0, errors.New("the bucket's replicas are not up to date")
	}

	for i := range system.Nodes {
		if group.Leader == serverName(i) {
			return i, nil
		}
	}
	return 0, errors.New("the bucket has no leader")
}

func (c cluster) open(ctx context.Context, server int) (system.Client, error) {
	js, err := connect(ctx, c.at.Addr(server))
	if err != nil {
		return nil, err
	}

	kv, err := js.KeyValue(ctx, bucket)
	return client{kv}, err
}

func (c cluster) Servers() []int { return c.pids }

func (c cluster) Leader(ctx context.Context) (int, error) {
	i, err := c.leader(ctx)
	return c.pids[i], err
}

// Callers shares one connection to the leader, on which the client batches its writes. More connections, and
// connections to followers, were slower.
func (c cluster) Callers(ctx context.Context, n int) ([]system.Client, error) {
	i, err := c.leader(ctx)
	if err != nil {
		return nil, err
	}

	shared, err := c.open(ctx, i)
	return slices.Repeat([]system.Client{shared}, n), err
}

func (c cluster) Endpoints(ctx context.Context) ([]system.Client, error) {
	var clients []system.Client
	for i := range system.Nodes {
		endpoint, err := c.open(ctx, i)
		if err != nil {
			return nil, err
		}
		clients = append(clients, endpoint)
	}
	return clients, nil
}
