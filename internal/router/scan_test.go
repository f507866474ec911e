package router

import (
	"bufio"
	"bytes"
	"net/url"
	"reflect"
	"slices"
	"testing"

	"tandem/internal/api"
	"tandem/internal/capability"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
)

// A node either gets all conditions of a search, or is too old to be sent it.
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

			j := NewJob(&q, Caller{})
			j.unsuitable = []Source{FromIndex}
			j.plan = planQuery(&j, new(findRequirements(&j, nil)))
			m := scanFrame(&j, &j.plan.rest)

			for version := searchVersion(m); version <= wire.Most; version++ {
				if got := termsAtNode(t, m, version); !slices.Equal(got, q.Search.Terms) {
					t.Errorf("protocol %d: a node tests %v, want %v; leave the frozen wire.Query as it is, and "+
						"send the condition as a term", version, got, q.Search.Terms)
				}
			}
		})
	}
}

func TestParametersOfProtocol5StillReachItsNodes(t *testing.T) {
	t.Parallel()
	q, _ := api.ParseListQuery(url.Values{"q": {"ada"}, "attributes.plan": {"pro"}, "created_after": {"2026-01-31"},
		"created_before": {"2027-01-31"}, "updated_after": {"2026-01-31"}})
	j := NewJob(&q, Caller{})

	if got := searchVersion(scanFrame(&j, &q.Search)); got != capability.AttributeFrames {
		t.Errorf("the search needs protocol %d, want %d", got, capability.AttributeFrames)
	}
	if got := reflect.TypeFor[wire.Query]().NumField(); got != 5 {
		t.Errorf("wire.Query has %d fields, but its codec is frozen at 5; add a row to api.Parameters instead", got)
	}
}

// scanFrame returns a job's frame for one shard.
func scanFrame(j *Job, q *search.Query) *wire.Message {
	m := &wire.Message{Kind: wire.Search, Selection: (*wire.Selection)(q)}
	fitToOneShard(j, m, 1)

	return m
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

// termsAtNode returns the terms that a node tests after it has received a search in a protocol version.
func termsAtNode(t *testing.T, sent *wire.Message, version uint64) []search.Term {
	t.Helper()
	m := asReceived(t, sent, version)
	if m.Selection != nil {
		return m.Selection.Terms
	}
	filter := shard.Filter{Fields: m.Fields, Email: m.Record.Email, Group: m.Record.Group}

	return search.Compile(filter, (*search.SimpleQuery)(m.Query), nil)
}
