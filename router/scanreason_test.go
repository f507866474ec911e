package router

import (
	"net/url"
	"strings"
	"testing"

	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire/api"
)

// reasonFor returns the reason of a query that has ended in a scan, after its indexes have failed with failure.
func reasonFor(t *testing.T, query, indexed string, failure error, constraints ...shard.Constraint) string {
	t.Helper()
	values, _ := url.ParseQuery(query)
	q, bad := api.ParseListQuery(values)
	if bad != nil {
		t.Fatalf("%s: %v", query, bad)
	}
	set := ViewSet{Indexed: Indexed{Names: strings.Fields(indexed)}, Constraints: shard.Constraints{List: constraints}}

	j := NewJob(&q, Caller{})
	j.plan = plan{source: FromScan, rest: q.Search}
	j.plan.rest.Terms = findRequirements(&j, search.AppendUniqueFields(nil, constraints)).terms
	j.indexFailure = failure
	ExplainScan(&Router{Views: NewViews(set)}, &j)

	return j.Result.Scan.Code + ": " + j.Result.Scan.Detail
}

func TestAScanSaysWhy(t *testing.T) {
	t.Parallel()
	const (
		noIndex = "not_indexable: no index can serve it"
		full    = "name created updated attributes.a attributes.b attributes.c attributes.d attributes.e"
	)

	for _, c := range []struct {
		query, indexed string
		failure        error
		want           string
	}{
		{"filter=attributes.org=SECRET", "", nil, "missing_index: an index on attributes.org would serve it"},
		{"attributes.org=SECRET&q=SECRET", "name", nil, "missing_index: an index on attributes.org would"},
		{"filter=attributes.orgs:SECRET", "", nil, "missing_index: an index on attributes.orgs would"},
		{"filter=created>2026-01-31 name=SECRET", "", nil, "missing_index: an index on name would"},
		{"order_by=created desc", "", nil, "missing_index: an index on created would"},
		{"filter=group=7", "", ErrNoIndex, "missing_index: an index on group would"},
		{"filter=group=(7 OR 8)", "", ErrNoIndex, "missing_index: an index on group would"},
		{"filter=group=7 OR email=SECRET", "", ErrNoIndex, "missing_index: it needs indexes on group and email, and"},
		{"filter=attributes.a.b:SECRET", "", nil, "missing_index: an index on attributes.a.b would"},
		{"filter=name=SECRET OR attributes.a=1", "", nil, "missing_index: indexes on name and attributes.a would"},
		{"filter=name=SECRET OR attributes.a=1", "name", nil, "missing_index: an index on attributes.a would"},
		{"filter=email=SECRET OR name=SECRET", "", nil, "missing_index: an index on name would serve it, if the " +
			"cluster also has an index on email"},
		{"filter=attributes.org=SECRET", full, nil, "index_limit: it lacks an index on attributes.org, but"},

		{"filter=name=SECRET", "name", ErrBackfilling, "index_not_ready: its index is still being built"},
		{"filter=name=SECRET", "name", ErrNoIndex, "index_not_ready: a node does not have"},
		{"order_by=attributes.a", full, errUnranked, "missing_values: the list has reached the users without a value " +
			"in attributes.a, or with an array or object there; the condition attributes.a:* leaves out those who lack it"},

		{"filter=attributes.org!=SECRET", "", nil, noIndex},
		{"filter=NOT name=SECRET", "name", nil, noIndex},
		{"filter=name=SECRET OR (SECRET)", "", nil, noIndex},
		{"order_by=id", "", nil, noIndex},
		{"order_by=email", "", nil, noIndex},
		{"filter=id>SECRET", "", nil, noIndex},
		{`filter=attributes."a b"=1`, "", nil, noIndex},
		{`filter=attributes."a.b"=1`, "", nil, noIndex},
		{`filter=attributes."a\r\n"=1`, "", nil, noIndex},
		{"attributes.a.b=1", "", nil, "not_indexable: no index serves a parameter such as attributes.a.b"},
	} {
		got := reasonFor(t, c.query, c.indexed, c.failure)
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.query, got, c.want)
		}
		if strings.Contains(got, "SECRET") {
			t.Errorf("%s: %q has a value", c.query, got)
		}
	}
}

func TestABroadQueryIsAdvisedOnlyANewIndex(t *testing.T) {
	t.Parallel()

	for query, want := range map[string]string{
		"filter=attributes.plan=pro":                     "",
		"filter=attributes.plan=pro group=7":             "", // it may have an index
		"filter=attributes.plan=pro attributes.org!=a":   "",
		"filter=attributes.plan=pro attributes.org=a":    "an index on attributes.org may help",
		"filter=attributes.org=a&order_by=created desc":  "an index on attributes.org may help",
		"filter=attributes.plan=pro OR attributes.org=a": "",
	} {
		reason, advice, _ := strings.Cut(reasonFor(t, query, "attributes.plan created", ErrTooMany), "; ")
		if !strings.HasPrefix(reason, api.ScanTooBroad) || advice != want {
			t.Errorf("%s: got %q and the advice %q, want %q", query, reason, advice, want)
		}
	}
}

func TestNoIndexIsAdvisedForAFieldThatIgnoresCase(t *testing.T) {
	t.Parallel()
	nick := shard.Constraint{Field: "attributes.nick+ignore-case", State: shard.Verified}

	got := reasonFor(t, "filter=starts_with(attributes.nick, a)", "", nil, nick)
	if !strings.HasPrefix(got, api.ScanNotIndexable) {
		t.Errorf("got %q", got)
	}
}
