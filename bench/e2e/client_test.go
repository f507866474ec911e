package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/client"
)

// This file has the cases that the Go client must pass with both of its transports.

// clientURLs returns a cluster's URL for each transport. The direct one leaves a node for the client to discover.
func (c *testCluster) clientURLs() map[string]string {
	return map[string]string{"rest": "http://" + c.plan.HTTP, "direct": "tandem://" + c.plan.Addrs[1] + "," + c.plan.Addrs[0]}
}

// connect returns a client that is closed when the test ends.
func connect(t *testing.T, url string, options client.Options) *client.Client {
	t.Helper()
	c, err := client.Connect(t.Context(), url, options)
	succeed(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// wantClass checks that err has a class and names a field, and that it leaves no doubt.
func wantClass(t *testing.T, err, class error, field string) {
	t.Helper()
	got, _ := errors.AsType[client.Error](err)
	if !errors.Is(err, class) || got.Field != field || errors.Is(err, client.ErrUncertain) {
		t.Errorf("got %v with the field %q, want %v with %q", err, got.Field, class, field)
	}
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// errOf drops a call's result.
func errOf[T any](_ T, err error) error { return err }

// idsOf returns the ids of a list, in its order.
func idsOf(users iter.Seq2[client.User, error]) (ids []string, err error) {
	for user, err := range users {
		if err != nil {
			return ids, err
		}
		ids = append(ids, user.ID)
	}
	return ids, nil
}

func TestClient(t *testing.T) {
	t.Parallel()
	cases := map[string]func(*testing.T, *client.Client){"life of a user": clientLifeOfAUser, "replace": clientReplaces,
		"increments and conditions": clientComputes,
		"invalid input":             clientRejectsInvalidInput, "batch": clientBatches, "queries": clientQueries,
		"ended context": clientHonoursItsContext, "many": clientGetsMany, "map": clientPatchesWithAMap,
		"arrays": clientLooksIntoArrays}

	for _, transport := range []string{"rest", "direct"} {
		t.Run(transport, func(t *testing.T) {
			plan := planTest(t, 3)
			plan.Indexes, plan.Shards = "email,group", 12
			c := connect(t, startPlan(t, plan).clientURLs()[transport], client.Options{})
			for name, run := range cases {
				t.Run(name, func(t *testing.T) { run(t, c) })
			}
		})
	}
}

func clientLifeOfAUser(t *testing.T, c *client.Client) {
	ctx := t.Context()
	ada, err := c.Create(ctx, client.User{Name: "Ada", Email: "ada@example.org", Group: -7,
		Attributes: []byte(`{ "a": 1, "b": 2 }`)})
	if err != nil || ada.ID == "" || ada.ETag == "" || ada.Created.IsZero() || ada.Name != "Ada" || ada.Group != -7 ||
		string(ada.Attributes) != `{"a":1,"b":2}` {
		t.Fatalf("created %+v, %v", ada, err)
	}
	if got, err := c.Get(ctx, ada.ID); !reflect.DeepEqual(got, ada) {
		t.Errorf("got %+v, %v, want %+v", got, err, ada)
	}
	wantClass(t, errOf(c.Create(ctx, ada)), client.ErrExists, "")

	patch := client.Patch{Name: new(""), Group: new(int64(0)), Attributes: []byte(`{"a":null,"c":3}`)}
	next, err := c.Update(ctx, ada.ID, patch, client.IfMatch(ada.ETag))
	if err != nil || next.Name != "" || next.Group != 0 || next.Email != ada.Email || next.ETag == ada.ETag ||
		string(next.Attributes) != `{"b":2,"c":3}` || next.Created != ada.Created {
		t.Fatalf("updated to %+v, %v", next, err)
	}
	wantClass(t, errOf(c.Update(ctx, ada.ID, patch, client.IfMatch(ada.ETag))), client.ErrPreconditionFailed, "")
	wantClass(t, c.Delete(ctx, ada.ID, client.IfMatch(ada.ETag)), client.ErrPreconditionFailed, "")

	succeed(t, c.Delete(ctx, ada.ID, client.IfMatch(next.ETag)))
	wantClass(t, errOf(c.Get(ctx, ada.ID)), client.ErrNotFound, "")
	wantClass(t, errOf(c.Update(ctx, ada.ID, patch)), client.ErrNotFound, "")
	wantClass(t, c.Delete(ctx, ada.ID), client.ErrNotFound, "")
}

func clientReplaces(t *testing.T, c *client.Client) {
	ctx := t.Context()
	user := client.User{ID: "replaced", Name: "Old", Attributes: []byte(`{"a":null}`),
		Created: time.Date(2019, 5, 1, 9, 30, 0, 0, time.UTC)}
	wantClass(t, errOf(c.Replace(ctx, user, client.IfExists())), client.ErrPreconditionFailed, "")

	etag, err := c.Replace(ctx, user)
	succeed(t, err)
	etag, err = c.Replace(ctx, client.User{ID: user.ID, Name: "New"}, client.IfMatch(etag))
	succeed(t, err)

	got, err := c.Get(ctx, user.ID)
	if err != nil || got.Name != "New" || got.Attributes != nil || got.ETag != etag || got.Created != user.Created {
		t.Errorf("got %+v, %v", got, err)
	}
}

func clientComputes(t *testing.T, c *client.Client) {
	ctx := t.Context()
	user, err := c.Create(ctx, client.User{Attributes: []byte(`{"credits":7,"roles":["trial"],"plan":"a*"}`)})
	succeed(t, err)

	spend := client.Patch{Increment: map[string]any{"attributes.credits": -5, "attributes.spent": json.Number("0.50")},
		Add: map[string][]any{"attributes.roles": {"editor"}, "attributes.none": nil}, Remove: map[string][]any{"attributes.roles": {"trial"}}}
	isCovered := client.If("attributes.credits >= ? AND attributes.plan = ?", 5, "a*")
	got, err := c.Update(ctx, user.ID, spend, isCovered, client.IfMatch(user.ETag))
	if want := `{"credits":2,"roles":["editor"],"plan":"a*","spent":0.50,"none":[]}`; string(got.Attributes) != want {
		t.Errorf("got %s, %v; want %s", got.Attributes, err, want)
	}

	wantClass(t, errOf(c.Update(ctx, user.ID, spend, isCovered)), client.ErrPreconditionFailed, "")
	wantClass(t, errOf(c.Batch(ctx, client.OpDelete(user.ID, isCovered))), client.ErrPreconditionFailed, "")
	wantClass(t, c.Delete(ctx, user.ID, isCovered), client.ErrPreconditionFailed, "")
	wantClass(t, c.Delete(ctx, "nobody", isCovered), client.ErrNotFound, "")
	wantClass(t, c.Delete(ctx, user.ID, client.If("")), client.ErrInvalid, "if")
	wantClass(t, c.Delete(ctx, user.ID, client.If("group = ?")), client.ErrInvalid, "if")
	wantClass(t, c.Delete(ctx, user.ID, isCovered, client.If("group = 0")), client.ErrInvalid, "if")
	wantClass(t, errOf(c.Replace(ctx, user, isCovered)), client.ErrInvalid, "if")
	wrongType := client.Patch{Increment: map[string]any{"attributes.plan": 1}}
	wantClass(t, errOf(c.Update(ctx, user.ID, wrongType)), client.ErrInvalid, "attributes.plan")

	succeed(t, errOf(c.Batch(ctx, client.OpUpdate(user.ID, spend))))
	succeed(t, c.Delete(ctx, user.ID, client.If("attributes.credits = -3")))
}

func clientRejectsInvalidInput(t *testing.T, c *client.Client) {
	ctx, half := t.Context(), strings.Repeat("x", 9<<10)
	for field, user := range map[string]client.User{
		"id":           {ID: "a/b"},
		"name":         {Name: "\xff"},
		"email":        {Name: half, Email: half},
		"attributes":   {Name: half, Attributes: []byte(`{"a":"` + half + `"}`)},
		"attributes.a": {Attributes: []byte(`{"a":1,"a":2}`)},
	} {
		wantClass(t, errOf(c.Create(ctx, user)), client.ErrInvalid, field)
	}
	wantClass(t, errOf(c.Create(ctx, client.User{Attributes: []byte(`{} {}`)})), client.ErrInvalid, "attributes")
	wantClass(t, errOf(c.Get(ctx, "")), client.ErrInvalid, "id")
	wantClass(t, errOf(c.GetByEmail(ctx, "")), client.ErrNotFound, "")
	wantClass(t, errOf(c.GetInGroup(ctx, 1, "email", "")), client.ErrNotFound, "")
	wantClass(t, errOf(c.GetMany(ctx, []string{"a", ""})), client.ErrInvalid, "id")
	wantClass(t, errOf(idsOf(c.List(ctx, client.Query{PageSize: 1001}))), client.ErrInvalid, "limit")
	wantClass(t, errOf(idsOf(c.Search(ctx, ""))), client.ErrInvalid, "q")
	wantClass(t, errOf(c.Count(ctx, client.Query{Filter: "name=?"})), client.ErrInvalid, "filter")

	// Only the node knows that the next update is too large. An empty ETag must not mean "any".
	large, err := c.Create(ctx, client.User{Name: half})
	succeed(t, err)
	wantClass(t, errOf(c.Update(ctx, large.ID, client.Patch{Email: &half})), client.ErrInvalid, "name")
	wantClass(t, c.Delete(ctx, large.ID, client.IfMatch("")), client.ErrInvalid, "")
}

func clientBatches(t *testing.T, c *client.Client) {
	ops := []client.Op{
		client.OpCreate(client.User{ID: "b"}),
		client.OpCreate(client.User{ID: "b"}),
		client.OpCreate(client.User{ID: "not valid"}),
		{},
		client.OpUpdate("b", client.Patch{Name: new("B")}),
		client.OpDelete("nobody"),
		client.OpReplace(client.User{ID: "nobody-else"}, client.IfExists()),
	}
	want := []error{nil, client.ErrExists, client.ErrInvalid, client.ErrInvalid, nil, client.ErrNotFound,
		client.ErrPreconditionFailed}
	for range 1500 { // more than a gateway takes at once
		ops, want = append(ops, client.OpCreate(client.User{Group: 1500})), append(want, nil)
	}

	results, err := c.Batch(t.Context(), ops...)
	wantClass(t, err, client.ErrExists, "")
	for i, result := range results {
		if !errors.Is(result.Err, want[i]) || want[i] == nil && (result.ID == "" || result.ETag == "") {
			t.Errorf("write %d: got %+v, want %v", i, result, want[i])
		}
	}

	if got, err := c.Get(t.Context(), "b"); got.Name != "B" || got.ETag != results[4].ETag {
		t.Errorf("got %+v, %v", got, err)
	}
	if n, err := c.Count(t.Context(), client.Query{Group: new(int64(1500))}); n != 1500 {
		t.Errorf("counted %d, %v", n, err)
	}
}

func clientQueries(t *testing.T, c *client.Client) {
	ctx, group := t.Context(), new(int64(250))
	var ops []client.Op
	for i := range 250 {
		ops = append(ops, client.OpCreate(client.User{ID: fmt.Sprint("q", i), Name: fmt.Sprint("José ", i), Group: *group,
			Email: fmt.Sprintf("q+%d@example.org", i%249), Attributes: fmt.Appendf(nil, `{"n":"%d","odd":%t}`, i, i%2 == 1)}))
	}
	succeed(t, errOf(c.Batch(ctx, ops...)))

	total, err := c.Count(ctx, client.Query{})
	succeed(t, err)
	for want, q := range map[int]client.Query{
		total: {},
		250:   {Group: group, PageSize: 7},
		125:   {Attributes: map[string]string{"odd": "true"}, PageSize: 7},
		88:    {Text: "jose 2", CreatedAfter: time.Now().Add(-time.Hour), Group: group},
		2:     {Email: "Q+0@example.org", PageSize: 1},
		0:     {UpdatedAfter: time.Now().Add(time.Hour)},
	} {
		ids, err := idsOf(c.List(ctx, q))
		if distinct := slices.Compact(slices.Sorted(slices.Values(ids))); err != nil || len(ids) != want || len(distinct) != want {
			t.Fatalf("%+v: got %d users, %d distinct, %v; want %d", q, len(ids), len(distinct), err, want)
		}
		if want > 0 {
			q.After = ids[want/2]
			if rest, err := idsOf(c.List(ctx, q)); !slices.Equal(rest, ids[want/2+1:]) || err != nil {
				t.Errorf("%+v: got %d users, %v; want the last %d", q, len(rest), err, want-want/2-1)
			}
		}
	}
	if ids, err := idsOf(c.Search(ctx, "JOSE 249")); !slices.Equal(ids, []string{"q249"}) {
		t.Errorf("found %v, %v", ids, err)
	}

	want, err := c.Get(ctx, "q7")
	succeed(t, err)
	if got, err := c.GetByEmail(ctx, "q+7@example.org"); !reflect.DeepEqual(got, want) {
		t.Errorf("by email: got %+v, %v, want %+v", got, err, want)
	}
	if got, err := c.GetByAttribute(ctx, "n", "7"); !reflect.DeepEqual(got, want) {
		t.Errorf("by attribute: got %+v, %v, want %+v", got, err, want)
	}
	succeed(t, errOf(c.Create(ctx, client.User{Attributes: []byte(`{"n":"a b"}`)})))
	wantClass(t, errOf(c.GetByAttribute(ctx, "n", "a+b")), client.ErrNotFound, "")
	wantClass(t, errOf(c.GetByAttribute(ctx, "attributes.n", "7")), client.ErrInvalid, "")
	wantClass(t, errOf(c.GetByEmail(ctx, "nobody@example.org")), client.ErrNotFound, "")
	wantClass(t, errOf(c.GetByEmail(ctx, "q+0@example.org")), client.ErrNotUnique, "email")
}

func clientGetsMany(t *testing.T, c *client.Client) {
	ctx := t.Context()
	var ops []client.Op
	var ids []string
	for i := range 230 {
		ids = append(ids, fmt.Sprintf("%0128d", i)) // the longest ids must fit into a request
		if i%2 == 0 {
			ops = append(ops, client.OpCreate(client.User{ID: ids[i], Attributes: []byte(`{"a":1}`)}))
		}
	}
	succeed(t, errOf(c.Batch(ctx, ops...)))

	users, err := c.GetMany(ctx, append(ids, ids[0]))
	if err != nil || len(users) != len(ops) {
		t.Fatalf("got %d users and %v, want %d", len(users), err, len(ops))
	}
	for i, user := range users {
		if want, err := c.Get(ctx, ids[2*i]); !reflect.DeepEqual(user, want) {
			t.Fatalf("got %+v, want %+v, %v", user, want, err)
		}
	}
	if users, err := c.GetMany(ctx, nil); len(users) > 0 || err != nil {
		t.Errorf("without ids: got %d users and %v", len(users), err)
	}
}

func clientPatchesWithAMap(t *testing.T, c *client.Client) {
	ctx, noon := t.Context(), time.Date(2026, 1, 31, 13, 0, 0, 0, time.FixedZone("", 3600))
	user, err := c.Create(ctx, client.User{Attributes: []byte(`{"a":1,"b":{"x":1}}`)})
	succeed(t, err)

	const dated = `{"b":{"x":1},"ends":"2026-01-31T12:00:00.000000000Z"}`
	for _, step := range []struct {
		changes map[string]any
		want    string
	}{
		{nil, `{"a":1,"b":{"x":1}}`},
		{map[string]any{"a": nil, "b": map[string]any(nil), "ends": noon}, dated},
	} {
		patch := client.Patch{AttributeMap: step.changes}
		modified, err := c.Modify(ctx, user.ID, func(client.User) (client.Patch, error) { return patch, nil })
		if string(modified.Attributes) != step.want {
			t.Errorf("Modify with %v: got %s and %v, want %s", step.changes, modified.Attributes, err, step.want)
		}
		if updated, err := c.Update(ctx, user.ID, patch); string(updated.Attributes) != step.want {
			t.Errorf("Update with %v: got %s and %v, want %s", step.changes, updated.Attributes, err, step.want)
		}
	}

	elsewhere := noon.In(time.FixedZone("", -5*3600))
	for _, bound := range []any{elsewhere, &elsewhere} {
		if n, err := c.Count(ctx, client.Query{Filter: "attributes.ends=?", Args: []any{bound}}); n != 1 {
			t.Errorf("a %T in another zone finds %d users, %v", bound, n, err)
		}
	}

	for _, bad := range []any{"\xff", make(chan int)} {
		patch := client.Patch{AttributeMap: map[string]any{"a": bad}}
		wantClass(t, errOf(c.Update(ctx, user.ID, patch)), client.ErrInvalid, "attributes")
	}
	both := client.Patch{AttributeMap: map[string]any{"a": 1}, Attributes: []byte(`{}`)}
	wantClass(t, errOf(c.Update(ctx, user.ID, both)), client.ErrInvalid, "")

	null := client.Patch{Attributes: []byte("null")} // as json.Marshal encodes a nil map
	wantClass(t, errOf(c.Update(ctx, user.ID, null)), client.ErrInvalid, "attributes")
}

func clientLooksIntoArrays(t *testing.T, c *client.Client) {
	ctx := t.Context()
	succeed(t, errOf(c.Create(ctx, client.User{Group: 31, Attributes: []byte(`{"teams":["red"],"keys":[{"n":1}]}`)})))

	for filter, want := range map[string]int{`attributes.teams="red"`: 1, `group=31 attributes.keys.n=(2 OR 1)`: 1,
		`attributes.teams="blue"`: 0, `group=31 attributes.teams!="red"`: 0, `group=31 attributes.keys.n!=2`: 1,
		`starts_with(attributes.teams, "r")`: 1} {
		q := client.Query{Filter: filter, OrderBy: "name"}
		if page, err := c.Page(ctx, q); err != nil || len(page.Users) != want {
			t.Errorf("a page of %s: got %+v and %v, want %d users", filter, page.Users, err, want)
		}
		if n, err := c.Count(ctx, q); err != nil || n != want {
			t.Errorf("the count of %s: got %d and %v, want %d", filter, n, err, want)
		}
	}
}

func clientHonoursItsContext(t *testing.T, c *client.Client) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	wantClass(t, errOf(c.Create(ctx, client.User{ID: "canceled"})), context.Canceled, "")
	wantClass(t, errOf(c.Batch(ctx, client.OpCreate(client.User{ID: "canceled"}))), context.Canceled, "")
	wantClass(t, errOf(c.Count(ctx, client.Query{})), context.Canceled, "")
	wantClass(t, errOf(c.GetMany(ctx, []string{"a"})), context.Canceled, "")
	wantClass(t, errOf(c.Get(t.Context(), "canceled")), client.ErrNotFound, "")
}

// Both transports see the same users and ETags, and only a gateway has the feed.
func TestClientTransportsAgree(t *testing.T) {
	t.Parallel()
	ctx, urls := t.Context(), startTest(t, 3).clientURLs()
	rest, direct := connect(t, urls["rest"], client.Options{}), connect(t, urls["direct"], client.Options{})

	first, err := direct.Create(ctx, client.User{Name: "Ada", Attributes: []byte(`{"a":"<é>"}`)})
	succeed(t, err)

	read := func(feed client.Feed) (changes []client.Change, token string) {
		for change, err := range rest.Changes(ctx, feed) {
			succeed(t, err)
			if change.Kind == client.Checkpoint {
				token = change.Token
			} else {
				changes = append(changes, change)
			}
		}
		return changes, token
	}
	changes, token := read(client.Feed{})
	if len(changes) != 1 || changes[0].Kind != client.Copied || !reflect.DeepEqual(changes[0].User, first) {
		t.Errorf("got %+v, want a copy of %+v", changes, first)
	}

	second, err := rest.Update(ctx, first.ID, client.Patch{Name: new("Eve")}, client.IfMatch(first.ETag))
	succeed(t, err)
	succeed(t, direct.Delete(ctx, first.ID, client.IfMatch(second.ETag)))
	changes, _ = read(client.Feed{Since: token})
	if len(changes) != 2 || !reflect.DeepEqual(changes[0].User, second) || changes[1].Kind != client.Deleted {
		t.Errorf("got %+v, want the update to %+v and a delete", changes, second)
	}

	var last error
	for _, last = range direct.Changes(ctx, client.Feed{}) {
	}
	wantClass(t, last, client.ErrNeedsGateway, "")

	for _, c := range []*client.Client{rest, direct} {
		err := errOf(c.GetByEmail(ctx, "a@example.org"))
		if wantClass(t, err, client.ErrInvalid, ""); !strings.Contains(fmt.Sprint(err), "index") {
			t.Errorf("got %v, want it to name the missing index", err)
		}
	}
	wantClass(t, errOf(client.Connect(ctx, urls["direct"]+"?shards=7", client.Options{})), client.ErrInvalid, "")
}

func TestClientErases(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)
	plan.Indexes = "email:unique"
	ctx, urls := t.Context(), startPlan(t, plan).clientURLs()
	rest := connect(t, urls["rest"], client.Options{})

	token := "now"
	erasedSince := func() (ids []string) {
		for change, err := range rest.Changes(ctx, client.Feed{Since: token}) {
			succeed(t, err)
			if change.Kind == client.Checkpoint {
				token = change.Token
			} else if change.Erased && change.Kind == client.Deleted {
				ids = append(ids, change.User.ID)
			}
		}
		slices.Sort(ids)
		return slices.Compact(ids) // a retry logs an erasure again
	}
	erasedSince()

	wantClass(t, connect(t, urls["direct"], client.Options{}).Erase(ctx, "ada"), client.ErrNeedsGateway, "")
	delete(urls, "direct")
	for name, url := range urls {
		plain := connect(t, url, client.Options{})
		for _, c := range []*client.Client{plain, plain.WithPrivate()} {
			succeed(t, errOf(c.Create(ctx, client.User{ID: "ada", Email: "ada@example.org"})))
			succeed(t, errOf(c.Create(ctx, client.User{ID: "bob"})))
			succeed(t, c.Delete(ctx, "bob"))
			succeed(t, c.Erase(ctx, "ada"))
			succeed(t, c.Erase(ctx, "nobody"))

			wantClass(t, errOf(c.Get(ctx, "ada")), client.ErrNotFound, "")
			wantClass(t, c.Erase(ctx, "../nodes"), client.ErrInvalid, "id")
			if got := erasedSince(); !slices.Equal(got, []string{"ada", "nobody"}) {
				t.Errorf("%s: the feed reports the erasures of %q, want ada and nobody", name, got)
			}
		}
	}
}

func TestClientKeepsValuesUnique(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)
	plan.Indexes = "email:unique,attributes.nick:unique"

	for transport, url := range startPlan(t, plan).clientURLs() {
		t.Run(transport, func(t *testing.T) {
			ctx, c, email := t.Context(), connect(t, url, client.Options{}), transport+"@example.org"
			nick := []byte(`{"nick":"` + transport + `"}`)

			errs := make(chan error)
			for range 8 {
				go func() { errs <- errOf(c.Create(ctx, client.User{Email: email, Attributes: nick})) }()
			}
			created := 0
			for range 8 {
				if err := <-errs; err == nil {
					created++
				} else if !errors.Is(err, client.ErrNotUnique) {
					t.Error(err)
				}
			}

			owner, err := c.GetByEmail(ctx, strings.ToUpper(email))
			if err != nil || created != 1 {
				t.Fatalf("%d users were created; the lookup's error is %v", created, err)
			}
			byID, err := c.Get(ctx, owner.ID)
			succeed(t, err)
			for group, want := range map[int64]int{owner.Group: 1, owner.Group + 1: 0} {
				if n, err := c.Count(ctx, client.Query{Email: email, Group: &group}); n != want || err != nil {
					t.Errorf("counting the email in group %d: got %d, %v, want %d", group, n, err, want)
				}
			}
			if byNick, err := c.GetByAttribute(ctx, "nick", transport); !reflect.DeepEqual(byNick, byID) {
				t.Errorf("got %+v, %v, want %+v", byNick, err, byID)
			}

			other, err := c.Create(ctx, client.User{})
			succeed(t, err)
			wantClass(t, errOf(c.Create(ctx, other)), client.ErrExists, "")
			wantClass(t, errOf(c.Update(ctx, other.ID, client.Patch{Email: &email})), client.ErrNotUnique, "email")
			wantClass(t, errOf(c.Batch(ctx, client.OpCreate(client.User{Attributes: nick}))), client.ErrNotUnique,
				"attributes.nick")
			wantClass(t, errOf(c.Create(ctx, client.User{Attributes: []byte(`{"nick":1}`)})), client.ErrInvalid,
				"attributes.nick")

			succeed(t, c.Delete(ctx, owner.ID))
			wantClass(t, errOf(c.GetByEmail(ctx, email)), client.ErrNotFound, "")
			succeed(t, errOf(c.Update(ctx, other.ID, client.Patch{Email: &email})))
		})
	}
}
