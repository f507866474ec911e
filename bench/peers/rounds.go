package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"tandem/bench/peers/loop"
	"tandem/bench/peers/measure"
	"tandem/bench/peers/system"
)

// allowance is the time that a cluster gets in addition to its periods of load. A cluster that takes longer counts as
// stuck.
const allowance = 5 * time.Minute

// plan is what all rounds and trials share. The systems take turns: each round and each trial gets a new cluster, and
// only one cluster runs at a time, so that neither idle heartbeats nor earlier work disturb a measurement.
type plan struct {
	Systems  []system.System
	Site     system.Site // each cluster gets a new directory below Site.Dir
	Files    string      // a directory for the files of the jobs, which outlast a cluster
	Progress io.Writer

	ClientEnv []string // gives a System.Program the settings that the other clients have in this process
}

// runRounds measures every system once in each round, under one load.
func runRounds(ctx context.Context, p plan, load measure.Load, rounds int) ([]loop.Sample, error) {
	systems := slices.DeleteFunc(slices.Clone(p.Systems), func(s system.System) bool {
		lacksSignUps := load.SignUps && !s.UniqueEmails
		lacksCounter := load.Counter && !s.Increments
		lacksJobs := load.Jobs && !s.Jobs
		return s.FailoverOnly || lacksSignUps || lacksCounter || lacksJobs
	})
	p.Site.UniqueEmails = load.SignUps || (load.Jobs && !load.Restore) // a restore must bring the constraint along
	limit := allowance + 4*load.Duration + load.ReadDuration
	if load.Jobs {
		limit += time.Duration(load.Users) * time.Millisecond
	}

	var all []loop.Sample
	for round := range rounds {
		for _, s := range rotate(systems, round) {
			var samples []loop.Sample
			err := withCluster(ctx, s, p.Site, limit, func(ctx context.Context, c system.Cluster, dir string) (err error) {
				load.UpdatesOnly, load.Dir = s.UpdatesOnly, dir
				switch {
				case load.Jobs:
					samples, err = measure.Jobs(ctx, c, load, filepath.Join(p.Files, s.Name))
				case s.Program != "":
					samples, err = measure.ThroughputOf(ctx, s.Program, p.ClientEnv, system.DirectURL(p.Site), c, load)
				default:
					samples, err = measure.Throughput(ctx, c, load)
				}
				return err
			})
			if err != nil {
				return all, fmt.Errorf("%s, %d callers, round %d: %w", s.Name, load.Callers, round+1, err)
			}

			line := fmt.Sprintf("%d callers, round %d of %d, %s:", load.Callers, round+1, rounds, s.Name)
			for _, sample := range samples {
				sample.System, sample.Round = s.Name, round+1
				sample.Callers = load.Callers
				if load.SignUps {
					sample.Operation = measure.SignUp
				}
				all = append(all, sample)
				if load.Jobs {
					line += fmt.Sprintf(" %s %.3g s", sample.Operation, 1/sample.Rate)
				} else {
					line += fmt.Sprintf(" %.0f %ss/s", sample.Rate, sample.Operation)
				}
			}
			fmt.Fprintln(p.Progress, line)
		}
	}
	return all, nil
}

// runTrials tries each fault on every system several times.
func runTrials[Fault, Trial any](ctx context.Context, p plan, times int, faults []Fault,
	try func(ctx context.Context, name string, c system.Electing, f Fault) (Trial, error),
) ([]Trial, error) {
	systems := slices.DeleteFunc(slices.Clone(p.Systems), func(s system.System) bool { return s.ThroughputOnly })

	var all []Trial
	for n := range times * len(faults) {
		number, fault := n/len(faults)+1, faults[n%len(faults)]

		for _, s := range rotate(systems, n) {
			var trial Trial
			err := withCluster(ctx, s, p.Site, allowance, func(ctx context.Context, c system.Cluster, _ string) (err error) {
				trial, err = try(ctx, s.Name, c.(system.Electing), fault)
				return err
			})
			if err != nil {
				return nil, fmt.Errorf("%s, %v %d: %w", s.Name, fault, number, err)
			}

			all = append(all, trial)
			fmt.Fprintf(p.Progress, "%v %d of %d, %s: %v\n", fault, number, times, s.Name, trial)
		}
	}
	return all, nil
}

// rotate returns the systems in their order for a round. Rotating gives each system each position equally often.
func rotate(systems []system.System, round int) []system.System {
	first := round % max(1, len(systems))
	return slices.Concat(systems[first:], systems[:first])
}

// withCluster starts a cluster, uses it for at most limit, and removes it.
func withCluster(ctx context.Context, s system.System, at system.Site, limit time.Duration,
	use func(ctx context.Context, c system.Cluster, dir string) error,
) error {
	if err := system.CheckPorts(at); err != nil {
		return err
	}

	dir, err := os.MkdirTemp(at.Dir, s.Name+"-")
	if err != nil {
		return err
	}
	defer syscall.Sync() // flush the removal now, so that it does not slow down the next cluster's syncs
	defer os.RemoveAll(dir)

	at.Dir = dir
	ctx, cancel := context.WithTimeout(ctx, limit)
	cluster, processes, err := s.Start(ctx, s.Binary, at)
	defer system.Stop(processes)
	defer cancel() // runs before Stop, so the connections close before the servers exit
	if err != nil {
		return fmt.Errorf("start: %w", err)
	}

	return use(ctx, cluster, dir)
}
