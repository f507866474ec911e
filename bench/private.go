package main

import (
	"context"
	"fmt"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/client/httpapi"
	"tandem/internal/cli/dev"
)

// privateCommand is "bench private": it measures what leaving private attributes out costs.
type privateCommand struct {
	Rounds      int           `help:"Number of rounds; each measures both variants." default:"60"`
	Duration    time.Duration `help:"How long each variant runs in a round." default:"250ms"`
	Connections int           `help:"Number of connections, each with one read in flight." default:"64"`
	Records     uint64        `help:"Number of users." default:"10000"`
	Page        uint          `help:"Read pages of so many users instead of single ones."`
	Against     string        `help:"Make nothing private, and compare with the binaries in this directory." type:"existingdir"`
	rig.BinFlag
}

// Run alternates between both variants, and prints the ratio of their rates.
func (c privateCommand) Run(ctx context.Context) error {
	err := load.CheckClosedLoops(c.Rounds, c.Duration, c.Connections, c.Records, rig.DefaultLayout.Nodes)
	if err != nil {
		return err
	}

	name, minRatio := "reads with two private attributes against none", 0.9
	bins, secrets := []string{c.Bin}, []string{"password", "totp"}
	if c.Against != "" {
		name, minRatio = "reads without private attributes against the other binaries", 0.98
		bins, secrets = []string{c.Against, c.Bin}, nil
	}

	plans := make([]dev.Plan, len(bins))
	for i, bin := range bins {
		dir := rig.TempDir("", fmt.Sprint("tandem-private-", i))
		own, err := rig.Start(ctx, cluster.OwnSettings{Bin: bin, Dir: dir, Direct: true})
		if err != nil {
			return err
		}
		defer own.End()

		plans[i] = own.Plan
		accounts := load.FillSettings{Seed: 1, Count: c.Records, BatchSize: 50, Accounts: true}
		if err := load.Fill(ctx, target.Service{URL: own.URL}, accounts); err != nil {
			return err
		}
	}

	gateway, err := httpapi.New(httpapi.Flags{Gateway: plans[0].HTTP}, time.Minute)
	if err != nil {
		return err
	}

	results, err := rig.Rounds(c.Rounds, 2, func(_, k int) (load.Throughput, error) {
		for _, key := range secrets {
			if err := httpapi.SetPrivate(gateway, key, k == 1); err != nil {
				return load.Throughput{}, err
			}
		}
		return load.ClosedLoop(ctx, plans[k%len(plans)], c.Connections, c.Duration, func(b []byte, n uint64) []byte {
			path := "/" + workload.MakeUser(1, n%c.Records).ID
			if c.Page > 0 {
				path = fmt.Sprintf("?limit=%d&offset=%d", c.Page, n%c.Records)
			}
			return append(b, "GET /api/user"+path+" HTTP/1.1\r\nHost: tandem\r\n\r\n"...)
		})
	})
	if err != nil {
		return err
	}

	text, v := report.JudgeRatio(name, minRatio, results[0], results[1])
	fmt.Println(text)
	return check.Announce([]check.Verdict{v})
}
