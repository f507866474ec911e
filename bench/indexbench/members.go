package indexbench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/client/httpapi"
	"tandem/gateway/api"
)

var errWrong = errors.New("wrong response")

const (
	members    = 30 // of each organization, whose number is also their group
	newestPage = 20
	expiry     = 1_800_000_000 // only the members of organization 0 expire before it
)

// makeMember returns account number i. Its second team is shared with other organizations.
func makeMember(i uint64) workload.User {
	u, org := workload.MakeUser(load.DefaultSeed, i), i/members
	u.Group = int64(org)
	u.Attributes = fmt.Sprintf(`{"org":"org_%x","teams":["team_%x","topic_%d"],"expires":%d}`, org, org, i%1000,
		expiry-members+i)
	return workload.AsAccount(u)
}

// memberQuery is a kind of query. ask returns its parameters and the ids that it must find, for an organization.
type memberQuery struct {
	name     string
	maxRatio float64 // of its CPU time to that of the first kind
	ask      func(org uint64) (query url.Values, ids []string)
}

// memberQueries returns the kinds of query. It learns the newest users from a plain list, which uses no index.
func memberQueries(s site) ([]memberQuery, error) {
	var users []api.User
	for after, more := "", true; more; more = after != "" {
		page, next, err := httpapi.ReadUsers(s.gateway,
			url.Values{"fields": {"id"}, "include": {"meta"}, "limit": {"1000"}, "after": {after}})
		if err != nil {
			return nil, err
		}
		users, after = append(users, page...), next
	}
	if uint64(len(users)) != s.users {
		return nil, fmt.Errorf("%w: %d of %d users are listed", errWrong, len(users), s.users)
	}
	slices.SortFunc(users, func(a, b api.User) int {
		return cmp.Or(cmp.Compare(b.Meta.Created, a.Meta.Created), cmp.Compare(a.ID, b.ID))
	})

	skipped := min(1000, len(users)/2)
	_, cursor, err := httpapi.ReadUsers(s.gateway,
		url.Values{"order_by": {"created desc"}, "limit": {fmt.Sprint(skipped)}})
	newest := func(after string, want []api.User) func(uint64) (url.Values, []string) {
		var ids []string
		for _, u := range want[:newestPage] {
			ids = append(ids, u.ID)
		}
		query := url.Values{"order_by": {"created desc"}, "limit": {fmt.Sprint(newestPage)}, "after": {after}}
		return func(uint64) (url.Values, []string) { return query, ids }
	}
	by := func(name, format string) func(uint64) (url.Values, []string) {
		return func(org uint64) (url.Values, []string) {
			return url.Values{name: {fmt.Sprintf(format, org)}, "limit": {"50"}}, memberIDs(org)
		}
	}
	expired := url.Values{"filter": {fmt.Sprint("attributes.expires<", expiry)}, "limit": {"50"}}

	return []memberQuery{
		{"30 by group", 1, by("group", "%d")},
		{"30 by an attribute", 2, by("filter", `attributes.org="org_%x"`)},
		{"30 by an element", 2, by("filter", `attributes.teams:"team_%x"`)},
		{"the 20 newest", 5, newest("", users)},
		{"a later page", 5, newest(cursor, users[skipped:])},
		{"30 expired", 5, func(uint64) (url.Values, []string) { return expired, memberIDs(0) }},
	}, err
}

// memberIDs returns the sorted ids of an organization's members.
func memberIDs(org uint64) (ids []string) {
	for i := range uint64(members) {
		ids = append(ids, workload.MakeUser(load.DefaultSeed, org*members+i).ID)
	}
	slices.Sort(ids)
	return ids
}

// compareQueries measures each kind of query among a tenth of the users and among all, and judges the ratios.
func compareQueries(ctx context.Context, c fieldsCommand, sites [2]site) (verdicts []check.Verdict, err error) {
	var kinds [len(sites)][]memberQuery
	for i, s := range sites {
		kinds[i], err = memberQueries(s)
		if err != nil {
			return nil, err
		}
	}

	cpu, err := rig.Rounds(1+c.Rounds, 2*len(kinds[0]), func(_, side int) (float64, error) {
		return measureCPU(ctx, sites[side%2], kinds[side%2][side/2], c.Queries)
	})
	if err != nil {
		return nil, err
	}

	byGroup := cpu[1][1:] // the first round only warms the caches
	for k, kind := range kinds[0] {
		few, many := cpu[2*k][1:], cpu[2*k+1][1:]
		fmt.Printf("%-20s %.2f ms of CPU among %d users, %.2f ms among %d\n", kind.name, report.Median(few),
			sites[0].users, report.Median(many), sites[1].users)
		if k > 0 {
			verdicts = append(verdicts, atMost(kind.name+" against group", kind.maxRatio, ratios(many, byGroup)...),
				atMost(kind.name+", growth", maxGrowth, ratios(many, few)...))
		}
	}
	return verdicts, nil
}

func ratios(measured, baseline []float64) (byRound []float64) {
	for round := range measured {
		byRound = append(byRound, measured[round]/baseline[round])
	}
	return byRound
}

// measureCPU sends and checks some queries, and returns the milliseconds of CPU time that the servers took for each.
func measureCPU(ctx context.Context, s site, kind memberQuery, count int) (float64, error) {
	c := target.NewClient(target.Service{URL: s.URL}, 1, true, target.PageTimeout, time.Now())
	defer c.Close()

	before := cluster.CPUTime(s.Plan.Dir)
	for range count {
		query, want := kind.ask(rand.Uint64N(s.users / members))
		response, body, err := target.Fetch(c, http.MethodGet, s.URL+"/api/user?"+query.Encode(), target.PageTimeout)
		if err == nil {
			err = checkMembers(response.Header.Get(api.SourceHeader), body, want, query.Has("order_by"))
		}
		if err != nil || ctx.Err() != nil {
			return 0, cmp.Or(rig.Interrupted(ctx), fmt.Errorf("%s, %v: %w", kind.name, query, err))
		}
	}
	return 1000 * (cluster.CPUTime(s.Plan.Dir) - before).Seconds() / float64(count), nil
}

// checkMembers checks that an index has served exactly the wanted ids. Unless they are ordered, they must be sorted.
func checkMembers(source string, body []byte, want []string, ordered bool) error {
	var found []struct{ ID string }
	if err := json.Unmarshal(body, &found); err != nil {
		return fmt.Errorf("%w: %w", errWrong, err)
	}

	var ids []string
	for _, u := range found {
		ids = append(ids, u.ID)
	}
	if !ordered {
		slices.Sort(ids)
	}
	if source != "index" || !slices.Equal(ids, want) {
		return fmt.Errorf("%w: found %v from %q, expected %v from an index", errWrong, ids, source, want)
	}
	return nil
}
