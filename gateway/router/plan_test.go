package router

import (
	"net/url"
	"testing"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/shard/search"
)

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
		`attributes.nick=(Bob OR ADA)`:                FromScan,
		`attributes.nick:ADA attributes.nick!=7`:      FromScan,
		`NOT attributes.nick!=ADA`:                    FromScan,
		`attributes.nick<a attributes.code!=C`:        FromScan,
	} {
		for text, want := range map[string]bool{filter: true, "NOT (" + filter + ")": false} {
			q, _ := api.ParseListQuery(url.Values{"filter": {text}})
			p := planQuery(&q, true, constraints, nil)
			rest := &p.rest
			got := search.Matches(search.NewMatcher(rest), &user)
			if got != want || !search.IsValid(rest) || (want && p.source != source) {
				t.Errorf("%s: got %t from %s", text, got, p.source)
			}
		}
	}
}
