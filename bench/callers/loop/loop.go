// Package loop measures a store's throughput in closed loops, with the same users and checks for every store.
//
// The module bench/peers compiles it too, through a symbolic link, so it must import no other package of Tandem.
package loop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"time"
)

// The operations of a round.
const (
	Update = "update"
	Read   = "read"
	Create = "create"
)

const (
	// rest is the pause before each measurement. It lets the replicas catch up, so that even a read from a follower can
	// be required to return the latest value.
	rest = 200 * time.Millisecond

	// maxWarmUp is enough for the servers' heaps to grow.
	maxWarmUp = 5 * time.Second

	// A round's ids start at a random multiple of idsPerRound, so that rounds can follow each other on one cluster.
	idsPerRound = 10_000_000
	idRanges    = 899
)

// Caller writes a user, or reads it and fails if it differs. It must not keep u. Only one goroutine uses it.
type Caller func(ctx context.Context, operation string, u User) error

// Round describes the measurements on one cluster.
type Round struct {
	Callers    []Caller
	Users      int  // at least one for each caller
	Accounts   bool // the users are accounts
	Operations []string
	Duration   time.Duration // of each operation
	Servers    []int         // the processes whose CPU time is measured

	ReadDuration time.Duration // replaces Duration for reads, unless it is 0
	Dir          string        // has the servers' files; with "", their disk space and memory are not measured
}

// phase is a period in which all callers repeat one operation.
type phase struct {
	operation string
	duration  time.Duration
	callers   []Caller
	accounts  bool
	base      int // the number of the first user

	// Creates use the users from first up to, but not including, last.
	first, last int

	// versions has the current version of each user that is updated and read. Caller i of n writes only the users i,
	// i+n and so on, so the callers need no lock and the last write to each user is known.
	versions []int
}

// Run creates the users, warms up with updates so that the servers' heaps have grown, and returns a sample for each
// operation. The users stay in the cluster.
func Run(ctx context.Context, r Round) ([]Sample, error) {
	p := phase{callers: r.Callers, base: idsPerRound * rand.IntN(idRanges), last: math.MaxInt,
		versions: make([]int, r.Users), accounts: r.Accounts}

	fill, warmUp := p, p
	fill.operation, fill.duration = Create, math.MaxInt64
	fill.last = r.Users
	warmUp.operation, warmUp.duration = Update, min(r.Duration/2, maxWarmUp)
	for _, p := range []phase{fill, warmUp} {
		s, err := measure(ctx, p, r.Servers)
		if err != nil || s.Failed > 0 {
			return nil, cmp.Or(err, fmt.Errorf("%w: %d %ss failed: %s", ErrWarmUp, s.Failed, s.Operation, s.Failure))
		}
	}

	var samples []Sample
	p.first = r.Users
	for _, p.operation = range r.Operations {
		p.duration = r.Duration
		if p.operation == Read {
			p.duration = cmp.Or(r.ReadDuration, r.Duration)
		}

		time.Sleep(rest)
		s, err := measure(ctx, p, r.Servers)
		if err == nil && r.Dir != "" {
			s.Disk, s.Memory, err = footprint(r.Dir, r.Servers)
		}
		if err != nil {
			return nil, err
		}
		samples = append(samples, s)
	}
	return samples, nil
}

// ErrWarmUp means that requests failed before the measurements began.
var ErrWarmUp = errors.New("warm up")

// measure runs a phase.
func measure(ctx context.Context, p phase, servers []int) (Sample, error) {
	before, err := readUsage(servers)
	if err != nil {
		return Sample{}, err
	}

	tallies := make([]tally, len(p.callers))
	var callers sync.WaitGroup
	for i := range tallies {
		callers.Go(func() { tallies[i] = call(ctx, p, i, before.at) })
	}
	callers.Wait()

	after, err := readUsage(servers)
	s := summarize(tallies, before, after)
	s.Operation = p.operation
	return s, cmp.Or(ctx.Err(), err)
}

// call is the loop of caller i: it sends a request as soon as it has the response to the previous one.
func call(ctx context.Context, p phase, i int, began time.Time) tally {
	// Give each caller its own context, so that the callers do not contend for one Done channel.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	send, callers := p.callers[i], len(p.callers)
	owned := (len(p.versions) - i + callers - 1) / callers

	var attributes []byte
	t := tally{latencies: map[int]int{}}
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
		case Read, Login:
			user = rand.IntN(len(p.versions))
			version = p.versions[user]
		case Increment:
			user = 0
		}

		u := SmallUser(p.base+user, version)
		if p.accounts {
			attributes = AppendAccount(attributes[:0], uint64(p.base+user), version)
			u = asAccount(u, attributes, version)
		}
		if err := send(ctx, p.operation, u); err != nil {
			t.failed++
			t.failure = cmp.Or(t.failure, err.Error())
			continue
		}

		latency := time.Since(began) - sent
		t.latencies[bucketOf(latency)]++
		t.max = max(t.max, latency)
	}
	return t
}
