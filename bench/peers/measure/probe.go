package measure

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"tandem/bench/peers/loop"
	"tandem/bench/peers/system"
)

const (
	// probeInterval is the time between probes, the requests that test availability. Probes do not wait for each other,
	// so the measured outage ends when the store can serve again, regardless of a client's timeouts and back-off.
	probeInterval = 5 * time.Millisecond
	probeTimeout  = 250 * time.Millisecond
)

// outcome is the result of a probe (a write or a read).
type outcome struct {
	write    bool
	sent, at time.Time
	failed   bool  // it got an error, or timed out
	wrong    error // set if a read returned a value that was never written
}

// createProbedUser creates the only user of an empty cluster, and returns the cluster's endpoints.
func createProbedUser(ctx context.Context, c system.Electing) ([]system.Endpoint, error) {
	endpoints, err := c.Endpoints(ctx)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}

	user := loop.SmallUser(0, 0)
	if err := endpoints[0].Create(ctx, user.ID, loop.AppendJSON(nil, user)); err != nil {
		return nil, fmt.Errorf("create the user: %w", err)
	}
	return endpoints, nil
}

// findLeader retries, because Leader fails while a replica is behind, which can happen briefly under load.
func findLeader(ctx context.Context, c system.Electing) (pid int, err error) {
	err = system.Await(ctx, nil, func(ctx context.Context) (err error) {
		pid, err = c.Leader(ctx)
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("find the leader: %w", err)
	}
	return pid, nil
}

// startProbes starts a write and a read in every interval, at each endpoint in turn.
func startProbes(ctx context.Context, endpoints []system.Endpoint, outcomes chan<- outcome) {
	ticker := time.NewTicker(probeInterval)
	defer ticker.Stop()

	for n := 1; ; n++ {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			endpoint := endpoints[n%len(endpoints)]
			user := loop.SmallUser(0, n)
			value := loop.AppendJSON(nil, user)
			go probe(ctx, endpoint, user.ID, value, true, outcomes)
			go probe(ctx, endpoint, user.ID, value, false, outcomes)
		}
	}
}

// probe sends one write or read, without retrying. Writes overlap, so a read may return any version of the value.
func probe(ctx context.Context, c system.Client, key string, value []byte, write bool, outcomes chan<- outcome) {
	attempt, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	sent, got := time.Now(), value
	var err error
	if write {
		err = c.Update(attempt, key, value)
	} else {
		got, err = c.Read(attempt, key)
	}

	o := outcome{write: write, sent: sent, at: time.Now(), failed: err != nil}
	beforeVersion := value[:bytes.LastIndexByte(value, ':')]
	isVersion := len(got) == len(value) && bytes.HasPrefix(got, beforeVersion)
	if !o.failed && !isVersion {
		o.wrong = fmt.Errorf("a read returned %s, expected a version of the user %s", got, value)
	}

	select {
	case outcomes <- o:
	case <-ctx.Done():
	}
}
