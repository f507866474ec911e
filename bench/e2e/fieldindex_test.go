package e2e

import (
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"tandem/wire/api"
)

var nextLink = regexp.MustCompile(`<([^>]*)>; rel="next"`)

// sourcedPage returns the ids of a page, what served it, and the query of the next page.
func (c *testCluster) sourcedPage(query string) (ids []string, source, next string) {
	c.t.Helper()
	got := c.must(200, "GET", "/api/user"+query, "")

	var users []api.User
	succeed(c.t, json.Unmarshal([]byte(got.body), &users))
	for _, u := range users {
		ids = append(ids, u.ID)
	}
	if link := nextLink.FindStringSubmatch(got.header.Get("Link")); link != nil {
		next = link[1]
	}

	return ids, got.header.Get(api.SourceHeader), next
}

func TestCursorsSurviveAnIndex(t *testing.T) {
	t.Parallel()
	plan := planWithoutFailover(t, 3)
	plan.Shards = 4
	c := startPlan(t, plan)

	// A third of the users have no value to order by, and the others tie.
	var lines []string
	for i := range 90 {
		org := []string{fmt.Sprint(i % 7), `"a b"`, `[3,"a b"]`}[i%3]
		lines = append(lines, fmt.Sprintf(
			`{"op":"create","user":{"id":"u%d","name":"","email":"","group":%d,"attributes":{"org":%s}}}`, i, i%2, org))
	}
	c.applyBatch(lines...)

	hasValue := func(id string) bool {
		i, _ := strconv.Atoi(id[1:])
		return i%3 != 2
	}

	queries := []string{"order_by=attributes.org", "order_by=attributes.org+desc&filter=group=1", "attributes.org=a+b",
		"filter=" + url.QueryEscape("attributes.org:3"), "filter=" + url.QueryEscape("attributes.org>1") + "&order_by=id",
		"filter=attributes.org:*&order_by=attributes.org"}
	want, got := make([][]string, len(queries)), make([][]string, len(queries))
	next := make([]string, len(queries))
	for i, query := range queries {
		want[i], _, _ = c.sourcedPage("?limit=1000&" + query)
		next[i] = "?limit=4&" + query
	}

	// Each phase but the last reads two pages of every query.
	phases := []struct{ action, source string }{{"", "scan"}, {"create", "index"}, {"drop", "scan"}, {"create", "index"}}
	for phase, step := range phases {
		// One query's source proves nothing about the next, which may ask other replicas. The command waits for all.
		if step.action != "" {
			c.mustTandem("index", step.action, "attributes.org", "--wait")
		}

		for i := range queries {
			for pages := 0; next[i] != "" && (pages < 2 || phase == 3); pages++ {
				ids, source, following := c.sourcedPage(next[i])

				// The index omits the users who lack the attribute. The first two queries could select such users, so they scan
				// once they come to those without a value to order by. A page also looks at the user after it.
				wantSource := step.source
				if end := len(got[i]) + len(ids); i < 2 && (end >= len(want[i]) || !hasValue(want[i][end])) {
					wantSource = "scan"
				}
				if source != wantSource {
					t.Errorf("phase %d, %s: got the source %s, want %s", phase, next[i], source, wantSource)
				}
				got[i], next[i] = append(got[i], ids...), following
			}
		}
	}

	for i, query := range queries {
		if len(want[i]) < 20 {
			t.Errorf("%s selects only %d users", query, len(want[i]))
		}
		if !slices.Equal(got[i], want[i]) {
			t.Errorf("%s: got %v, want %v", query, got[i], want[i])
		}
	}
}

func TestAFieldIndexReportsItsSize(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)
	plan.Shards, plan.Indexes = 3, "created"
	c := startPlan(t, plan)
	c.importBenchUsers(0, 3000)

	c.flushAndStop(0) // only table files count
	c.start(0)
	awaitText(t, "the size of the index", func() (string, error) {
		var list api.ClusterIndexes
		err := json.Unmarshal([]byte(c.must(200, "GET", "/admin/indexes", "").body), &list)
		hasSize := func(i api.IndexStatus) bool { return i.Name == "created" && i.Bytes > 0 }
		return fmt.Sprint("has a size: ", slices.ContainsFunc(list.Indexes, hasSize)), err
	}, "has a size: true")
}
