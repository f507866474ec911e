// Package indexbench is "bench index", which measures the secondary indexes: their backfill, their queries, and how
// much they slow down writes. It measures the same for a unique constraint.
package indexbench

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
)

// Commands are the subcommands of "bench index".
type Commands struct {
	Queries queriesCommand `cmd:"" default:"withargs" help:"Fill a cluster, create both indexes under load, and measure queries by email and by group. This is the default."`
	Writes  writesCommand  `cmd:"" help:"Compare the write throughput of new clusters with no index, the email index, and both."`
	Fields  fieldsCommand  `cmd:"" help:"Measure the indexes of attributes and times: their queries' CPU time, their size, and the rate of writes."`
	Unique  uniqueCommand  `cmd:"" help:"Fill a cluster, make emails unique under load, and compare its lookups and writes with plain ones."`
}

// queriesCommand is "bench index queries".
type queriesCommand struct {
	target.AccessFlags
	Records   uint64        `help:"Number of users to create, unless the cluster has them already." default:"1000000"`
	Rest      time.Duration `help:"Pause before the backfill and before the queries, in which compactions finish." default:"5s"`
	LoadRate  float64       `name:"load-rate" help:"Operations per second of the background load (the mix crud) during the backfill." default:"500"`
	Rate      float64       `help:"Email lookups per second." default:"1000"`
	GroupRate float64       `name:"group-rate" help:"Queries by group per second: first counts of a group's users, then first pages of them." default:"50"`
	Duration  time.Duration `help:"How long each kind of query is measured." default:"20s"`
	Target    string        `aliases:"url" help:"URL of a gateway (default: start a local cluster). The created users and indexes are not removed afterwards."`
	Nodes     int           `help:"Number of nodes of the local cluster (default: 3)."`
	rig.BinFlag
	Dir   string `help:"The local cluster's data directory (default: tandem-index in the temporary directory)." type:"path"`
	Reuse bool   `help:"Start the local cluster with the data that an earlier run left in --dir."`
}

const maxRate = 100_000

// Help describes the method.
func (queriesCommand) Help() string {
	return `Building the indexes must make no request late. The queries then run in open loops, and their results are
checked. The p99 must be within 10 ms by email, and within 20 ms for a group's count and first page.`
}

// Run prints the measurements. If a response is wrong or a target is missed, it returns the verdict as an error.
func (c queriesCommand) Run(ctx context.Context) error {
	service, err := target.NewService("--target", cmp.Or(c.Target, target.LocalURL), c.AccessFlags, target.DialectFlags{})
	if err = cmp.Or(err, checkQueries(c)); err != nil {
		return err
	}

	if c.Target == "" {
		own, err := rig.Start(ctx, cluster.OwnSettings{Nodes: c.Nodes, Bin: c.Bin, Reuse: c.Reuse, Direct: true,
			Dir: rig.TempDir(c.Dir, "tandem-index")})
		if err != nil {
			return err
		}
		defer own.End()
		service.URL = own.URL
	}

	client := target.NewClient(service, connections, true, load.FillTimeout, time.Now())
	defer client.Close()

	if err = load.FillOnce(ctx, service, c.Records); err != nil {
		return err
	}
	backfilled, err := measureBackfill(ctx, c, service, client)
	if err != nil {
		return err
	}

	users, err := takeCensus(ctx, client, c.Records)
	if err = cmp.Or(err, rig.Sleep(ctx, c.Rest)); err != nil {
		return err
	}
	fmt.Printf("%-12s %d created by bench in %d groups, %d others\n", "users", users.records, workload.Groups,
		users.others)
	fmt.Printf("%-12s %s\n", "indexes", load.EnabledIndexes(service))

	verdicts := []check.Verdict{backfilled}
	for _, kind := range queryKinds(c) {
		m, err := measureQueries(ctx, client, users, kind, c.Duration)
		if err != nil {
			return err
		}

		fmt.Printf("%-12s %.0f/s: %s\n", kind.name, kind.rate, measurementText(m))
		verdicts = append(verdicts, judgeQueries(kind, m))
	}

	return check.Announce(verdicts)
}

// checkQueries reports invalid settings.
func checkQueries(c queriesCommand) error {
	if c.Target != "" && (c.Nodes != 0 || c.Bin+c.Dir != "" || c.Reuse) {
		return fmt.Errorf("%w: --nodes, --bin, --dir and --reuse are for bench's own cluster, not for --target",
			rig.ErrSettings)
	}

	return cmp.Or(
		rig.CheckRange("--records", c.Records, 1, rig.MaxUsers),
		rig.CheckDuration("--rest", c.Rest, 0, rig.MaxWait),
		rig.CheckRange("--load-rate", c.LoadRate, 1, maxRate),
		rig.CheckRange("--rate", c.Rate, 1, maxRate),
		rig.CheckRange("--group-rate", c.GroupRate, 1, maxRate),
		rig.CheckDuration("--duration", c.Duration, time.Millisecond, 10*time.Minute),
		rig.CheckNodes(cmp.Or(c.Nodes, rig.DefaultLayout.Nodes)))
}

// settle is how long requests that prepare a measurement are retried.
const settle = 30 * time.Second

// census describes the users in the cluster, from which the expected results of the queries follow.
type census struct {
	records uint64                  // the number of users generated from load.DefaultSeed
	groups  [workload.Groups]uint64 // the number of those users in each group
	others  uint64                  // the number of other users, which may have any email and group
}

// takeCensus counts the cluster's users, and computes the groups of those that load.FillOnce has created.
func takeCensus(ctx context.Context, c target.Client, records uint64) (census, error) {
	total, err := load.AwaitCount(ctx, c, time.Now().Add(settle))
	if err != nil {
		return census{}, err
	}
	if total < records {
		return census{}, fmt.Errorf("the cluster has %d users, fewer than --records %d; an earlier run may have been "+
			"interrupted while it created them", total, records)
	}

	users := census{records: records, others: total - records}
	for i := range records {
		users.groups[workload.MakeUser(load.DefaultSeed, i).Group]++
	}

	return users, nil
}

// deleteUsers deletes users by id. It ignores failures, because a user that remains is merely counted in census.others.
func deleteUsers(ctx context.Context, c target.Client, users map[string]workload.User) error {
	var deletes errgroup.Group
	deletes.SetLimit(load.Workers)
	for id := range users {
		deletes.Go(func() error {
			if ctx.Err() == nil {
				target.Send(c, workload.Operation{Kind: workload.OpDelete, User: workload.User{ID: id}}, "", 0)
			}
			return rig.Interrupted(ctx)
		})
	}
	return deletes.Wait()
}
