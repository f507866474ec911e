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

	// directGetDelay is how long to wait after creating the bucket. Followers begin to serve reads (direct gets) only
	// after a check that NATS runs every 2 s. Without the wait, a failure of the leader would stop reads too.
	directGetDelay = 2200 * time.Millisecond

	configuration = `server_name: %s
listen: %q
jetstream { store_dir: %q, sync_interval: always }
cluster { name: peers, listen: %q, routes: [%s] }
`
)

// New returns NATS. Its election timeout is 4 to 9 s, and cannot be configured.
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

	// Keep old values (History), which makes an update cheaper because it need not remove the previous value. Reads are
	// left as NATS's direct gets, which any replica may serve; reading through the leader's JSON API was a quarter
	// slower.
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

	// Use half the cores: on two cores, a second thread raised the CPU time per write. Raising GOGC further gained
	// nothing.
	threads := max(1, runtime.NumCPU()/2)

	return system.Launch(system.Command{
		Argv: []string{binary, "--config", base + ".conf"},
		Env:  []string{"GOMAXPROCS=" + strconv.Itoa(threads), "GOGC=200"},
		Log:  base + ".log",
		Stop: syscall.SIGKILL,
	})
}

// connect opens a connection to one server, and never fails over to another.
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
		return 0, errors.New("the NATS key-value bucket's replicas are not up to date")
	}

	for i := range system.Nodes {
		if group.Leader == serverName(i) {
			return i, nil
		}
	}
	return 0, errors.New("the NATS key-value bucket has no leader")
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

// Callers returns n clients that share one connection to the leader, so that their requests are batched. In
// measurements, more connections or connections to followers were slower.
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
