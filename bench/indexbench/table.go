package indexbench

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"tandem/bench/load"
	"tandem/bench/workload"
)

// query is a kind of query.
type query struct {
	name string
	// ask returns the path for an organization. If it also returns ids, the query must find exactly those.
	ask      func(org uint64) (path string, ids []string)
	mayScan  bool // otherwise an index must serve it
	allPages bool
}

// side is a query and where it runs.
type side struct {
	site
	query
}

// comparison is a row of the table. The measured side may take factor times the other's CPU time, plus slackMs.
type comparison struct {
	measured, against side
	factor, slackMs   float64
	callers           int // 0 for one
}

// section is a part of the table, with the indexes that the second cluster has meanwhile.
type section struct {
	title, indexes string
	rows           []comparison
}

const newestFirst = "created desc"

func listPath(filter, order string, limit int) string {
	query := url.Values{"limit": {fmt.Sprint(limit)}}
	if filter != "" {
		query.Set("filter", filter)
	}
	if order != "" {
		query.Set("order_by", order)
	}
	return "/api/user?" + query.Encode()
}

// page returns a query that is always the same. Only the other cluster's response shows whether its result is right.
func page(name, filter, order string, limit int) query {
	ask := func(uint64) (string, []string) { return listPath(filter, order, limit), nil }
	return query{name: name, ask: ask, mayScan: true}
}

// count is like page.
func count(name, filter string) query {
	path := "/api/user/count?filter=" + url.QueryEscape(filter)
	return query{name: name, mayScan: true, ask: func(uint64) (string, []string) { return path, nil }}
}

// walk returns the query for all pages of a tenant, without an order.
func walk(name, field string, tenant int) query {
	ask := func(uint64) (string, []string) { return listPath(fmt.Sprint(field, "=", tenant), "", 100), nil }
	return query{name: name, ask: ask, mayScan: true, allPages: true}
}

// membersBy returns the query for an organization's members by a filter, which is a format for its number.
func membersBy(name, format string) query {
	return query{name: name, ask: func(org uint64) (string, []string) {
		return listPath(fmt.Sprintf(format, org), "", 50), memberIDs(org)
	}}
}

func thirtyMembers() query { return membersBy("30 by an attribute", `attributes.org="org_%x"`) }

// userBy returns the query for a user of the large tenant. format takes its number and its email.
func userBy(name, format string) query {
	return query{name: name, ask: func(org uint64) (string, []string) {
		i := memberOf(org, 0) - 1
		u := workload.MakeUser(load.DefaultSeed, i)
		return listPath(fmt.Sprintf(format, i, u.Email), "", 50), []string{u.ID}
	}}
}

// newest returns the query for the 20 accounts before number end, from a cursor that leads there.
func newest(name string, end uint64, cursor string) query {
	return query{name: name, ask: func(uint64) (path string, ids []string) {
		for i := range uint64(20) {
			ids = append(ids, idOf(end-1-i))
		}
		return listPath("", newestFirst, len(ids)) + "&after=" + url.QueryEscape(cursor), ids
	}}
}

// narrowQueries returns the queries whose cost must not depend on the number of users. The first two find members.
func narrowQueries(s site) []query {
	expired := listPath(fmt.Sprint("attributes.expires<", expiry), "", 50)
	return []query{
		thirtyMembers(),
		membersBy("30 by an element", `attributes.teams:"team_%x"`),
		newest("the 20 newest", s.users, ""),
		newest("a later page", s.users-skipped(s.users), s.cursor),
		{name: "30 expired", ask: func(uint64) (string, []string) { return expired, memberIDs(0) }},
	}
}

// newestOfTenants returns the queries for which the tenant's index and that on created compete.
func newestOfTenants() (queries []query) {
	for field := range strings.SplitSeq(tenantIndexes, ",") {
		queries = append(queries,
			page("the 20 newest of a 20 % "+field, fmt.Sprint(field, "=", largeTenant), newestFirst, 20),
			page("the 20 newest of a 1 % "+field, fmt.Sprint(field, "=", smallTenant), newestFirst, 20),
			page("the 20 newest of an old "+field, fmt.Sprint(field, "=", oldTenant), newestFirst, 20))
	}
	return queries
}

// awkwardQueries returns queries that an index can serve, but perhaps at a higher cost than a scan.
func awkwardQueries(users uint64) []query {
	lastFive := fmt.Sprint("attributes.serial>=", users-5) // has no index
	const common = `attributes.plan=("free" OR "pro")`     // three quarters of the users
	broad := fmt.Sprintf("created>=%q", createdAt(users/10))

	queries := []query{
		page("ordered, finds nobody", `attributes.locale="none"`, newestFirst, 20),
		page("finds the 5 newest, newest first", lastFive, newestFirst, 20),
		page("finds the 5 newest, oldest first", lastFive, "created", 20),
		page("a page of a broad range", broad, "", 100),
		page("a broad range, finds nobody", broad+` AND attributes.locale="none"`, "", 100),
		count("the count of a broad range", broad),
		page("100 of a common value", common, "", 100),
		page("1,000 of a common value", common, "", 1000),
		page("a page of a broad union", common+" OR "+broad, "", 100),
		count("the count of two broad conditions", common+" AND "+broad),
		page("an order by three values", "", "attributes.plan", 20),
		page("an order by a rare attribute", "", "attributes.expires", 20),
		page("an order by what all matches lack", "attributes.serial<1000 AND group<0", "attributes.expires", 20),
	}
	for field := range strings.SplitSeq(tenantIndexes, ",") {
		large := fmt.Sprint(field, "=", largeTenant)
		queries = append(queries,
			count("the count of a 20 % "+field, large),
			count("the count of a 20 % "+field+", and a condition", large+" AND attributes.logins<250"),
			page("a page of a 20 % "+field, large, "", 100),
			page("a 20 % "+field+" by name", large, "name", 100),
			page("the 20 newest of an old "+field, fmt.Sprint(field, "=", oldTenant), newestFirst, 20),
			walk("all pages of a 4 % "+field, field, mediumTenant))
	}
	return queries
}

// between compares the same queries in two clusters.
func between(measured, against site, factor, slackMs float64, queries ...query) (rows []comparison) {
	for _, q := range queries {
		rows = append(rows, comparison{measured: side{measured, q}, against: side{against, q}, factor: factor,
			slackMs: slackMs})
	}
	return rows
}

// within compares queries with another one in the same cluster.
func within(s site, against query, factor float64, queries ...query) (rows []comparison) {
	for _, q := range queries {
		rows = append(rows, comparison{measured: side{s, q}, against: side{s, against}, factor: factor})
	}
	return rows
}

// growth is the section for which the second cluster has only a tenth of the users.
func growth(all, tenth site) section {
	few := narrowQueries(tenth)
	s := section{title: "Against a tenth of the users", indexes: fieldIndexes}
	for k, q := range narrowQueries(all) {
		s.rows = append(s.rows, comparison{measured: side{all, q}, against: side{tenth, few[k]}, factor: maxGrowth})
	}
	return s
}

// againstRelease is the section that compares with v0.8.0. Its targets were set for 16 callers.
func againstRelease(all, release site) section {
	rows := slices.Concat(
		between(all, release, 0.45, 0, userBy("one user", `attributes.username="user%[1]d"`)),
		between(all, release, 0.55, 0, thirtyMembers()),
		between(all, release, 0.45, 0, newest("the 20 newest", all.users, "")))
	for i := range rows {
		rows[i].callers = 16
	}
	return section{title: "Against v0.8.0", indexes: tenantIndexes, rows: rows}
}

// sections returns the sections for two clusters with the same users. The second ends without indexes.
func sections(all, other site) []section {
	byGroup := query{name: "30 by group", ask: func(org uint64) (string, []string) {
		return fmt.Sprint("/api/user?limit=50&group=", org), memberIDs(org)
	}}
	narrow := narrowQueries(all)

	asCheapAsMembers := []query{
		userBy("email OR user name", `email=%[2]q OR attributes.username=%[2]q`),
		membersBy("30 by a nested attribute", nestedIndex+`="city_%x"`),
	}
	var walks []comparison
	for field := range strings.SplitSeq(tenantIndexes, ",") {
		asCheapAsMembers = append(asCheapAsMembers, userBy("a user name within a 20 % "+field,
			fmt.Sprint(field, "=", largeTenant, ` AND attributes.username="user%[1]d"`)))

		// Four times the members cost four times as much if a walk is linear, and 16 times if it is quadratic.
		walks = append(walks, within(all, walk("", field, smallTenant), 4*maxGrowth,
			walk("all pages of a 4 % "+field, field, mediumTenant))...)
	}
	for i := range asCheapAsMembers {
		asCheapAsMembers[i].mayScan = true // a scan misses the target, which is no reason to end the run
	}

	// To cost at most twice the better of two plans is to cost at most twice each.
	return []section{
		{"Against 30 by group", tenantIndexes,
			append(within(all, byGroup, 2, narrow[:2]...), within(all, byGroup, 5, narrow[2:]...)...)},
		{"Against 30 by an attribute", tenantIndexes, within(all, thirtyMembers(), 1.2, asCheapAsMembers...)},
		{"Against all pages of a 1 % tenant", tenantIndexes, walks},
		{"Against only the tenant's index", tenantIndexes, between(all, other, 2, 0, newestOfTenants()...)},
		{"Against only the index on created", "created", between(all, other, 2, 0, newestOfTenants()...)},
		{"Against no index", "", between(all, other, 1.5, 2, awkwardQueries(all.users)...)},
	}
}
