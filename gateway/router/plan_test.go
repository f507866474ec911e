package router

import (
	"fmt"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/shard/search"
)

func planFor(q *api.ListQuery, constraints []shard.Constraint, nodes int) plan {
	set := &ViewSet{Heard: true, Constraints: shard.Constraints{List: constraints}}
	for node := range nodes {
		set.Views = append(set.Views, shard.View{Leader: node})
	}
	router := &Router{Layout: shard.Layout{Shards: nodes}, Views: new(atomic.Pointer[ViewSet])}
	router.Views.Store(set)

	j := NewJob(q, Caller{})
	Advance(router, &j)
	return j.plan
}

func TestAlternativesBecomeLookups(t *testing.T) {
	t.Parallel()
	constraints := []shard.Constraint{{Field: "attributes.code", State: shard.Checking},
		{Field: "attributes.logins+each", State: shard.Verified},
		{Field: "attributes.nick+per-group", State: shard.Verified}, {Field: "email", State: shard.Verified}}
	values := func(n int) string {
		list := "(0"
		for i := 1; i < n; i++ {
			list += fmt.Sprint(" OR ", i)
		}
		return list + ")"
	}

	const none = -1
	for _, c := range []struct {
		filter         string
		nodes, lookups int
	}{
		{`id=a OR email=a`, 3, 2}, {`id="a@x" OR email="a@x" OR email="A@x"`, 3, 1}, {`id="@"`, 3, 0},
		{`name=n (id=a OR email=a) NOT id=b`, 3, 2}, {`id=(a OR b OR c) id=b`, 3, 1}, {`NOT (NOT id=a NOT id=b)`, 3, 2},
		{`email=a OR attributes.nick=a group=7`, 3, 2}, {`email=a OR (group=7 attributes.nick=a)`, 3, 2},
		{`group=(1 OR 2) email=a OR attributes.nick=a`, 3, 3}, {`email=a OR attributes.nick=a`, 3, none},
		{`NOT group=7 attributes.nick=a`, 3, none}, {`email=a OR attributes.code=a`, 3, none}, {`id=a OR name=a`, 3, none},
		{`id=a OR NOT id=b`, 3, none}, {`email="" OR NOT email:*`, 3, none},
		{`attributes.logins:"a"`, 3, 1}, {`email=a OR attributes.logins:(a OR b)`, 3, 3}, {`attributes.code:a`, 3, none},
		{`NOT attributes.logins:a`, 3, none}, {`attributes.logins:a OR attributes.logins.a:*`, 3, none},
		{"email=" + values(100), 20, 100}, {"email=" + values(10), 21, 10}, {"email=" + values(11), 21, none},
		{"attributes.nick=(a OR b) group=" + values(51), 3, none},
	} {
		q, bad := api.ParseListQuery(url.Values{"filter": {c.filter}})
		p := planFor(&q, constraints, c.nodes)
		if bad != nil || (p.source == FromUnique) != (c.lookups != none) || len(p.lookups) != max(c.lookups, 0) {
			t.Errorf("%.60s: got %d lookups from %s and %v, want %d", c.filter, len(p.lookups), p.source, bad, c.lookups)
		}
	}

	// Escaping makes the second key six times as long, so that its frame could not even be encoded.
	for _, key := range []string{"k", "\x01"} {
		q, _ := api.ParseListQuery(url.Values{"filter": {"attributes." + strings.Repeat(key, 1000) + ":" + values(100)}})
		if p := planFor(&q, nil, 3); p.refusal != ErrLargeFilter {
			t.Errorf("a long key of %q: got %v", key, p.refusal)
		}
	}
}

func TestCaseIsIgnoredInEveryEquality(t *testing.T) {
	t.Parallel()
	constraints := []shard.Constraint{
		{Field: "attributes.code", State: shard.Verified}, {Field: "attributes.code+ignore-case", State: shard.Checking},
		{Field: "attributes.nick", State: shard.Dropping}, {Field: "attributes.nick+ignore-case", State: shard.Verified},
		{Field: "email+ignore-case+per-group", State: shard.Verified}}
	user := shard.Record{ID: "a", Email: "Åda@x", Attributes: `{"code":"c","nick":"Ada"}`}

	for filter, source := range map[string]Source{
		`attributes.code=c attributes.nick=ADA`:       FromUnique,
		`attributes.code=c NOT attributes.nick=Adele`: FromUnique,
		`email="åda@x" attributes.nick=ADA`:           FromUnique,
		`email="åda@x" id=a`:                          FromUnique,
		`email="åda@x"`:                               FromScan,
		`attributes.nick=(Bob OR ADA)`:                FromUnique,
		`attributes.nick:ADA attributes.nick!=7`:      FromUnique,

		`starts_with(email, "åD") ends_with(attributes.nick, DA) -starts_with(email, a)`: FromScan,

		`NOT attributes.nick!=ADA`:             FromScan,
		`attributes.nick<a attributes.code!=C`: FromScan,
	} {
		for text, want := range map[string]bool{filter: true, "NOT (" + filter + ")": false} {
			q, _ := api.ParseListQuery(url.Values{"filter": {text}})
			p := planFor(&q, constraints, 3)
			rest := &p.rest
			got := search.Matches(search.NewMatcher(rest), &user)
			if got != want || !search.IsValid(rest) || (want && p.source != source) {
				t.Errorf("%s: got %t from %s", text, got, p.source)
			}
		}
	}
}

func TestElementIsFoundWhileItsConstraintIsChecked(t *testing.T) {
	t.Parallel()
	q, _ := api.ParseListQuery(url.Values{"attributes.logins": {"A"}})
	p := planFor(&q, []shard.Constraint{{Field: "attributes.logins+each+ignore-case", State: shard.Checking}}, 3)

	if !search.Matches(search.NewMatcher(&p.rest), &shard.Record{Attributes: `{"logins":["b","a"]}`}) {
		t.Errorf("the scan %+v misses the element", p.rest)
	}
}
