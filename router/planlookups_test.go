package router

import (
	"fmt"
	"net/url"
	"slices"
	"testing"

	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire/api"
)

// anyOf returns a filter's list of n alternative values.
func anyOf(n int) string {
	list := "(0"
	for i := 1; i < n; i++ {
		list += fmt.Sprint(" OR ", i)
	}
	return list + ")"
}

// planFilter returns the plan for a filter, in a cluster that has a constraint of each sort.
func planFilter(t *testing.T, filter string, nodes int, indexes ...string) plan {
	t.Helper()
	q, bad := api.ParseListQuery(url.Values{"filter": {filter}})
	if bad != nil {
		t.Fatalf("the filter is invalid: %v", bad)
	}

	return planFor(&q, []shard.Constraint{
		{Field: "attributes.code", State: shard.Checking},
		{Field: "attributes.logins+each", State: shard.Verified},
		{Field: "attributes.nick+per-group", State: shard.Verified},
		{Field: "email", State: shard.Verified},
	}, nodes, indexes...)
}

func TestAlternativesBecomeLookups(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		filter      string
		nodes, want int
	}{
		"an id or an email":           {filter: `id=a OR email=a`, nodes: 3, want: 2},
		"spellings of one email":      {filter: `id="a@x" OR email="a@x" OR email="A@x"`, nodes: 3, want: 1},
		"an invalid id":               {filter: `id="@"`, nodes: 3, want: 0},
		"among other conditions":      {filter: `name=n (id=a OR email=a) NOT id=b`, nodes: 3, want: 2},
		"the narrower condition":      {filter: `id=(a OR b OR c) id=b`, nodes: 3, want: 1},
		"a double negation":           {filter: `NOT (NOT id=a NOT id=b)`, nodes: 3, want: 2},
		"a group for both":            {filter: `(email=a OR attributes.nick=a) group=7`, nodes: 3, want: 2},
		"a group for one":             {filter: `email=a OR (group=7 attributes.nick=a)`, nodes: 3, want: 2},
		"two groups":                  {filter: `group=(1 OR 2) (email=a OR attributes.nick=a)`, nodes: 3, want: 3},
		"an element":                  {filter: `attributes.logins:"a"`, nodes: 3, want: 1},
		"an equal element":            {filter: `attributes.logins=(a OR b)`, nodes: 3, want: 2},
		"an email or two elements":    {filter: `email=a OR attributes.logins:(a OR b)`, nodes: 3, want: 3},
		"the most lookups":            {filter: "email=" + anyOf(100), nodes: 20, want: 100},
		"the most in larger clusters": {filter: "email=" + anyOf(10), nodes: 21, want: 10},
	} {
		t.Run(name, func(t *testing.T) {
			p := planFilter(t, c.filter, c.nodes)
			if p.source != FromUnique {
				t.Errorf("got the source %s, want %s", p.source, FromUnique)
			}
			if len(p.lookups) != c.want || p.others != nil {
				t.Errorf("got %d lookups and a search for %v, want only %d lookups", len(p.lookups), p.others, c.want)
			}
		})
	}
}

func TestOtherAlternativesAreLeftToASearch(t *testing.T) {
	t.Parallel()
	for filter, index := range map[string]string{
		`email=a OR attributes.nick=a`:                 `"nick"`,
		`attributes.code=a OR email=a`:                 `"code"`,
		`id=a OR name=a`:                               "name",
		`group=(7 OR 8) OR id=a`:                       "group",
		`attributes.logins:a OR name=a`:                "name",
		`attributes.logins:a OR attributes.logins.a:*`: `"logins"`,
	} {
		p := planFilter(t, filter, 3, "name", "attributes.nick", "attributes.code", "attributes.logins")
		if len(p.lookups) != 1 {
			t.Errorf("%s: got %d lookups, want 1", filter, len(p.lookups))
		}
		if p.others == nil || search.IndexesFor(&search.Query{Terms: p.others}, []string{index}) == nil {
			t.Errorf("%s: the index on %s cannot serve the other users, %v", filter, index, p.others)
		}
	}
}

func TestOtherFiltersGetNoLookups(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		filter string
		nodes  int
	}{
		"unique per group, without a group": {filter: `attributes.nick=a`, nodes: 3},
		"unique in only one of the groups":  {filter: `(group=7 attributes.nick=a) OR name=a`, nodes: 3},
		"all groups but one":                {filter: `NOT group=7 attributes.nick=a`, nodes: 3},
		"a field without an index":          {filter: `id=a OR name=a`, nodes: 3},
		"an unverified element":             {filter: `attributes.code:a`, nodes: 3},
		"a negated id":                      {filter: `id=a OR NOT id=b`, nodes: 3},
		"a negated element":                 {filter: `NOT attributes.logins:a`, nodes: 3},
		"an empty value":                    {filter: `email="" OR NOT email:*`, nodes: 3},
		"too many nodes":                    {filter: "email=" + anyOf(11), nodes: 21},
		"too many lookups":                  {filter: "attributes.nick=(a OR b) group=" + anyOf(51), nodes: 3},
	} {
		t.Run(name, func(t *testing.T) {
			p := planFilter(t, c.filter, c.nodes)
			if p.source == FromUnique {
				t.Errorf("got the source %s, want another", p.source)
			}
			if len(p.lookups) != 0 {
				t.Errorf("got %d lookups, want 0", len(p.lookups))
			}
		})
	}
}

// This is the example in the comment of chooseTerms.
func TestOneLaterLookupReplacesSeveral(t *testing.T) {
	t.Parallel()
	selected, rejected := verdictsAfter(3)
	chosen, suffice := chooseTerms([]branch{
		{holds: 2, fails: 1, identifies: true},
		{holds: 2, fails: rejected, identifies: true},
		{holds: selected, fails: rejected, identifies: true},
	})

	if !suffice {
		t.Error("got no sufficient choice")
	}
	if want := []int{2}; !slices.Equal(chosen, want) {
		t.Errorf("got the terms %v, want %v", chosen, want)
	}
}
