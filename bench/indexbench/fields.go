package indexbench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/httpload"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/client/httpapi"
	"tandem/gateway/api"
	"tandem/shard"
)

// fieldsCommand is "bench index fields".
type fieldsCommand struct {
	Records     uint64        `help:"Number of accounts. The queries also run among a tenth of them." default:"300000"`
	Rounds      int           `help:"Number of rounds, after one to warm up." default:"5"`
	Queries     int           `help:"Number of queries of each kind in a round." default:"400"`
	Duration    time.Duration `help:"How long each kind of write runs in a round." default:"1s"`
	Connections int           `help:"Number of connections, each with one write in flight." default:"64"`
	Rest        time.Duration `help:"Pause before the queries and before the writes, in which compactions finish." default:"5s"`
	rig.BinFlag
	Baseline string `help:"Directory of other binaries, such as an earlier release's, to compare the writes without an index with." type:"path" placeholder:"BIN"`
	Dir      string `help:"The clusters' data directory (default: tandem-index-fields in the temporary directory)." type:"path"`
}

const (
	writtenIndex = "attributes.org"  // the only one that is kept for the writes
	sharedIndex  = "attributes.plan" // has three values
	fieldIndexes = "group,created,attributes.teams,attributes.expires," + sharedIndex + "," + writtenIndex

	maxGrowth      = 1.5
	maxSharedBytes = 60
	minWriteRatio  = 0.85
	minOfBaseline  = 0.95 // "no slower", within the noise of such rounds
)

// Help describes the method.
func (fieldsCommand) Help() string {
	return `Two clusters get realistic accounts, one of them a tenth as many. Queries run one at a time, in rotating order.
Each must have the right users and come from an index. Their median CPU time, of all servers, may grow by 1.5
with the users. Compared with 30 members by group, it may be:

  2   times as much for 30 members by an attribute, or by an array's element
  5   times as much for the 20 newest, a later page of them, and the 30 users that have expired

After a purge, the index of an attribute with three values may take 60 bytes per user on both replicas.
Creates and updates with one index must reach 0.85 of their rate with none, and those 0.95 of --baseline's.`
}

// Run prints the measurements. If a response is wrong or a target is missed, it returns the verdict as an error.
func (c fieldsCommand) Run(ctx context.Context) error {
	err := cmp.Or(
		rig.CheckRange("--records", c.Records, 1000, rig.MaxUsers),
		load.CheckClosedLoops(c.Rounds, c.Duration, c.Connections, c.Records, rig.DefaultLayout.Nodes),
		rig.CheckRange("--queries", c.Queries, 1, maxRate),
		rig.CheckDuration("--rest", c.Rest, 0, rig.MaxWait))
	if err != nil {
		return err
	}

	// The smaller cluster later gets the other users and loses its indexes, which saves filling a further one.
	sets := []cluster.OwnSettings{{Bin: c.Bin, Indexes: fieldIndexes}, {Bin: c.Bin, Indexes: fieldIndexes}}
	if c.Baseline != "" {
		sets = append(sets, cluster.OwnSettings{Bin: c.Baseline})
	}
	sites := make([]site, len(sets))
	for i, set := range sets {
		set.Dir, set.Direct = filepath.Join(rig.TempDir(c.Dir, "tandem-index-fields"), fmt.Sprint(i)), true
		own, err := rig.Start(ctx, set)
		if err != nil {
			return err
		}
		defer own.End()

		gateway, _ := httpapi.New(httpapi.Flags{Gateway: own.URL}, settle) // the URL is valid
		sites[i] = site{Cluster: own, gateway: httpapi.WithContext(ctx, gateway)}
	}
	all, tenth := &sites[0], &sites[1]

	if err = cmp.Or(fillTo(ctx, all, c.Records), fillTo(ctx, tenth, c.Records/10), rig.Sleep(ctx, c.Rest)); err != nil {
		return err
	}
	verdicts, err := compareQueries(ctx, c, [2]site{*tenth, *all})
	if errors.Is(err, errWrong) {
		return check.Announce([]check.Verdict{{Code: check.ExitWrong, Reasons: []string{err.Error()}}})
	}

	err = cmp.Or(err, dropIndexes(*tenth, ""))
	for i := 1; i < len(sites) && err == nil; i++ {
		err = fillTo(ctx, &sites[i], c.Records)
	}
	if err != nil {
		return err
	}
	if err = compact(ctx, sites); err != nil {
		return err
	}
	space, err := judgeSpace(*all)
	if err = cmp.Or(err, dropIndexes(*all, writtenIndex), rig.Sleep(ctx, c.Rest)); err != nil {
		return err
	}

	writes, err := compareWrites(ctx, c, sites)
	if err != nil {
		return err
	}
	return check.Announce(slices.Concat(verdicts, space, writes))
}

// site is a cluster that has the accounts from 0 to users-1.
type site struct {
	rig.Cluster
	gateway httpapi.Client
	users   uint64
}

func fillTo(ctx context.Context, s *site, users uint64) error {
	set := load.FillSettings{First: s.users, Count: users - s.users, Make: makeMember}
	s.users = users
	return load.Fill(ctx, target.Service{URL: s.URL}, set)
}

func dropIndexes(s site, except string) error {
	for name := range strings.SplitSeq(fieldIndexes, ",") {
		if name == except {
			continue
		}
		if _, err := httpapi.DropIndex(s.gateway, name); err != nil {
			return fmt.Errorf("drop %s: %w", name, err)
		}
	}
	return nil
}

// compact purges all clusters at once, because most of a purge is waiting. Their writes then begin on equal terms.
func compact(ctx context.Context, sites []site) error {
	for pending := slices.Clone(sites); len(pending) > 0; {
		s := pending[0]
		pending = pending[1:]
		result, err := httpapi.Purge(s.gateway, "bench")
		if err = cmp.Or(err, rig.Sleep(ctx, pollInterval)); err != nil {
			return err
		}

		for _, node := range result.Nodes {
			if node.State == shard.PurgeFailed {
				return fmt.Errorf("purge %s: %s", node.Name, node.Detail)
			}
		}
		if slices.ContainsFunc(result.Nodes, func(node api.NodePurge) bool { return node.State != shard.PurgeDone }) {
			pending = append(pending, s)
		}
	}
	return nil
}

// judgeSpace prints the size of each index.
func judgeSpace(s site) ([]check.Verdict, error) {
	list, err := httpapi.Indexes(s.gateway)
	if err != nil {
		return nil, err
	}

	perUser := map[string]float64{}
	for _, index := range list.Indexes {
		if index.State == api.IndexReady {
			perUser[index.Name] = float64(index.Bytes) / float64(s.users)
			fmt.Printf("%-20s %.1f bytes per user on both replicas\n", index.Name, perUser[index.Name])
		}
	}
	if perUser[sharedIndex] == 0 {
		return nil, fmt.Errorf("no size is reported for %s: %+v", sharedIndex, list.Indexes)
	}
	return []check.Verdict{atMost("bytes per user of "+sharedIndex, maxSharedBytes, perUser[sharedIndex])}, nil
}

// atMost prints the median of some rounds with its target, and returns the verdict.
func atMost(name string, limit float64, rounds ...float64) (v check.Verdict) {
	median, word := report.Median(rounds), "met"
	if !(median <= limit) { // too few queries for a tick of the CPU clock give NaN
		v, word = check.Verdict{Code: check.ExitAssert, Reasons: []string{name + ": above the target"}}, "MISSED"
	}
	fmt.Printf("  %s: %.2f (%.2f to %.2f; target %v): %s\n", name, median, slices.Min(rounds), slices.Max(rounds), limit,
		word)
	return v
}

// compareWrites compares the sites with one index, with none, and of any baseline, which come in this order.
func compareWrites(ctx context.Context, c fieldsCommand, sites []site) (verdicts []check.Verdict, err error) {
	update := func(format string) func([]byte, uint64) []byte {
		return func(b []byte, n uint64) []byte {
			id := workload.MakeUser(load.DefaultSeed, rand.Uint64N(c.Records)).ID
			return httpload.AppendWrite(b, "PUT", `{"id":"`+id+`","attributes":`+fmt.Sprintf(format, n)+"}")
		}
	}
	create := func(b []byte, n uint64) []byte {
		u := makeMember(n)
		return httpload.AppendWrite(b, "POST", fmt.Sprintf(`{"id":%q,"name":%q,"email":%q,"group":%d,"attributes":%s}`,
			u.ID, u.Name, u.Email, u.Group, u.Attributes))
	}

	// Creates come last, because they add more users to the faster cluster.
	for _, kind := range []struct {
		name    string
		request func(b []byte, n uint64) []byte
	}{
		{"updates of another attribute", update(`{"logins":%d}`)},
		{"updates of the indexed value", update(`{"org":"org_%x"}`)},
		{"creates", create},
	} {
		results, err := rig.Rounds(1+c.Rounds, len(sites), func(round, i int) (load.Throughput, error) {
			first := c.Records + uint64(round)*usersPerRound
			return load.ClosedLoop(ctx, sites[i].Plan, c.Connections, c.Duration,
				func(b []byte, n uint64) []byte { return kind.request(b, first+n) })
		})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", kind.name, err)
		}

		names := [...]string{" with one index against none", " with none against the baseline"}
		for i, minRatio := range []float64{minWriteRatio, minOfBaseline}[:len(sites)-1] {
			text, v := report.JudgeRatio(kind.name+names[i], minRatio, results[i+1][1:], results[i][1:])
			fmt.Println(text)
			verdicts = append(verdicts, v)
		}
	}
	return verdicts, nil
}
