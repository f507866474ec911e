package measure

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"syscall"
	"time"

	"tandem/bench/peers/loop"
	"tandem/bench/peers/system"
)

// The faults that hit a leader.
const (
	Kill  = "kill"
	Pause = "pause"
)

const (
	// probeInterval is the time between probes, the requests that test availability. Probes do not wait for each other,
	// so the measured outage ends when the store can serve again, regardless of a client's timeouts and back-off.
	probeInterval = 5 * time.Millisecond
	probeTimeout  = 250 * time.Millisecond

	// A store counts as steady once it has served both writes and reads for steadyFor, with every gap between successes
	// shorter than probeTimeout.
	steadyFor = 1200 * time.Millisecond

	// The fault is injected after a random delay of up to maxJitter, the longest heartbeat interval of any system
	// (NATS). Otherwise the fault would hit at the same point between two heartbeats in every trial.
	maxJitter = time.Second

	steadyLimit = 45 * time.Second
)

// Trial is the result of one fault: the longest times without a successful write, and without a successful read.
type Trial struct {
	System   string  `json:"system"`
	Fault    string  `json:"fault"`
	WriteGap float64 `json:"writeGapMs"`
	ReadGap  float64 `json:"readGapMs"`
}

// outcome is the result of a probe (a write or a read) that got a response.
type outcome struct {
	write bool
	at    time.Time
	wrong error // set if a read returned a value that was never written
}

// history has the times of the successful probes.
type history struct{ writes, reads []time.Time }

// Failover measures one failover. It keeps writing and reading one user of an empty cluster, kills or pauses the
// leader, and waits until the store is steady again (see steadyFor).
func Failover(ctx context.Context, c system.Electing, fault string) (Trial, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	endpoints, err := c.Endpoints(ctx)
	if err != nil {
		return Trial{}, fmt.Errorf("connect: %w", err)
	}
	user := loop.SmallUser(0, 0)
	if err := endpoints[0].Create(ctx, user.ID, loop.AppendJSON(nil, user)); err != nil {
		return Trial{}, fmt.Errorf("create the user: %w", err)
	}

	outcomes := make(chan outcome, 1024)
	go startProbes(ctx, endpoints, user.ID, outcomes)

	h, err := awaitSteady(ctx, history{}, outcomes, time.Now().Add(rand.N(maxJitter)))
	if err != nil {
		return Trial{}, fmt.Errorf("before the fault: %w", err)
	}

	// Retry, because Leader fails while a replica is behind, which can happen briefly under load.
	var leader int
	err = system.Await(ctx, nil, func(ctx context.Context) (err error) {
		leader, err = c.Leader(ctx)
		return err
	})
	if err != nil {
		return Trial{}, fmt.Errorf("find the leader: %w", err)
	}

	signal := syscall.SIGKILL
	if fault == Pause {
		signal = syscall.SIGSTOP
		defer syscall.Kill(leader, syscall.SIGKILL) // a paused leader would not exit when the cluster is stopped
	}
	struck := time.Now()
	if err := syscall.Kill(leader, signal); err != nil {
		return Trial{}, fmt.Errorf("%s the leader: %w", fault, err)
	}

	h, err = awaitSteady(ctx, h, outcomes, struck)
	if err != nil {
		return Trial{}, fmt.Errorf("after the fault: %w", err)
	}

	end := h.last()
	writeGap, readGap := longestGap(h.writes, struck, end), longestGap(h.reads, struck, end)
	return Trial{Fault: fault, WriteGap: milliseconds(writeGap), ReadGap: milliseconds(readGap)}, nil
}

// startProbes starts a write and a read in every interval, at each endpoint in turn.
func startProbes(ctx context.Context, endpoints []system.Client, key string, outcomes chan<- outcome) {
	ticker := time.NewTicker(probeInterval)
	defer ticker.Stop()

	for n := 1; ; n++ {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			endpoint := endpoints[n%len(endpoints)]
			value := loop.AppendJSON(nil, loop.SmallUser(0, n))
			go probe(ctx, endpoint, key, value, true, outcomes)
			go probe(ctx, endpoint, key, value, false, outcomes)
		}
	}
}

// probe sends one write or read, without retrying. Writes overlap, so a read may return any version of the value.
func probe(ctx context.Context, c system.Client, key string, value []byte, write bool, outcomes chan<- outcome) {
	attempt, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	got := value
	var err error
	if write {
		err = c.Update(attempt, key, value)
	} else {
		got, err = c.Read(attempt, key)
	}
	if err != nil {
		return
	}

	o := outcome{write: write, at: time.Now()}
	beforeVersion := value[:bytes.LastIndexByte(value, ':')]
	if len(got) != len(value) || !bytes.HasPrefix(got, beforeVersion) {
		o.wrong = fmt.Errorf("a read returned %s, expected a version of the user %s", got, value)
	}

	select {
	case outcomes <- o:
	case <-ctx.Done():
	}
}

// awaitSteady adds outcomes to a history until the store has been steady (see steadyFor) for a period that began after
// since.
func awaitSteady(ctx context.Context, h history, outcomes <-chan outcome, since time.Time) (history, error) {
	limit := time.After(steadyLimit)

	for {
		select {
		case <-ctx.Done():
			return h, ctx.Err()
		case <-limit:
			return h, fmt.Errorf("writes and reads still do not succeed steadily after %v", steadyLimit)
		case o := <-outcomes:
			switch {
			case o.wrong != nil:
				return h, o.wrong
			case o.write:
				h.writes = append(h.writes, o.at)
			default:
				h.reads = append(h.reads, o.at)
			}

			from := o.at.Add(-steadyFor)
			if from.After(since) && max(longestGap(h.writes, from, o.at), longestGap(h.reads, from, o.at)) < probeTimeout {
				return h, nil
			}
		}
	}
}

// last returns the time of the last successful write or read. The history must have at least one of each.
func (h history) last() time.Time {
	write, read := h.writes[len(h.writes)-1], h.reads[len(h.reads)-1]
	if write.After(read) {
		return write
	}
	return read
}

// longestGap returns the longest time without a success, up to end. It considers only gaps that end after from, but
// includes their part before from. If there is no earlier success, the first gap begins at from.
func longestGap(successes []time.Time, from, end time.Time) time.Duration {
	var longest time.Duration
	for i := len(successes) - 1; i >= 0 && end.After(from); i-- {
		longest = max(longest, end.Sub(successes[i]))
		end = successes[i]
	}
	return max(longest, end.Sub(from))
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
