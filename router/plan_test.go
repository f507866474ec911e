package router

import (
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire/api"
)

func planFor(q *api.ListQuery, constraints []shard.Constraint, nodes int, indexes ...string) plan {
	set := &ViewSet{Heard: true, Constraints: shard.Constraints{List: constraints}, Indexed: Indexed{Names: indexes}}
	for node := range nodes {
		set.Views = append(set.Views, shard.View{Leader: node})
	}
	router := &Router{Layout: shard.Layout{Shards: nodes}, Views: new(atomic.Pointer[ViewSet])}
	router.Views.Store(set)

	j := NewJob(q, Caller{})
	Advance(router, &j)
	return j.plan
}

func TestALongKeyIsRefused(t *testing.T) {
	t.Parallel()

	// Escaping makes the second key six times as long, so that its frame could not even be encoded.
	for _, key := range []string{"k", "\x01"} {
		q, _ := api.ParseListQuery(url.Values{"filter": {"attributes." + strings.Repeat(key, 1000) + ":" + anyOf(100)}})
		if p := planFor(&q, nil, 3); p.refusal != ErrLargeFilter {
			t.Errorf("a long key of %q: got %v, want %v", key, p.refusal, ErrLargeFilter)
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
			if got := search.Matches(search.NewMatcher(rest), &user); got != want {
				t.Errorf("%s: got %t, want %t", text, got, want)
			}
			if !search.IsValid(rest) {
				t.Errorf("%s: nodes would refuse %+v", text, rest)
			}
			if want && p.source != source {
				t.Errorf("%s: got the source %s, want %s", text, p.source, source)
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
