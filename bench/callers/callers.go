// Package callers loads a cluster in closed loops through package client, as an application would.
//
// A round is that of bench/peers/measure, with the same users and checks. The two cannot share code, because
// bench/peers is a module that must not depend on this one.
package callers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"tandem/client"
)

// The operations of a round.
const (
	Update = "update"
	Read   = "read"
	Create = "create"
)

const (
	// rest is the pause before each measurement, in which the replicas catch up.
	rest = 200 * time.Millisecond

	// Users have a fixed size: 97 bytes as JSON. A user's group is its version.
	name         = "Ada Lovelace"
	email        = "ada.lovelace@example.org"
	versionCount = 900_000
	firstVersion = 100_000

	// A round's ids start at a random multiple of idsPerRound, so that rounds can follow each other on one cluster.
	firstID     = 1_000_000_000
	idsPerRound = 10_000_000
	idRanges    = 899
)

// Load describes a round.
type Load struct {
	Target     string        `help:"URL of the nodes or gateways." default:"tandem://127.0.0.1:7400"`
	CertDir    string        `help:"Directory with a certificate of the role client, for TLS." type:"existingdir"`
	Callers    int           `help:"Number of goroutines, each with one request in flight." default:"64"`
	Clients    int           `help:"Number of separate clients, among which the callers are divided." default:"1"`
	Users      int           `help:"Number of users that are created first, to be updated and read." default:"20000"`
	Operations []string      `help:"Operations to measure, in order." enum:"update,read,create" default:"update,read,create"`
	Duration   time.Duration `help:"How long each operation is measured. The warm-up takes half as long." default:"3s"`
	Servers    []int         `help:"Process ids of the servers, to measure their CPU time." placeholder:"PID"`
}

// phase is a period in which all callers repeat one operation.
type phase struct {
	operation string
	duration  time.Duration
	clients   []*client.Client
	callers   int
	base      int // the id of user 0

	// Creates use the users from first up to, but not including, last.
	first, last int

	// versions has the current version of each user that is updated and read. Caller i of n writes only the users i,
	// i+n and so on, so the callers need no lock and the last write to each user is known.
	versions []int
}

// Run creates the users, warms up with updates, and returns a sample for each operation. The users stay in the cluster.
func Run(ctx context.Context, load Load) ([]Sample, error) {
	if load.Clients < 1 || load.Callers < load.Clients || load.Users < load.Callers || load.Duration <= 0 {
		return nil, errors.New("expected 1 ≤ --clients ≤ --callers ≤ --users, and a positive --duration")
	}

	p := phase{callers: load.Callers, base: firstID + idsPerRound*rand.IntN(idRanges), last: math.MaxInt,
		versions: make([]int, load.Users)}
	for range load.Clients {
		c, err := client.Connect(ctx, load.Target, client.Options{CertDir: load.CertDir})
		if err != nil {
			return nil, err
		}
		defer c.Close()
		p.clients = append(p.clients, c)
	}

	fill, warmUp := p, p
	fill.operation, fill.duration = Create, math.MaxInt64
	fill.last = load.Users
	warmUp.operation, warmUp.duration = Update, load.Duration/2
	for _, p := range []phase{fill, warmUp} {
		s, err := measure(ctx, p, load.Servers)
		if err != nil || s.Failed > 0 {
			return nil, cmp.Or(err, fmt.Errorf("%w: %d %ss failed: %s", ErrWarmUp, s.Failed, s.Operation, s.Failure))
		}
	}

	var samples []Sample
	p.duration, p.first = load.Duration, load.Users
	for _, p.operation = range load.Operations {
		time.Sleep(rest)
		s, err := measure(ctx, p, load.Servers)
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

	tallies := make([]tally, p.callers)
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

	c := p.clients[i%len(p.clients)]
	owned := (len(p.versions) - i + p.callers - 1) / p.callers

	t := tally{latencies: map[int]int{}}
	for next := p.first + i; next < p.last && ctx.Err() == nil; next += p.callers {
		sent := time.Since(began)
		if sent >= p.duration {
			break
		}

		user, version := next, 0
		switch p.operation {
		case Update:
			user = i + p.callers*rand.IntN(owned)
			p.versions[user]++
			version = p.versions[user]
		case Read:
			user = rand.IntN(len(p.versions))
			version = p.versions[user]
		}

		want := client.User{ID: "bench-" + strconv.Itoa(p.base+user), Name: name, Email: email,
			Group: int64(firstVersion + version%versionCount)}
		if err := send(ctx, c, p.operation, want); err != nil {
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

// send performs an operation, and checks that it returns the user want. An update sends all fields, as over REST.
func send(ctx context.Context, c *client.Client, operation string, want client.User) (err error) {
	var got client.User
	switch operation {
	case Create:
		got, err = c.Create(ctx, want)
	case Update:
		got, err = c.Update(ctx, want.ID, client.Patch{Name: &want.Name, Email: &want.Email, Group: &want.Group})
	case Read:
		got, err = c.Get(ctx, want.ID)
	}

	if err == nil && (got.ID != want.ID || got.Name != want.Name || got.Email != want.Email || got.Group != want.Group) {
		return fmt.Errorf("got %+v, want %+v", got, want)
	}
	return err
}
