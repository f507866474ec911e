package measure

import (
	"context"
	"fmt"
	"math/rand/v2"
	"syscall"
	"time"

	"tandem/bench/peers/system"
)

// The faults that hit a leader.
const (
	Kill  = "kill"
	Pause = "pause"
)

const (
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

func (t Trial) String() string {
	return fmt.Sprintf("%.0f ms without writes, %.0f ms without reads", t.WriteGap, t.ReadGap)
}

// history has the times of the successful probes.
type history struct{ writes, reads []time.Time }

// Failover measures one failover. It keeps writing and reading one user of an empty cluster, kills or pauses the
// leader, and waits until the store is steady again (see steadyFor).
func Failover(ctx context.Context, name string, c system.Electing, fault string) (Trial, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	endpoints, err := createProbedUser(ctx, c)
	if err != nil {
		return Trial{}, err
	}

	outcomes := make(chan outcome, 1024)
	go startProbes(ctx, endpoints, outcomes)

	h, err := awaitSteady(ctx, history{}, outcomes, time.Now().Add(rand.N(maxJitter)))
	if err != nil {
		return Trial{}, fmt.Errorf("before the fault: %w", err)
	}

	leader, err := findLeader(ctx, c)
	if err != nil {
		return Trial{}, err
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
	return Trial{System: name, Fault: fault, WriteGap: milliseconds(writeGap), ReadGap: milliseconds(readGap)}, nil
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
			case o.failed:
				continue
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
