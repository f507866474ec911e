// Package measure applies the same load and the same faults to any system, and reports the results as tables, as JSON
// and as a chart.
package measure

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"tandem/bench/peers/system"
)

// The operations of a round.
const (
	Create = "create"
	Update = "update"
	Read   = "read"
)

// rest is the pause before each measurement. It lets the replicas catch up, so that even a read from a follower can be
// required to return the latest value.
const rest = 200 * time.Millisecond

// Load describes a round.
type Load struct {
	Callers  int
	Users    int // at least Callers
	Duration time.Duration
}

// Sample is the result of one operation in one round. Rates, latencies and CPU times refer to successful requests.
type Sample struct {
	System    string `json:"system"`
	Operation string `json:"operation"`
	Callers   int    `json:"callers"`
	Round     int    `json:"round"`

	Requests int    `json:"requests"`
	Failed   int    `json:"failed"`            // the number of errors and wrong values
	Failure  string `json:"failure,omitempty"` // the description of one such failure

	Rate      float64 `json:"perSecond"`
	P50       float64 `json:"p50Ms"`
	P99       float64 `json:"p99Ms"`
	Max       float64 `json:"maxMs"`
	ServerCPU float64 `json:"serverCpuMicros"`
	ClientCPU float64 `json:"clientCpuMicros"`

	ClientMemory float64 `json:"clientPeakMiB,omitzero"` // only for a client with a process of its own
}

// phase is a period in which all callers (the concurrent clients) repeat one operation.
type phase struct {
	operation string
	duration  time.Duration
	clients   []system.Client

	// Creates use the users from first up to, but not including, last.
	first, last int

	// versions has the current version of each user that is updated and read. Caller i of n writes only the users i,
	// i+n and so on, so the callers need no lock and the last write to each user is known.
	versions []int
}

// tally is the result of one caller in a phase.
type tally struct {
	latencies []time.Duration
	failed    int
	failure   string
}

// Throughput fills an empty cluster, warms it up so that the servers' heaps have grown, and then measures updates,
// reads and creates. Creates come last, because a faster system creates more users, which would slow down its updates
// and reads.
func Throughput(ctx context.Context, c system.Cluster, load Load) ([]Sample, error) {
	clients, err := c.Callers(ctx, load.Callers)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}
	versions := make([]int, load.Users)

	fill := phase{operation: Create, duration: math.MaxInt64, clients: clients, last: load.Users}
	warmUp := phase{operation: Update, duration: load.Duration / 2, clients: clients, last: math.MaxInt,
		versions: versions}
	for _, p := range []phase{fill, warmUp} {
		s, err := run(ctx, c, p)
		if err != nil || s.Failed > 0 {
			return nil, cmp.Or(err, fmt.Errorf("warm up: %d %ss failed: %s", s.Failed, s.Operation, s.Failure))
		}
	}

	var samples []Sample
	for _, operation := range []string{Update, Read, Create} {
		if err := system.Sleep(ctx, rest); err != nil {
			return nil, err
		}

		sample, err := run(ctx, c, phase{operation: operation, duration: load.Duration, clients: clients,
			first: load.Users, last: math.MaxInt, versions: versions})
		if err != nil {
			return nil, err
		}
		samples = append(samples, sample)
	}
	return samples, nil
}

// run measures a phase.
func run(ctx context.Context, c system.Cluster, p phase) (Sample, error) {
	serverBefore, err := system.CPUTime(c.Servers()...)
	if err != nil {
		return Sample{}, err
	}
	clientBefore, _ := system.CPUTime(os.Getpid()) // cannot fail for our own process
	began := time.Now()

	tallies := make(chan tally, len(p.clients))
	for i := range p.clients {
		go func() { tallies <- call(ctx, p, i, began) }()
	}
	var all []tally
	for range p.clients {
		all = append(all, <-tallies)
	}

	elapsed := time.Since(began)
	clientAfter, _ := system.CPUTime(os.Getpid())
	serverAfter, err := system.CPUTime(c.Servers()...)

	sample := summarize(all, elapsed, serverAfter-serverBefore, clientAfter-clientBefore)
	sample.Operation = p.operation
	return sample, cmp.Or(ctx.Err(), err)
}

// call is the loop of caller i: it sends a request as soon as it has the response to the previous one.
func call(ctx context.Context, p phase, i int, began time.Time) tally {
	// Give each caller its own context, so that the callers do not contend for one Done channel.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	client, callers := p.clients[i], len(p.clients)
	owned := (len(p.versions) - i + callers - 1) / callers

	var t tally
	var value, got []byte
	for next := p.first + i; next < p.last && ctx.Err() == nil; next += callers {
		sent := time.Since(began)
		if sent >= p.duration {
			break
		}

		user, version := next, 0
		switch p.operation {
		case Update:
			user = i + callers*rand.IntN(owned)
			p.versions[user]++
			version = p.versions[user]
		case Read:
			user = rand.IntN(len(p.versions))
			version = p.versions[user]
		}
		key := system.Key(user)
		value = system.AppendValue(value[:0], key, version)

		var err error
		switch p.operation {
		case Create:
			err = client.Create(ctx, key, value)
		case Update:
			err = client.Update(ctx, key, value)
		case Read:
			got, err = client.Read(ctx, key)
			if err == nil && !bytes.Equal(got, value) {
				err = fmt.Errorf("got %s, want %s", got, value)
			}
		}

		if err != nil {
			t.failed++
			t.failure = cmp.Or(t.failure, err.Error())
			continue
		}
		t.latencies = append(t.latencies, time.Since(began)-sent)
	}
	return t
}

// summarize combines the tallies of a phase.
func summarize(tallies []tally, elapsed, serverCPU, clientCPU time.Duration) Sample {
	var s Sample
	var latencies []time.Duration
	for _, t := range tallies {
		latencies = append(latencies, t.latencies...)
		s.Failed += t.failed
		s.Failure = cmp.Or(s.Failure, t.failure)
	}

	s.Requests = len(latencies)
	if s.Requests == 0 {
		return s
	}

	slices.Sort(latencies)
	s.P50 = milliseconds(percentile(latencies, 50))
	s.P99 = milliseconds(percentile(latencies, 99))
	s.Max = milliseconds(percentile(latencies, 100))

	requests := float64(s.Requests)
	s.Rate = requests / elapsed.Seconds()
	s.ServerCPU = float64(serverCPU.Microseconds()) / requests
	s.ClientCPU = float64(clientCPU.Microseconds()) / requests
	return s
}

// percentile returns the smallest of the sorted values that at least p percent of them do not exceed.
func percentile(sorted []time.Duration, p int) time.Duration {
	return sorted[(len(sorted)*p+99)/100-1]
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
