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

			for version := uint64(wire.Least); version <= wire.Most; version++ {
				if got := scanFrame(t, &q, version).Selection.Terms; !slices.Equal(got, q.Search.Terms) {
					t.Errorf("protocol %d: a node tests %v, want %v", version, got, q.Search.Terms)
				}
			}
		})
	}
}

// The frame of the oldest protocol has further fields for some conditions, which stay empty. Its nodes also compare an
// array as a whole, unless the operator is Has.
func TestNodesOfEveryProtocolSelectTheSameUsers(t *testing.T) {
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

		for version := uint64(wire.Least); version <= wire.Most; version++ {
			matcher := search.NewMatcher(scanFrame(t, &q, version).Selection)
			search.AdaptTo(matcher, version)

			var got string
			for _, user := range users {
				if search.Matches(matcher, &user) {
					got += user.ID
				}
			}
			if got != c.want {
				t.Errorf("%v in protocol %d: got the users %q, want %q", c.parameters, version, got, c.want)
			}
		}
	}
}

// scanFrame returns the first frame of a query's scan, as a node of a protocol version decodes it.
func scanFrame(t *testing.T, q *api.ListQuery, version uint64) *wire.Message {
	t.Helper()
	j := NewJob(q, Caller{})
	j.unsuitable = []Source{FromIndex}
	j.plan = planQuery(&j, new(findRequirements(&j, nil)))
	startScan(shard.Layout{Nodes: 1, Shards: 1}, &j)

	link := newLink("db-0", never, nil)
	link.version.Store(&version)
	frames := planScan(&j, &ViewSet{Nodes: []Node{{Links: []*Link{link}}}}, []int{0}, false, 0)

	return asReceived(t, frames[0].message, version)
}

// asReceived returns a message as a node decodes it in a protocol version.
func asReceived(t *testing.T, sent *wire.Message, version uint64) *wire.Message {
	t.Helper()
	codec := wire.NewCodec().As(version)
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
