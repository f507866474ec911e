package indexbench

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/httpload"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/internal/cli/dev"
)

// writesCommand is "bench index writes".
type writesCommand struct {
	Rounds      int           `help:"Number of rounds; each starts a cluster for every set of indexes." default:"6"`
	Duration    time.Duration `help:"How long the creates, and then the updates, run on each cluster." default:"5s"`
	Connections int           `help:"Number of connections, each with one write in flight." default:"64"`
	Records     uint64        `help:"Number of users to create first; the updates change these." default:"50000"`
	Nodes       int           `help:"Number of nodes." default:"3"`
	rig.BinFlag
	Dir string `help:"The clusters' data directory (default: tandem-index-writes in the temporary directory)." type:"path"`
}

// variant is a set of indexes and its target: the minimum write throughput, as a share of the throughput without
// indexes.
type variant struct {
	indexes  string
	minRatio float64
}

// variants are the sets of indexes to compare; each round starts a cluster for each. The first is the baseline.
var variants = [...]variant{{"", 0}, {"email", 0.83}, {"email,group", 0.76}}

// writeKinds are the loads that each cluster gets, in order.
var writeKinds = [...]string{workload.OpCreate, workload.OpUpdate}

// Help describes the method.
func (writesCommand) Help() string {
	return `Closed loops of writes run on new clusters with and without indexes, in rotating order. The median share of
the rate without indexes must reach 0.83 with the email index, and 0.76 with both.`
}

// Run prints the throughput with each set of indexes. If one misses its target, Run returns the verdict as an error.
func (c writesCommand) Run(ctx context.Context) error {
	err := load.CheckClosedLoops(c.Rounds, c.Duration, c.Connections, c.Records, c.Nodes)
	if err != nil {
		return err
	}

	results, err := rig.Rounds(c.Rounds, len(variants), func(_, v int) ([len(writeKinds)]load.Throughput, error) {
		return measureWrites(ctx, c, variants[v].indexes)
	})
	if err != nil {
		return err
	}

	var verdicts []check.Verdict
	for k, kind := range writeKinds {
		var rounds [len(variants)][]load.Throughput
		for v, one := range variants {
			for _, result := range results[v] {
				rounds[v] = append(rounds[v], result[k])
			}
			if v > 0 {
				text, verdict := report.JudgeRatio(kind+"s with "+one.indexes, one.minRatio, rounds[0], rounds[v])
				fmt.Println(text)
				verdicts = append(verdicts, verdict)
			}
		}
	}
	return check.Announce(verdicts)
}

// measureWrites runs each kind of write in a closed loop against a new cluster.
func measureWrites(ctx context.Context, c writesCommand, indexes string) ([len(writeKinds)]load.Throughput, error) {
	var results [len(writeKinds)]load.Throughput

	dir := rig.TempDir(c.Dir, "tandem-index-writes")
	own, err := rig.Start(ctx, cluster.OwnSettings{Nodes: c.Nodes, Bin: c.Bin, Dir: dir, Indexes: indexes, Direct: true})
	if err != nil {
		return results, err
	}
	defer own.End()
	service := target.Service{URL: own.URL}

	if err := load.FillOnce(ctx, service, c.Records); err != nil {
		return results, err
	}

	for i, kind := range writeKinds {
		results[i], err = load.ClosedLoop(ctx, own.Plan, c.Connections, c.Duration,
			func(b []byte, n uint64) []byte { return appendWrite(b, kind, c.Records, n) })
		if err != nil {
			return results, fmt.Errorf("%ss: %w", kind, err)
		}

		dev.Tell("indexes %s: %.0f %ss/s, %.1f µs each, %d rejected; generator busy %.0f %%\n",
			load.EnabledIndexes(service), results[i].Rate, kind, results[i].CPU, results[i].Rejected, 100*results[i].Busy)
	}

	return results, nil
}

// appendWrite appends HTTP request number n to b. Users 0 to records-1 exist already: a create adds a user beyond them,
// and an update changes the email and the group of one of them. The JSON needs no escaping, because generated users
// contain no special characters.
func appendWrite(b []byte, kind string, records, n uint64) []byte {
	var body string
	method := "POST"

	if kind == workload.OpCreate {
		u := workload.MakeUser(load.DefaultSeed, records+n)
		body = `{"id":"` + u.ID + `","name":"` + u.Name + `","email":"` + u.Email + `","group":` +
			strconv.FormatInt(u.Group, 10) + "}"
	} else {
		method = "PUT"
		u := workload.MakeUser(load.DefaultSeed, n%records)
		pass := n / records
		group := 1 + (uint64(u.Group)+pass)%workload.Groups
		body = `{"id":"` + u.ID + `","email":"` + strconv.FormatUint(pass, 10) + "." + u.Email + `","group":` +
			strconv.FormatUint(group, 10) + "}"
	}

	return httpload.AppendWrite(b, method, body)
}
