package indexbench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os/exec"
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
	"tandem/internal/api"
	"tandem/internal/proc"
	"tandem/shard/space"
)

// fieldsCommand is "bench index fields".
type fieldsCommand struct {
	Records     uint64        `help:"Number of accounts. The queries also run among a tenth of them." default:"200000"`
	Rounds      int           `help:"Number of rounds, after one to warm up." default:"5"`
	Queries     int           `help:"Max number of queries of each kind in a round." default:"400"`
	Duration    time.Duration `help:"How long each kind of write runs in a round. Each kind of query runs a tenth as long." default:"500ms"`
	Connections int           `help:"Number of connections, each with one write in flight." default:"64"`
	Rest        time.Duration `help:"Pause before the queries and before the writes, in which compactions finish." default:"5s"`
	Writes      bool          `help:"Also measure the size of the indexes and the writes." default:"true" negatable:""`
	rig.BinFlag
	Baseline string `help:"Directory of other binaries, such as an earlier release's, to compare the writes without an index with. With those of v0.8.0, three queries are compared too." type:"path" placeholder:"BIN"`
	Dir      string `help:"The clusters' data directory (default: tandem-index-fields in the temporary directory)." type:"path"`
}

const (
	writtenIndex  = "attributes.org"          // the only one that is kept for the writes
	sharedIndex   = "attributes.plan"         // has three values
	nestedIndex   = "attributes.address.city" // is created apart, because v0.8.0 refuses it
	tenantIndexes = "group,attributes.tenant"
	fieldIndexes  = "email,group,created,attributes.tenant,attributes.username,attributes.teams,attributes.expires," +
		sharedIndex + "," + writtenIndex

	comparedRelease = "cabe7a33" // v0.8.0
	joiners         = 1000       // the number of further accounts with 30 memberships

	maxGrowth      = 1.5
	maxSharedBytes = 60
	maxRoleCost    = 1.2
	minWriteRatio  = 0.85
	minOfBaseline  = 0.95 // "no slower", within the noise of such rounds
)

// Help describes the method.
func (fieldsCommand) Help() string {
	return `Two clusters get the same realistic accounts. One has ten indexes. The other has a tenth of the accounts at
first, and then all with ever fewer indexes. Each query must find the right users, or the same in both
clusters. Its median CPU time, of all servers, may be this many times that of another:

  1.5   a narrow query, against the same among a tenth of the users
  2     30 members by an attribute or by an array's element, against 30 by group
  5     the 20 newest, a later page of them, and 30 expired users, against 30 by group
  1.2   a user name within a tenant, email OR user name, and 30 by a nested attribute, against 30 members
  6     all pages of a tenant, against those of a tenant with a quarter of its members
  2     the 20 newest of a tenant, against only the tenant's index, and against only that on created
  1.5   an awkward query, against the same without indexes; it may take 2 ms more
  0.45  one user and the 20 newest, against a --baseline of v0.8.0; 0.55 for 30 members

After a purge, the index of an attribute with three values may take 60 bytes per user on both replicas.
Creates and updates with one index must reach 0.85 of their rate with none, and those 0.95 of --baseline's.
Changing one of a user's 30 memberships may take 1.2 times the CPU time that it takes without the index.`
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

	// The second cluster later gets the other users and changes its indexes, which saves filling further ones.
	sets := []cluster.OwnSettings{{Bin: c.Bin, Indexes: fieldIndexes}, {Bin: c.Bin, Indexes: fieldIndexes}}
	if c.Baseline != "" {
		sets = append(sets, cluster.OwnSettings{Bin: c.Baseline})
		// If this fails, so does the start of the cluster.
		version, _ := exec.CommandContext(ctx, proc.Binary(c.Baseline, "node"), "--version").Output()
		if strings.Contains(string(version), comparedRelease) {
			sets[2].Indexes = fieldIndexes
		}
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
		sites[i] = site{Cluster: own, gateway: httpapi.WithContext(ctx, gateway), indexes: set.Indexes}
	}
	all, other := &sites[0], &sites[1]

	if err = setIndexes(ctx, all, fieldIndexes+","+nestedIndex); err != nil {
		fmt.Println("going on without a nested index:", err)
	}
	err = cmp.Or(fillTo(ctx, c, all, c.Records), fillTo(ctx, c, other, c.Records/10), compact(ctx, sites[:2]),
		rig.Sleep(ctx, c.Rest), fillCaches(sites[:2]))
	if err != nil {
		return err
	}

	verdicts, err := judgeSection(ctx, c, growth(*all, *other))
	if err == nil {
		err = setIndexes(ctx, other, tenantIndexes)
	}
	for i := 1; i < len(sites) && err == nil; i++ {
		err = fillTo(ctx, c, &sites[i], c.Records)
	}
	if err == nil {
		err = cmp.Or(compact(ctx, sites), rig.Sleep(ctx, c.Rest), fillCaches(sites))
	}
	if err != nil {
		return announceIfWrong(err)
	}

	table := sections(*all, *other)
	if len(sites) > 2 && sites[2].indexes != "" {
		table = slices.Insert(table, 0, againstRelease(*all, sites[2]))
	}
	for _, part := range table {
		if part.indexes != other.indexes {
			if err = cmp.Or(setIndexes(ctx, other, part.indexes), rig.Sleep(ctx, c.Rest)); err != nil {
				return err
			}
		}
		more, err := judgeSection(ctx, c, part)
		if err != nil {
			return announceIfWrong(err)
		}
		verdicts = append(verdicts, more...)
	}
	if !c.Writes {
		return check.Announce(verdicts)
	}

	sizes, err := judgeSpace(*all)
	err = cmp.Or(err, setIndexes(ctx, all, writtenIndex), setIndexes(ctx, &sites[len(sites)-1], ""))
	if err = cmp.Or(err, rig.Sleep(ctx, c.Rest)); err != nil {
		return err
	}
	roles, err := compareRoleChanges(ctx, c, sites[:2])
	if err != nil {
		return err
	}
	writes, err := compareWrites(ctx, c, sites)
	if err != nil {
		return err
	}
	return check.Announce(slices.Concat(verdicts, sizes, roles, writes))
}

// announceIfWrong turns the error of a wrong response into a verdict.
func announceIfWrong(err error) error {
	if errors.Is(err, errWrong) {
		return check.Announce([]check.Verdict{{Code: check.ExitWrong, Reasons: []string{err.Error()}}})
	}
	return err
}

// site is a cluster that has the accounts from 0 to users-1.
type site struct {
	rig.Cluster
	gateway httpapi.Client
	indexes string // comma-separated
	users   uint64
	cursor  string // leads to the later page of the newest accounts
}

// skipped returns how many of the newest accounts precede the later page.
func skipped(users uint64) uint64 { return min(1000, users/2) }

func fillTo(ctx context.Context, c fieldsCommand, s *site, users uint64) error {
	began := time.Now()
	err := fill(ctx, *s, s.users, users, func(i uint64) workload.User { return makeMember(i, c.Records) })
	if err != nil {
		return err
	}
	fmt.Printf("%s in %v\n", workload.UsersText(users-s.users), time.Since(began).Round(time.Millisecond))

	s.users = users
	_, s.cursor, err = httpapi.ReadUsers(s.gateway,
		url.Values{"order_by": {newestFirst}, "limit": {fmt.Sprint(skipped(users))}})
	return err
}

// setIndexes drops and creates indexes until a site has the named ones, and they are ready.
func setIndexes(ctx context.Context, s *site, names string) error {
	isComma := func(r rune) bool { return r == ',' }
	wanted := strings.FieldsFunc(names, isComma)
	for name := range strings.FieldsFuncSeq(s.indexes, isComma) {
		if slices.Contains(wanted, name) {
			continue
		}
		if _, err := httpapi.DropIndex(s.gateway, name); err != nil {
			return fmt.Errorf("drop %s: %w", name, err)
		}
	}

	client := target.NewClient(target.Service{URL: s.URL}, 1, true, settle, time.Now())
	defer client.Close()
	if err := createIndexes(ctx, client, wanted); err != nil {
		return err
	}
	s.indexes = names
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
			if node.State == space.PurgeFailed {
				return fmt.Errorf("purge %s: %s", node.Name, node.Detail)
			}
		}
		if slices.ContainsFunc(result.Nodes, func(node api.NodePurge) bool { return node.State != space.PurgeDone }) {
			pending = append(pending, s)
		}
	}
	return nil
}

// fillCaches scans all users. A round is too short for that, and would measure the first reads of files instead.
func fillCaches(sites []site) error {
	for _, s := range sites {
		if _, _, err := httpapi.ReadUsers(s.gateway, url.Values{"filter": {"attributes.nobody=1"}}); err != nil {
			return err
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
			fmt.Printf("%-24s %.1f bytes per user on both replicas\n", index.Name, perUser[index.Name])
		}
	}
	if perUser[sharedIndex] == 0 {
		return nil, fmt.Errorf("no size is reported for %s: %+v", sharedIndex, list.Indexes)
	}
	return []check.Verdict{atMost("bytes per user of "+sharedIndex, "", maxSharedBytes, perUser[sharedIndex])}, nil
}

// atMost prints the median of some rounds with its target, and returns the verdict.
func atMost(name, details string, limit float64, rounds ...float64) (v check.Verdict) {
	median, word := report.Median(rounds), "met"
	if !(median <= limit) { // also for NaN
		v, word = check.Verdict{Code: check.ExitAssert, Reasons: []string{name + ": above the target"}}, "MISSED"
	}
	fmt.Printf("  %-54s %s%5.2f (%.2f to %.2f; target %.3g): %s\n", name, details, median, slices.Min(rounds),
		slices.Max(rounds), limit, word)
	return v
}

// compareRoleChanges compares the CPU time of changing one of a user's memberships, with their index and without.
func compareRoleChanges(ctx context.Context, c fieldsCommand, sites []site) ([]check.Verdict, error) {
	joiner := func(i uint64) workload.User {
		var roles []string
		for k := range uint64(members) {
			roles = append(roles, fmt.Sprintf(`"org_%x":"member"`, i+k))
		}
		patch := workload.User{Attributes: `{"org":{` + strings.Join(roles, ",") + "}}"}
		return workload.Merge(makeMember(i, c.Records), patch)
	}
	for _, s := range sites {
		if err := fill(ctx, s, c.Records, c.Records+joiners, joiner); err != nil {
			return nil, err
		}
	}

	change := func(b []byte, n uint64) []byte {
		i := c.Records + n%joiners
		return httpload.AppendWrite(b, "PUT", fmt.Sprintf(`{"id":%q,"attributes":{"org":{"org_%x":"role_%x"}}}`,
			idOf(i), i+rand.Uint64N(members), rand.Uint32()))
	}
	cpu, err := rig.Rounds(1+c.Rounds, len(sites), func(_, i int) (float64, error) {
		result, err := load.ClosedLoop(ctx, sites[i].Plan, c.Connections, c.Duration, change)
		return result.CPU, err
	})
	if err != nil {
		return nil, fmt.Errorf("changes of a membership: %w", err)
	}

	with, without := cpu[0][1:], cpu[1][1:]
	details := fmt.Sprintf("%.0f µs with the index, %.0f µs without ", report.Median(with), report.Median(without))
	v := atMost("changing one of 30 memberships", details, maxRoleCost, ratios(with, without)...)
	return []check.Verdict{v}, nil
}

// compareWrites compares the sites with one index, with none, and of any baseline, which come in this order.
func compareWrites(ctx context.Context, c fieldsCommand, sites []site) (verdicts []check.Verdict, err error) {
	update := func(format string) func([]byte, uint64) []byte {
		return func(b []byte, n uint64) []byte {
			id := idOf(rand.Uint64N(c.Records))
			return httpload.AppendWrite(b, "PUT", `{"id":"`+id+`","attributes":`+fmt.Sprintf(format, n)+"}")
		}
	}
	create := func(b []byte, n uint64) []byte {
		u := makeMember(n, c.Records)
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
			first := c.Records + joiners + uint64(round)*usersPerRound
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
