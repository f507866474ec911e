package main

import (
	"cmp"
	"context"

	"tandem/bench/load"
	"tandem/bench/rig"
	"tandem/bench/target"
)

// fillCommand is "bench fill": it creates users.
type fillCommand struct {
	target.AccessFlags
	Target      string `help:"URL of the gateway." default:"${gateway}"`
	Users       uint64 `help:"Number of users to create." default:"1000000"`
	Accounts    bool   `help:"Use realistic accounts of about 720 bytes, which do not compress well."`
	Connections int    `help:"Number of concurrent requests." default:"64"`
	Batch       int    `help:"Users per request; 1 sends single creates instead of batches." default:"250"`
	First       uint64 `help:"Index of the first user." default:"0"`
	Seed        uint64 `help:"Random seed; the same seed creates the same users." default:"1"`
}

// Run creates the users.
func (c fillCommand) Run(ctx context.Context) error {
	service, targetErr := target.NewService("--target", c.Target, c.AccessFlags, target.DialectFlags{})
	connections, _, connectionsErr := rig.Connections(c.Connections, rig.BaseFiles)

	err := cmp.Or(targetErr,
		rig.CheckRange("--users", c.Users, 1, rig.MaxUsers),
		rig.CheckRange("--connections", c.Connections, 1, rig.MaxUsers),
		rig.CheckRange("--batch", c.Batch, 1, load.MaxBatchSize),
		connectionsErr)
	if err != nil {
		return err
	}

	return load.Fill(ctx, service, load.FillSettings{Seed: c.Seed, First: c.First, Count: c.Users, Accounts: c.Accounts,
		Connections: connections, BatchSize: c.Batch})
}
