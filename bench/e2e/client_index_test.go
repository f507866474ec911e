package e2e

import (
	"fmt"
	"net/http"
	"reflect"
	"testing"
	"time"

	"tandem/client"
	"tandem/wire/api"
)

// sourceCounter is a transport that counts the responses from each source. Only one goroutine may use it.
type sourceCounter map[string]int

func (s sourceCounter) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := http.DefaultTransport.RoundTrip(r)
	if err == nil && response.Header.Get(api.SourceHeader) != "" {
		s[response.Header.Get(api.SourceHeader)]++
	}
	return response, err
}

// hasScanned reports whether a direct client has ever taken a slot for a scan. It shows its sources in no other way.
func hasScanned(direct *client.Client) bool {
	transport := reflect.ValueOf(direct).Elem().FieldByName("transport").Elem()
	return transport.FieldByName("limits").Elem().FieldByName("idleScans").Len() > 0
}

func TestBothTransportsUseFieldIndexes(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	c.addAccounts(300)
	for i := range 40 {
		c.must(200, "PATCH", fmt.Sprintf("/api/user/user-%03d", 7*i),
			fmt.Sprintf(`{"attributes":{"orgs":["o%d","all"],"seen":"2020-02-29T23:00:0%dZ"}}`, i%3, i%4))
	}

	march := time.Date(2020, 3, 1, 0, 0, 0, 0, time.FixedZone("", 3600))
	queries := []client.Query{
		{Filter: "attributes.orgs:?", Args: []any{"o1"}},
		{Filter: `attributes.orgs:"all" attributes.plan!="free"`, OrderBy: "name desc"},
		{Attributes: map[string]string{"orgs": "o2"}, Text: "a"},
		{Filter: "attributes.logins=17"},
		{Filter: "attributes.logins<?", Args: []any{30}, OrderBy: "attributes.logins desc"},
		{Filter: "created<?", Args: []any{march}, Fields: []string{"name"}},
		{Filter: "attributes.seen=?", Args: []any{march}},
		{Filter: "attributes.seen>? attributes.seen<=?", Args: []any{march, march.Add(time.Second)}},
		{Filter: "attributes.seen<=?", Args: []any{march}, OrderBy: "attributes.seen desc"},
		{CreatedAfter: march},
		{Filter: `starts_with(name,"Zo")`, OrderBy: "name"},
		{OrderBy: "created desc"},
	}
	answer := func(reader *client.Client, q client.Query) (users []client.User) {
		q.PageSize = 17
		for user, err := range reader.List(t.Context(), q) {
			succeed(t, err)
			users = append(users, user)
		}
		if n, err := reader.Count(t.Context(), q); n != len(users) || n == 0 {
			t.Errorf("%+v: counted %d, %v, but listed %d", q, n, err, len(users))
		}
		return users
	}

	urls := c.clientURLs()
	scanner := connect(t, urls["direct"], client.Options{})
	var scanned [][]client.User
	for _, q := range queries {
		scanned = append(scanned, answer(scanner, q))
	}
	if !hasScanned(scanner) {
		t.Fatal("without indexes, no scan is noticed")
	}
	for _, field := range []string{"attributes.orgs", "attributes.logins", "attributes.seen", "created", "name"} {
		c.mustTandem("index", "create", field)
	}

	sources := sourceCounter{}
	rest, direct := connect(t, urls["rest"], client.Options{Transport: sources}), connect(t, urls["direct"], client.Options{})
	for i, q := range queries {
		for transport, reader := range map[string]*client.Client{"rest": rest, "direct": direct} {
			if got := answer(reader, q); !reflect.DeepEqual(got, scanned[i]) {
				t.Errorf("%s: %+v: the %d users differ from the %d of a scan", transport, q, len(got), len(scanned[i]))
			}
		}
		if sources["scan"] > 0 {
			t.Fatalf("%+v: the gateway has scanned", q)
		}
		if hasScanned(direct) {
			t.Fatalf("%+v: the direct client has scanned", q)
		}
	}
}
