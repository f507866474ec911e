package measure

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"syscall"
	"time"

	"tandem/bench/peers/system"
)

// Sickness is a cycle in which a process is stopped and then runs. Signals affect every system alike, and need no root.
type Sickness struct {
	Name             string
	Stopped, Running time.Duration
}

func (s Sickness) String() string { return s.Name }

// Sicknesses are the two of "make sickness" that need neither a proxy nor a hook in the server. The list is read-only.
var Sicknesses = []Sickness{
	{"freezes", 500 * time.Millisecond, 500 * time.Millisecond},
	{"starved", 180 * time.Millisecond, 20 * time.Millisecond},
}

const sickFor = 8 * time.Second

// SickTrial describes the probes that were sent while a node was sick, from its first moment on.
type SickTrial struct {
	System   string  `json:"system"`
	Sickness string  `json:"sickness"`
	Writes   Service `json:"writes"`
	Reads    Service `json:"reads"`
}

func (t SickTrial) String() string {
	return fmt.Sprintf("%.1f %% of writes and %.1f %% of reads late", t.Writes.Late, t.Reads.Late)
}

// Service is how well one kind of probe was served.
type Service struct {
	Late   float64 `json:"latePercent"` // the share that did not succeed within probeTimeout
	Median float64 `json:"medianMs"`    // a late probe counts as probeTimeout
}

// Sick keeps writing and reading one user of an empty cluster, and makes the leader sick.
//
// No probe is sent to that process itself. Tandem's callers reach a gateway that is well, so those of its peers must
// not be charged for calling the sick server.
func Sick(ctx context.Context, name string, c system.Electing, s Sickness) (SickTrial, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	endpoints, err := createProbedUser(ctx, c)
	if err != nil {
		return SickTrial{}, err
	}
	leader, err := findLeader(ctx, c)
	if err != nil {
		return SickTrial{}, err
	}

	well := slices.DeleteFunc(endpoints, func(e system.Endpoint) bool { return e.PID == leader })
	outcomes := make(chan outcome, 1024)
	go startProbes(ctx, well, outcomes)
	if _, err := awaitSteady(ctx, history{}, outcomes, time.Now()); err != nil {
		return SickTrial{}, fmt.Errorf("before the sickness: %w", err)
	}

	began, cured := time.Now(), make(chan error, 1)
	go func() { cured <- afflict(ctx, leader, s, began.Add(sickFor+probeTimeout)) }()
	trial, err := observe(ctx, outcomes, began, began.Add(sickFor))
	trial.System, trial.Sickness = name, s.Name
	return trial, cmp.Or(<-cured, err)
}

// afflict stops and continues a process in turn, until end. It leaves the process running, so that it can exit.
func afflict(ctx context.Context, pid int, s Sickness, end time.Time) error {
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()

	for ctx.Err() == nil {
		stopErr := syscall.Kill(pid, syscall.SIGSTOP)
		_ = system.Sleep(ctx, s.Stopped) // the loop's condition notices the end
		if err := cmp.Or(stopErr, syscall.Kill(pid, syscall.SIGCONT)); err != nil {
			return fmt.Errorf("signal the leader: %w", err)
		}
		_ = system.Sleep(ctx, s.Running)
	}
	return nil
}

// observe summarizes the probes that are sent between two times.
func observe(ctx context.Context, outcomes <-chan outcome, from, to time.Time) (SickTrial, error) {
	latencies := map[bool][]float64{} // by outcome.write
	allEnded := time.After(time.Until(to) + 2*probeTimeout)

	for {
		select {
		case <-ctx.Done():
			return SickTrial{}, ctx.Err()
		case <-allEnded:
			return SickTrial{Writes: serviceOf(latencies[true]), Reads: serviceOf(latencies[false])}, nil
		case o := <-outcomes:
			if o.wrong != nil {
				return SickTrial{}, o.wrong
			}
			if o.sent.Before(from) || !o.sent.Before(to) {
				continue
			}

			latency := min(o.at.Sub(o.sent), probeTimeout)
			if o.failed {
				latency = probeTimeout
			}
			latencies[o.write] = append(latencies[o.write], milliseconds(latency))
		}
	}
}

func serviceOf(latencies []float64) Service {
	late := slices.DeleteFunc(slices.Clone(latencies), func(ms float64) bool { return ms < milliseconds(probeTimeout) })
	return Service{Late: 100 * float64(len(late)) / float64(max(1, len(latencies))), Median: spreadOf(latencies).Median}
}

// writeSickness has a row for each sickness and system that was tried.
func writeSickness(w io.Writer, systems []SystemInfo, trials []SickTrial) {
	fmt.Fprintln(w, "sickness\tsystem\tlate writes, %\tmin–max\tp50 ms\tlate reads, %\tmin–max\tp50 ms\t")

	for _, sickness := range Sicknesses {
		for _, s := range systems {
			var writes, reads []Service
			for _, t := range trials {
				if t.System == s.Name && t.Sickness == sickness.Name {
					writes, reads = append(writes, t.Writes), append(reads, t.Reads)
				}
			}
			if len(writes) > 0 {
				fmt.Fprintf(w, "%s\t%s\t%s\t%s\t\n", sickness.Name, s.Name, serviceCells(writes, ""),
					serviceCells(reads, mark(s, true)))
			}
		}
	}
}

// serviceCells returns three cells of a table, which summarize several trials.
func serviceCells(trials []Service, mark string) string {
	var shares, medians []float64
	for _, s := range trials {
		shares, medians = append(shares, s.Late), append(medians, s.Median)
	}

	late := spreadOf(shares)
	return fmt.Sprintf("%.1f%s\t%.1f–%.1f\t%.1f", late.Median, mark, late.Min, late.Max, spreadOf(medians).Median)
}
