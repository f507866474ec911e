// Package system runs and calls the stores under comparison: Tandem, PostgreSQL, etcd and NATS.
package system

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"tandem/bench/peers/loop"
)

const (
	// Nodes is the size of every cluster but PostgreSQL's.
	Nodes = 3

	// Ports is the number of consecutive ports that a cluster may use.
	Ports = 3 * Nodes

	startLimit   = time.Minute
	attemptLimit = time.Second
	pollInterval = 50 * time.Millisecond
)

// System is a store with its settings.
type System struct {
	Name   string
	Binary string // the program that Start runs
	Remedy string // what to do if it is missing, unless "make compare" builds it

	// Start returns a new, empty cluster once all its nodes are in sync. The caller stops the processes, also after an
	// error. All connections to the cluster close when the context ends.
	Start        func(ctx context.Context, binary string, at Site) (Cluster, []Process, error)
	StaleReads   bool // reads are not linearizable
	FailoverOnly bool // skip the throughput rounds, because only election timing sets it apart from another system

	ThroughputOnly bool // skip the trials with faults; otherwise the cluster must be Electing
	UpdatesOnly    bool // skip reads and creates, because only its updates set it apart from another system
	UniqueEmails   bool // it supports Site.UniqueEmails
	Increments     bool // its callers support loop.Increment
	Jobs           bool // its cluster is Operated, and its callers support loop.Login

	// Program, if set, runs the throughput rounds in a process of its own.
	Program string
}

// Site is where a cluster runs, and what it enforces.
type Site struct {
	Dir  string
	Port int // the first of its ports
	Disk SlowDisk

	UniqueEmails bool
	CounterPool  int // how many increments PostgreSQL gets at a time; 0 for one per connection
}

// Addr returns the loopback address with the site's i-th port.
func (s Site) Addr(i int) string { return "127.0.0.1:" + strconv.Itoa(s.Port+i) }

// Cluster is a running system.
type Cluster interface {
	// Servers returns the ids of the processes that serve requests.
	Servers() []int

	// Callers returns n clients for measuring throughput, each for use by one goroutine. To save a timer per request, a
	// client may ignore a request's own context; the request then fails when ctx ends.
	Callers(ctx context.Context, n int) ([]loop.Caller, error)
}

// Electing is a cluster that replaces a failed leader by itself.
type Electing interface {
	// Leader returns the pid of the process that orders the writes to the user. The cluster must have only one user.
	Leader(ctx context.Context) (int, error)

	// Endpoints returns one client for each process that accepts requests. They allow concurrent requests.
	Endpoints(ctx context.Context) ([]Endpoint, error)
}

// Endpoint is a client that sends all its requests to one process.
type Endpoint struct {
	Client
	PID int
}

// Client sends requests. A write returns once the store has acknowledged it as durable.
type Client interface {
	Create(ctx context.Context, key string, value []byte) error
	Update(ctx context.Context, key string, value []byte) error

	// Read returns a value that is valid until the next request.
	Read(ctx context.Context, key string) ([]byte, error)
}

// CheckPorts fails if a port of the site is in use, so that no request goes to somebody else's server.
func CheckPorts(at Site) error {
	for i := range Ports {
		listener, err := net.Listen("tcp", at.Addr(i))
		if err != nil {
			return fmt.Errorf("%w; choose another --port", err)
		}
		_ = listener.Close()
	}
	return nil
}

// Await repeats a check until it passes. It gives up after a minute, or when one of the processes exits.
func Await(ctx context.Context, processes []Process, check func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()

	for {
		attempt, done := context.WithTimeout(ctx, attemptLimit)
		err := check(attempt)
		done()
		if err == nil {
			return nil
		}

		if exit := checkRunning(processes); exit != nil {
			return exit
		}
		if Sleep(ctx, pollInterval) != nil {
			return fmt.Errorf("the cluster is not ready: %w", err)
		}
	}
}

// Sleep waits for a duration, and returns an error if the context ends first.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
