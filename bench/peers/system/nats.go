package system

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

	"tandem/bench/peers/loop"
)

const (
	natsBucket = "users"
	natsStream = "KV_" + natsBucket

	// directGetDelay is how long to wait after creating the bucket. Followers begin to serve reads (direct gets) only
	// after a check that NATS runs every 2 s. Without the wait, a failure of the leader would stop reads too.
	directGetDelay = 2200 * time.Millisecond

	natsConfig = `server_name: %s
listen: %q
jetstream { store_dir: %q, sync_interval: always }
cluster { name: peers, listen: %q, routes: [%s] }
`
)

// NATS returns a key-value bucket of NATS JetStream, called with its official client. Its election timeout is 4 to 9 s,
// and cannot be configured.
//
// With "sync_interval: always", a replica syncs each batch to its Raft log before it acknowledges the batch, so a put
// is on two disks when it returns. The stream's own files are synced later, since the log can restore them.
//
// This is NATS at its fastest. Its writes are blind puts, and it keeps 64 old values, so that an update need not remove
// the previous one.
func NATS(bin string) System {
	return System{
		Name:       "nats",
		Binary:     filepath.Join(bin, "nats-server"),
		Start:      natsUse{history: jetstream.KeyValueMaxHistory}.start,
		StaleReads: true,
	}
}

// ConditionalNATS is NATS doing the job of Tandem's update: a get, and a put on condition that the value is still the
// same. It keeps the default history of one value.
func ConditionalNATS(bin string) System {
	s := NATS(bin)
	s.Name, s.Start = "nats-cas", natsUse{conditional: true}.start
	s.ThroughputOnly, s.UpdatesOnly = true, true
	return s
}

// natsUse is a way to use a bucket.
type natsUse struct {
	history     uint8 // 0 for the default
	conditional bool  // updates compare and swap
}

type natsCluster struct {
	use   natsUse
	at    Site
	pids  []int
	admin jetstream.JetStream
}

func natsName(i int) string { return "nats-" + strconv.Itoa(i) }

func (use natsUse) start(ctx context.Context, binary string, at Site) (Cluster, []Process, error) {
	var processes []Process
	for i := range Nodes {
		p, err := launchNATS(binary, at, i)
		if err != nil {
			return nil, processes, err
		}
		processes = append(processes, p)
	}

	c := natsCluster{use: use, at: at, pids: IDs(processes)}
	err := Await(ctx, processes, func(context.Context) (err error) {
		c.admin, err = connectNATS(ctx, at.Addr(0))
		return err
	})
	if err != nil {
		return nil, processes, err
	}

	// Reads are left as NATS's direct gets, which any replica may serve; reading through the leader's JSON API was a
	// quarter slower.
	settings := jetstream.KeyValueConfig{Bucket: natsBucket, Replicas: Nodes, Storage: jetstream.FileStorage,
		History: use.history}
	err = Await(ctx, processes, func(ctx context.Context) error {
		_, err := c.admin.CreateKeyValue(ctx, settings)
		return err
	})
	if err != nil {
		return nil, processes, err
	}

	err = Await(ctx, processes, func(ctx context.Context) error {
		_, err := c.leader(ctx)
		return err
	})
	if err != nil {
		return nil, processes, err
	}
	return c, processes, Sleep(ctx, directGetDelay)
}

func launchNATS(binary string, at Site, i int) (Process, error) {
	var routes []string
	for other := range Nodes {
		routes = append(routes, strconv.Quote("nats://"+at.Addr(Nodes+other)))
	}

	base := filepath.Join(at.Dir, natsName(i))
	text := fmt.Sprintf(natsConfig, natsName(i), at.Addr(i), base, at.Addr(Nodes+i),
		strings.Join(routes, ","))
	if err := os.WriteFile(base+".conf", []byte(text), 0o644); err != nil {
		return Process{}, err
	}

	// Use half the cores: on two cores, a second thread raised the CPU time per write. Raising GOGC further gained
	// nothing.
	threads := max(1, runtime.NumCPU()/2)

	return Launch(Command{
		Argv: []string{binary, "--config", base + ".conf"},
		Env:  []string{"GOMAXPROCS=" + strconv.Itoa(threads), "GOGC=200"},
		Log:  base + ".log",
		Stop: syscall.SIGKILL,
		Disk: at.Disk,
	})
}

// connectNATS opens a connection to one server, and never fails over to another.
func connectNATS(ctx context.Context, addr string) (jetstream.JetStream, error) {
	conn, err := nats.Connect("nats://"+addr, nats.NoReconnect())
	if err != nil {
		return nil, err
	}

	context.AfterFunc(ctx, conn.Close)
	return jetstream.New(conn)
}

// leader returns the number of the server that leads the bucket, provided that the other replicas are up to date.
func (c natsCluster) leader(ctx context.Context) (int, error) {
	s, err := c.admin.Stream(ctx, natsStream)
	if err != nil {
		return 0, err
	}

	group := s.CachedInfo().Cluster
	lags := func(p *jetstream.PeerInfo) bool { return !p.Current }
	if group == nil || len(group.Replicas) != Nodes-1 || slices.ContainsFunc(group.Replicas, lags) {
		return 0, errors.New("the NATS key-value bucket's replicas are not up to date")
	}

	for i := range Nodes {
		if group.Leader == natsName(i) {
			return i, nil
		}
	}
	return 0, errors.New("the NATS key-value bucket has no leader")
}

func (c natsCluster) open(ctx context.Context, server int) (Client, error) {
	js, err := connectNATS(ctx, c.at.Addr(server))
	if err != nil {
		return nil, err
	}

	kv, err := js.KeyValue(ctx, natsBucket)
	return natsClient{kv, c.use.conditional}, err
}

func (c natsCluster) Servers() []int { return c.pids }

func (c natsCluster) Leader(ctx context.Context) (int, error) {
	i, err := c.leader(ctx)
	return c.pids[i], err
}

// Callers returns n clients that share one connection to the leader, so that their requests are batched. In
// measurements, more connections or connections to followers were slower.
func (c natsCluster) Callers(ctx context.Context, n int) ([]loop.Caller, error) {
	i, err := c.leader(ctx)
	if err != nil {
		return nil, err
	}

	shared, err := c.open(ctx, i)
	return CallersOf(slices.Repeat([]Client{shared}, n), false), err
}

func (c natsCluster) Endpoints(ctx context.Context) ([]Endpoint, error) {
	var endpoints []Endpoint
	for i := range Nodes {
		client, err := c.open(ctx, i)
		if err != nil {
			return nil, err
		}
		endpoints = append(endpoints, Endpoint{client, c.pids[i]})
	}
	return endpoints, nil
}

// natsClient creates with plain puts. Checking whether the key exists, as Tandem does, would cost more.
type natsClient struct {
	kv          jetstream.KeyValue
	conditional bool
}

func (c natsClient) Create(ctx context.Context, key string, value []byte) error {
	_, err := c.kv.Put(ctx, key, value)
	return err
}

// Update is given the whole new value, so NATS is not charged for merging a patch into the old one.
func (c natsClient) Update(ctx context.Context, key string, value []byte) error {
	if !c.conditional {
		return c.Create(ctx, key, value)
	}

	for {
		entry, err := c.kv.Get(ctx, key)
		if err == nil {
			_, err = c.kv.Update(ctx, key, value, entry.Revision())
		}
		if !errors.Is(err, jetstream.ErrKeyExists) { // that error means that the get was stale
			return err
		}
	}
}

func (c natsClient) Read(ctx context.Context, key string) ([]byte, error) {
	entry, err := c.kv.Get(ctx, key)
	if err != nil {
		return nil, err
	}
	return entry.Value(), nil
}
