package router

import (
	"bufio"
	"bytes"
	"net/url"
	"slices"
	"testing"

	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
	"tandem/wire/api"
)

func TestNoProtocolDropsAParameter(t *testing.T) {
	t.Parallel()
	examples := map[api.ParameterKind]string{api.IndexedValue: "7", api.Words: "ada", api.AttributeValue: "pro",
		api.TimeBound: "2026-01-31", api.Expression: "id:*"}

	for _, p := range api.Parameters {
		if p.Kind == api.Paging || p.Kind == api.Option || p.Name == "order_by" {
			continue
		}
		t.Run(p.Name, func(t *testing.T) {
			values := url.Values{"attributes.other": {"x"}, p.Name: {examples[p.Kind]}} // a search in any case
			q, bad := api.ParseListQuery(values)
			if bad != nil {
				t.Fatalf("got %v; add a valid example of the parameter's kind to this test", bad)
			}
			if got := len(q.Search.Terms); got != 2 {
				t.Fatalf("got %d terms, want 2; add a case for the parameter's kind to api.parseSearch", got)
			}

			if got := scanFrame(t, &q).Selection.Terms; !slices.Equal(got, q.Search.Terms) {
				t.Errorf("a node tests %v, want %v", got, q.Search.Terms)
			}
		})
	}
}

func TestAScanFrameSelectsTheUsersOfItsQuery(t *testing.T) {
	t.Parallel()
	users := []shard.Record{
		{ID: "a", Name: "Ada", Email: "a@x", Group: 1, Created: 1, Attributes: `{"tag":"red"}`},
		{ID: "b", Name: "Bob", Email: "b@x", Group: 1, Created: 2e12, Attributes: `{"tag":["red","blue"]}`},
		{ID: "c", Name: "Ada", Email: "c@x", Group: 2, Created: 2e12, Attributes: `{"tag":"blue"}`},
	}

	for _, c := range []struct {
		parameters url.Values
		want       string
	}{
		{url.Values{"q": {"ada"}}, "ac"},
		{url.Values{"q": {"ada"}, "group": {"1"}}, "a"},
		{url.Values{"q": {"ada"}, "email": {"c@x"}}, "c"},
		{url.Values{"group": {"1"}, "order_by": {"name"}}, "ab"},
		{url.Values{"created_after": {"2026-01-31"}}, "bc"},
		{url.Values{"attributes.tag": {"blue"}}, "bc"},
		{url.Values{"filter": {`attributes.tag = "red"`}}, "ab"},
		{url.Values{"filter": {`attributes.tag != "red"`}}, "c"},
	} {
		q, bad := api.ParseListQuery(c.parameters)
		if bad != nil {
			t.Fatalf("%v: %v", c.parameters, bad)
		}

		matcher := search.NewMatcher(scanFrame(t, &q).Selection)

		var got string
		for _, user := range users {
			if search.Matches(matcher, &user) {
				got += user.ID
			}
		}
		if got != c.want {
			t.Errorf("%v: got the users %q, want %q", c.parameters, got, c.want)
		}
	}
}

// scanFrame returns the first frame of a query's scan, as a node decodes it.
func scanFrame(t *testing.T, q *api.ListQuery) *wire.Message {
	t.Helper()
	j := NewJob(q, Caller{})
	j.unsuitable = []Source{FromIndex}
	j.plan = planQuery(&j, new(findRequirements(&j, nil)))
	startScan(shard.Layout{Nodes: 1, Shards: 1}, &j)

	link := newLink("db-0", never, nil)
	frames := planScan(&j, &ViewSet{Nodes: []Node{{Links: []*Link{link}}}}, []int{0}, false, 0)

	return asReceived(t, frames[0].message)
}

// asReceived returns a message as a node decodes it.
func asReceived(t *testing.T, sent *wire.Message) *wire.Message {
	t.Helper()
	codec := wire.NewCodec()
	frame := codec.AppendFrame(nil, sent)
	body, err := wire.ReadFrame(bufio.NewReader(bytes.NewReader(frame)), nil)
	if err != nil {
		t.Fatal(err)
	}
	var m wire.Message
	if err := codec.Decode(&m, body); err != nil {
		t.Fatal(err)
	}

	return &m
}
