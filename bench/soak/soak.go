package soak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/rig"
	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/client/httpapi"
	"tandem/shard"
)

// Command is "bench soak".
type Command struct {
	Duration    time.Duration `help:"No round begins after this time. A run has at least four rounds, one for each change of the nodes." default:"2m"`
	Seed        uint64        `help:"Seed of the users, operations and faults." default:"1"`
	Rate        float64       `help:"Operations per second of the load." default:"150"`
	Records     uint64        `help:"Number of users that each round creates first." default:"1000"`
	Round       time.Duration `help:"How long each round injects faults." default:"15s"`
	SyncTimeout time.Duration `name:"sync-timeout" help:"How long the cluster may take to recover, and a feature to finish." default:"3m"`
	rig.BinFlag
	Out string `help:"Directory for the cluster, its logs and its backup." default:"results/soak" type:"path"`
}

const (
	shards         = 12 // half the default, so that a change of the nodes fits into a round
	diskBytes      = 160 << 20
	requestTimeout = 10 * time.Second // outlasts the gateway's retries
)

// settings is the environment of the cluster's processes. All timeouts stay at their defaults.
var settings = []string{
	"TANDEM_SCRUB_EVERY=10s",
	"TANDEM_EVENT_RETENTION=2m",
	"TANDEM_REPAIR_MB=1", // so that a repair lasts long enough for the next fault to hit it
	"TANDEM_TABLE_KB=64",
	cluster.DiskSizeVariable + "=" + strconv.Itoa(diskBytes>>20),
}

// Help describes the method.
func (Command) Help() string {
	return `Each round adds, drains or replaces a node, and injects kills, pauses, power losses, full disks and wipes,
within the cluster's guarantees. Meanwhile it uses attributes, unique values, indexes, searches, the feed,
an aggregator, a backup, scrubs and purges. Then the cluster must become healthy, and each feature must
agree with the users that are read back, also after a restore and an undo. The disk faults need a C compiler.

Latency is not judged, so the machine may be busy. But a request of the load may fail only if the gateway is
down or several faults overlap. Otherwise the run exits with 2.

It exits with 3 at the first failed check, or if a feature never succeeded. The cluster's directory
under --out then has the logs, the data, and the faults' times in faults.txt. A seed repeats the users and
the random choices, but not the timing.`
}

// Run starts a cluster, and plays rounds on it until the time is up or something is wrong.
func (c Command) Run(ctx context.Context) error {
	err := cmp.Or(
		rig.CheckDuration("--duration", c.Duration, 0, rig.MaxRunTime),
		rig.CheckRange("--rate", c.Rate, 1, rig.MaxRate),
		rig.CheckRange("--records", c.Records, 1, rig.MaxUsers),
		rig.CheckDuration("--round", c.Round, 0, rig.MaxWait),
		rig.CheckDuration("--sync-timeout", c.SyncTimeout, time.Nanosecond, rig.MaxWait))
	if err != nil {
		return err
	}
	if err = dev.CheckWritableDir("--out", c.Out); err != nil {
		return err
	}

	constraints := workload.Constraints(workload.Workload{Arrays: true})
	own, err := rig.Start(ctx, cluster.OwnSettings{Nodes: shard.MinNodes, Shards: shards, Bin: c.Bin,
		Dir: filepath.Join(c.Out, "cluster"), Indexes: strings.Join(append(indexNames(), constraints), ","),
		Env: settings, Disks: true, Direct: true})
	if err != nil {
		return err
	}
	defer own.End()

	gateway, err := httpapi.New(httpapi.Flags{Gateway: own.URL}, requestTimeout)
	if err != nil {
		return err
	}
	diary, err := os.Create(filepath.Join(own.Plan.Dir, "faults.txt"))
	if err != nil {
		return err
	}
	defer diary.Close()

	s := scene{Command: c, gateway: gateway, did: counts{}, logged: map[string]int64{}, failures: &check.Failures{},
		dropped: map[string]bool{}, diary: log.New(diary, "", log.LstdFlags|log.Lmicroseconds),
		site: cluster.Site{Plan: own.Plan, Do: own.Do, Limit: c.SyncTimeout}}
	s.ctx, s.fail = context.WithCancelCause(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() { s.fail(dev.ErrInterrupted) })

	// End the run when a process exits that no fault has killed.
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for rig.Sleep(s.ctx, pollInterval) == nil {
			if err := own.Died(); err != nil {
				s.fail(err)
			}
		}
	})

	began := time.Now()
	var kept generations
	for ; s.ctx.Err() == nil && (s.round < len(changes) || time.Since(began) < c.Duration); s.round++ {
		kept, s.settled, err = turnOver(s, kept)
		if err == nil {
			s.metas, err = listMetas(s, s.gateway)
		}
		var added users
		var runs []featureRun
		if err == nil {
			added, runs, err = playRound(s)
			kept = append(kept, added)
		}

		all := maps.Clone(s.settled)
		maps.Copy(all, added)
		for i, run := range runs {
			if err == nil && run.check != nil {
				if err = run.check(all); err != nil {
					err = fmt.Errorf("%s: %w", features[i].name, err)
				}
			}
			for name, n := range run.did {
				s.did[name] += n
			}
		}
		if err != nil {
			s.fail(fmt.Errorf("round %d: %w", s.round+1, err))
		} else if s.ctx.Err() == nil {
			fmt.Printf("round %d passed after %v\n", s.round+1, time.Since(began).Round(time.Second))
		}
	}
	s.fail(errFinished)
	watcher.Wait()

	v := conclude(context.Cause(s.ctx), s.did)
	if v.Code == check.ExitPass && s.failures.Forbidden > 0 {
		v = check.FailuresVerdict(*s.failures)
	}
	if v.Code == check.ExitWrong || v.Code == check.ExitBudget {
		saveStatus(s)
		v.Summary += fmt.Sprintf("\nseed %d; the logs, data, status and faults.txt are in %s", c.Seed, own.Plan.Dir)
	}
	fmt.Print(describe(s.did), check.FailuresText(*s.failures), v.Summary, "\n")
	return check.ErrorOf(v, nil)
}

// errFinished ends a run in which nothing has failed.
var errFinished = errors.New("finished")

// conclude returns the verdict of a run that ended for the given cause.
func conclude(cause error, did counts) check.Verdict {
	switch {
	case errors.Is(cause, dev.ErrInterrupted):
		return check.Verdict{Code: check.ExitUsage, Summary: "the run ended early; no check had failed until then"}
	case errors.Is(cause, cluster.ErrOwn):
		return check.Verdict{Code: check.ExitLagged, Summary: "NOT JUDGED: " + cause.Error()}
	case !errors.Is(cause, errFinished):
		return check.Verdict{Code: check.ExitWrong, Summary: "FAIL: " + cause.Error()}
	}

	never := slices.DeleteFunc(required(), func(name string) bool { return did[name] > 0 })
	if len(never) > 0 {
		return check.Verdict{Code: check.ExitWrong, Summary: "FAIL: never succeeded: " + strings.Join(never, ", ")}
	}
	return check.Verdict{Summary: "PASS: all data was right, no process crashed, and the cluster always recovered"}
}

// required returns the counts that must not stay 0.
func required() []string {
	names := []string{didWrite, didRead, didRefuse, didFind}
	for _, f := range features {
		names = append(names, f.counts...)
	}
	return names
}

// describe lists how often each feature succeeded, and how often each fault was injected.
func describe(did counts) string {
	var b strings.Builder
	b.WriteString("\nfeatures\n")
	for _, name := range required() {
		fmt.Fprintf(&b, "%9d  %s\n", did[name], name)
	}

	b.WriteString("faults\n")
	for _, f := range faults {
		fmt.Fprintf(&b, "%9d  %s\n", did[f.name], f.name)
	}
	fmt.Fprintf(&b, "%9d  %s\n\n", did[didOverlap], didOverlap)

	return b.String()
}

// saveStatus stores what the running processes report, because stopping them changes it. A process that does not
// respond leaves an empty file.
func saveStatus(s scene) {
	for name, addr := range dev.Listening(s.site.Plan.Dir) {
		var text string
		if addr == s.site.Plan.HTTP {
			text, _, _ = httpapi.Status(s.gateway)
		} else {
			for _, command := range []string{"STATUS", "NODES", "VIEW", "SHARDS", "MOVES"} {
				line, _ := dev.Query(addr, command)
				text += line + "\n"
			}
		}

		if err := os.WriteFile(filepath.Join(s.site.Plan.Dir, name+".status"), []byte(text), 0o644); err != nil {
			dev.Warn("%v\n", err)
		}
	}
}
