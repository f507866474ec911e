package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/internal/cli/dev"
	"tandem/internal/proc"
)

// searchCommand is "bench search": it measures a search that scans all users and finds none.
type searchCommand struct {
	Records  []uint64      `help:"Numbers of users, comma-separated. Each gets its own cluster, and is compared with the first." default:"1000000"`
	Rounds   int           `help:"Number of rounds; each has one search and one export." default:"4"`
	Rate     float64       `help:"Operations per second of the load (the mix crud) beside the last searches." default:"500"`
	Duration time.Duration `help:"How long searches are repeated beside that load." default:"10s"`
	Rest     time.Duration `help:"Pause before the measurements, in which compactions finish." default:"5s"`
	rig.BinFlag
	Dir   string `help:"Directory for the clusters (default: tandem-search in the temporary directory)." type:"path"`
	Reuse bool   `help:"Start the clusters with the users that an earlier run left in --dir."`

	Postgres string `help:"Instead, compare a count and an ordered page with this PostgreSQL database, through psql. It keeps a table tandem_bench_N for each number of users." placeholder:"URL"`
}

const (
	absentText = "montgomery" // no generated user has it, but all of its letters occur

	minSearchSpeedup = 5   // the target for a search's speed, relative to an export's
	maxSearchGrowth  = 1.2 // the target for the time per user, relative to that in the first cluster
)

// Help describes the method.
func (searchCommand) Help() string {
	return `Each cluster is filled and restarted. A search asks for a text that no user has, and follows the cursor to
its end. It must be at least five times as fast as "tandem export" to the null device, make no other request
late, and take at most 1.2 times as long per user as in the first cluster. The printed peak memory includes
the block cache, which a search may fill.`
}

// Run prints the measurements. If a target is missed, it returns the verdict as an error.
func (c searchCommand) Run(ctx context.Context) error {
	err := cmp.Or(
		rig.CheckRange("--rounds", c.Rounds, 1, 1000),
		rig.CheckRange("--rate", c.Rate, 1, rig.MaxRate),
		rig.CheckDuration("--duration", c.Duration, 0, rig.MaxWait),
		rig.CheckDuration("--rest", c.Rest, 0, rig.MaxWait))
	for _, records := range c.Records {
		err = cmp.Or(err, rig.CheckRange("--records", records, 1, rig.MaxUsers))
	}
	if err == nil && len(c.Records) == 0 {
		err = fmt.Errorf("%w: --records: expected comma-separated numbers, found none", rig.ErrSettings)
	}
	if err != nil {
		return err
	}

	var verdicts []check.Verdict
	seconds := make([]float64, len(c.Records))
	for i, records := range c.Records {
		own, err := startFilled(ctx, c, records)
		if err != nil {
			return err
		}
		var speedup float64
		var beside check.Verdict
		rival, wanted := "the export", float64(minSearchSpeedup)
		if c.Postgres == "" {
			seconds[i], speedup, err = compareWithExport(ctx, c, own)
		} else {
			rival, wanted = "PostgreSQL", minPostgresSpeedup
			seconds[i], speedup, err = compareWithPostgres(ctx, c, own, records)
		}
		if err == nil {
			beside, err = searchBesideLoad(ctx, c, own)
		}
		own.End()
		if err != nil {
			return err
		}

		verdicts = append(verdicts, beside)
		if speedup < wanted {
			reason := fmt.Sprintf("%d users: the search is not %g times as fast as %s", records, wanted, rival)
			verdicts = append(verdicts, check.Verdict{Code: check.ExitAssert, Reasons: []string{reason}})
		}
		if i == 0 {
			continue
		}

		scale, growth := float64(records)/float64(c.Records[0]), seconds[i]/seconds[0]
		fmt.Printf("growth       %.3g times the users take %.1f times as long (target: at most %.3g)\n", scale, growth,
			scale*maxSearchGrowth)
		if growth > scale*maxSearchGrowth {
			reason := fmt.Sprintf("%d users: the time grows too fast", records)
			verdicts = append(verdicts, check.Verdict{Code: check.ExitAssert, Reasons: []string{reason}})
		}
	}

	return check.Announce(verdicts)
}

// startFilled fills a cluster and restarts it, so that its processes' peak memory is not that of the filling.
func startFilled(ctx context.Context, c searchCommand, records uint64) (rig.Cluster, error) {
	fmt.Printf("\nusers        %d\n", records)
	dir := filepath.Join(rig.TempDir(c.Dir, "tandem-search"), strconv.FormatUint(records, 10))
	set := cluster.OwnSettings{Bin: c.Bin, Dir: dir, Reuse: c.Reuse, Direct: true}

	own, err := rig.Start(ctx, set)
	if err != nil {
		return own, err
	}
	if c.Postgres == "" {
		err = load.FillOnce(ctx, target.Service{URL: own.URL}, records)
	} else if !c.Reuse {
		err = fillWithAccounts(ctx, c, own, records)
	}
	own.End()
	if err != nil {
		return own, err
	}

	set.Reuse = true
	own, err = rig.Start(ctx, set)
	if err != nil {
		return own, err
	}
	if err = cmp.Or(rig.AwaitSync(ctx, own.Plan.Addrs, dev.StartLimit), rig.Sleep(ctx, c.Rest)); err != nil {
		own.End()
	}
	return own, err
}

// compareWithExport prints what a first search adds to the peak memory. It then alternates between searches and
// exports, and returns the medians of a search's seconds and of its speed relative to an export's.
func compareWithExport(ctx context.Context, c searchCommand, own rig.Cluster) (seconds, speedup float64, err error) {
	before := cluster.PeakMemory(own.Plan.Dir)
	began := time.Now()
	pages, err := searchAll(ctx, own.URL)
	if err != nil {
		return 0, 0, err
	}
	fmt.Printf("first search %.2f s, %d requests\n", time.Since(began).Seconds(), pages)

	after := cluster.PeakMemory(own.Plan.Dir)
	for _, name := range slices.Sorted(maps.Keys(after)) {
		fmt.Printf("peak memory  %s: %d MiB before it, %d MiB after\n", name, before[name]>>20, after[name]>>20)
	}

	var searches, speedups []float64
	for round := range c.Rounds {
		var took [2]float64 // the seconds of the search and of the export
		for turn := range took {
			began := time.Now()
			k := (round + turn) % len(took)
			if k == 0 {
				_, err = searchAll(ctx, own.URL)
			} else {
				err = exportCommand(ctx, own).Run() // to the null device
			}
			if err != nil {
				return 0, 0, cmp.Or(rig.Interrupted(ctx), fmt.Errorf("%s: %w", [...]string{"search", "export"}[k], err))
			}
			took[k] = time.Since(began).Seconds()
		}

		searches, speedups = append(searches, took[0]), append(speedups, took[1]/took[0])
		fmt.Printf("round %-6d search %.2f s, export %.2f s\n", round+1, took[0], took[1])
	}

	speedup = report.Median(speedups)
	fmt.Printf("ratio        the search is %.1f times as fast as the export (rounds: %.1f to %.1f; target: at least %d)\n",
		speedup, slices.Min(speedups), slices.Max(speedups), minSearchSpeedup)
	return report.Median(searches), speedup, nil
}

func exportCommand(ctx context.Context, own rig.Cluster, flags ...string) *exec.Cmd {
	export := exec.CommandContext(ctx, proc.Binary(own.Plan.Bin, "tandem"), "export", "--gateway", own.URL)
	export.Args, export.Stderr = append(export.Args, flags...), os.Stderr
	return export
}

// searchBesideLoad repeats the search while the cluster is under load, and returns the verdict of that load.
func searchBesideLoad(ctx context.Context, c searchCommand, own rig.Cluster) (check.Verdict, error) {
	job := load.BackgroundJob("crud", target.Service{URL: own.URL}, c.Rate)
	job.Check = false

	_, v, err := report.Beside(ctx, "searches", job, func(ctx context.Context) error {
		for began, i := time.Now(), 0; ; i++ {
			var err error
			if c.Postgres == "" {
				_, err = searchAll(ctx, own.URL)
			} else {
				_, err = firstValue(ctx, own.URL, comparedQueries[i%len(comparedQueries)].query)
			}
			if err != nil || time.Since(began) >= c.Duration {
				return err
			}
		}
	})
	return v, err
}

// searchAll follows the cursor of a search for absentText to its end, and returns the number of pages.
func searchAll(ctx context.Context, url string) (pages int, err error) {
	c := target.NewClient(target.Service{URL: url}, 1, true, target.PageTimeout, time.Now())
	defer c.Close()

	for next := url + "/api/user?limit=1000&q=" + absentText; next != ""; pages++ {
		found, response, err := load.RetryPage(ctx, c, next)
		if err != nil {
			return pages, err
		}
		if len(found) > 0 {
			return pages, fmt.Errorf("the search for %q found %+v", absentText, found[0])
		}
		next = target.NextPage(response)
	}
	return pages, nil
}
