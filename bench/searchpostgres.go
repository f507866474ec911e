package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"time"

	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/client/httpapi"
)

// minPostgresSpeedup is the target for a query's speed, relative to PostgreSQL's.
const minPostgresSpeedup = 1.5

// copyExport makes a table of the export on psql's standard input. JSON has neither of the two control characters.
const copyExport = `drop table if exists tandem_bench_%[1]d; create temporary table export (u jsonb);
copy export from stdin (format csv, quote E'\1', delimiter E'\2');
create table tandem_bench_%[1]d as select (u->>'id') collate "C" id, u->>'name' "name", u->>'email' email,
  (u->'group')::bigint "group", (u#>>'{meta,created}')::timestamptz created, u->'attributes' attributes from export`

// comparedQueries have an order for a first page, and none for a count.
var comparedQueries = []struct {
	name  string
	query url.Values
	sql   string
}{
	{"count", url.Values{"filter": {`attributes.logins>=100 AND attributes.phone:*`}},
		`select count(*) from tandem_bench_%d where (attributes->'logins')::int >= 100 and attributes->>'phone' != ''`},
	{"first page", url.Values{"filter": {`attributes.plan!="free"`}, "order_by": {"created desc"}, "limit": {"50"}},
		`select * from tandem_bench_%d where attributes->>'plan' != 'free' order by created desc, id limit 50`},
}

// psqlResult matches the first value and the ms of the last statement in psql's output.
var psqlResult = regexp.MustCompile(`(?s)^([^|\n]*).*Time: ([\d.]+) ms`)

func psql(ctx context.Context, c searchCommand, statements ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, "psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-d", c.Postgres)
	for _, statement := range statements {
		command.Args = append(command.Args, "-c", statement)
	}
	command.Env, command.Stderr = append(os.Environ(), "LC_ALL=C"), os.Stderr
	return command
}

// fillWithAccounts gives PostgreSQL and a cluster the same accounts.
func fillWithAccounts(ctx context.Context, c searchCommand, own rig.Cluster, records uint64) error {
	accounts := load.FillSettings{Seed: load.DefaultSeed, Count: records, Accounts: true}
	if err := load.Fill(ctx, target.Service{URL: own.URL}, accounts); err != nil {
		return err
	}

	source := exportCommand(ctx, own, "--meta", "--attributes")
	lines, err := source.StdoutPipe()
	if err = cmp.Or(err, source.Start()); err != nil {
		return err
	}

	sink := psql(ctx, c, fmt.Sprintf(copyExport, records), fmt.Sprint("vacuum (freeze, analyze) tandem_bench_", records))
	sink.Stdin = lines
	if err := errors.Join(sink.Run(), lines.Close(), source.Wait()); err != nil {
		return fmt.Errorf("copy the accounts to PostgreSQL: %w", err)
	}
	return nil
}

// compareWithPostgres alternates between the two systems. It returns the sum of the queries' median seconds, and the
// lowest of their median speeds relative to PostgreSQL's.
func compareWithPostgres(ctx context.Context, c searchCommand, own rig.Cluster, records uint64) (
	seconds, speedup float64, _ error) {
	speedup = math.Inf(1)
	for _, compared := range comparedQueries {
		var ours, theirs, ratios []float64
		for round := range c.Rounds + 1 { // the first fills the caches
			began := time.Now()
			got, err := firstValue(ctx, own.URL, compared.query)
			took := time.Since(began).Seconds()

			sql := fmt.Sprintf(compared.sql, records)
			output, sqlErr := psql(ctx, c, `\timing on`, sql, sql).Output() // a session's first query is slower
			if err = cmp.Or(rig.Interrupted(ctx), err, sqlErr); err != nil {
				return 0, 0, fmt.Errorf("%s: %w", compared.name, err)
			}
			result := psqlResult.FindStringSubmatch(string(output))
			if result == nil || result[1] != got {
				return 0, 0, fmt.Errorf("%s: got %s, but from PostgreSQL %.40q", compared.name, got, output)
			}

			if ms, _ := strconv.ParseFloat(result[2], 64); round > 0 {
				ours, theirs = append(ours, took), append(theirs, ms/1000)
				ratios = append(ratios, ms/1000/took)
			}
		}

		fmt.Printf("%-12s %.3f s, PostgreSQL %.3f s: %.2f times as fast (rounds: %.2f to %.2f)\n", compared.name,
			report.Median(ours), report.Median(theirs), report.Median(ratios), slices.Min(ratios), slices.Max(ratios))
		seconds, speedup = seconds+report.Median(ours), min(speedup, report.Median(ratios))
	}
	return seconds, speedup, nil
}

// firstValue runs one of comparedQueries, and returns the count or the first id.
func firstValue(ctx context.Context, gateway string, query url.Values) (string, error) {
	c, err := httpapi.New(httpapi.Flags{Gateway: gateway}, httpapi.RetryWindow)
	if err != nil {
		return "", err
	}
	defer httpapi.Close(c)
	c = httpapi.WithContext(ctx, c)

	if !query.Has("order_by") {
		n, err := httpapi.CountUsers(c, query)
		return strconv.FormatUint(n, 10), err
	}
	users, _, err := httpapi.ReadUsers(c, query)
	if len(users) == 0 {
		return "", err
	}
	return users[0].ID, err
}
