package client

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"tandem/wire/api"
)

func TestQueryHasAFieldForEachParameter(t *testing.T) {
	examples := map[reflect.Type]any{}
	for _, example := range []any{"x", 1, true, new(int64), time.Unix(1, 0), []string{"x"},
		map[string]string{"k": "x"}} {
		examples[reflect.TypeOf(example)] = example
	}
	examples[reflect.TypeFor[any]()] = "x"

	sent := map[string]bool{}
	for field := range reflect.TypeFor[Query]().Fields() {
		if field.Name == "Args" || field.Name == "Lenient" || field.Name == "Strict" { // they only qualify Filter
			continue
		}
		example, ok := examples[field.Type]
		if !ok {
			t.Fatalf("add an example of the type of Query.%s to this test", field.Name)
		}

		var q Query
		reflect.ValueOf(&q).Elem().FieldByIndex(field.Index).Set(reflect.ValueOf(example))
		values, err := pageOf(q)
		if err != nil {
			t.Fatalf("Query.%s: %v", field.Name, err)
		}
		if values.Get("after") == "" { // every page has it
			values.Del("after")
		}
		if len(values) == 0 {
			t.Errorf("Query.%s sets no parameter; add it to filterOf in client/query.go", field.Name)
		}

		for name := range values {
			p := api.ParameterOf(name)
			sent[p.Name] = true
			if p.Kind == 0 {
				t.Errorf("Query.%s sets %s; add that to Parameters in wire/api/parameters.go", field.Name, name)
			}
			if p.Kind == api.TimeBound && !strings.EqualFold(field.Name, strings.ReplaceAll(name, "_", "")) {
				t.Errorf("Query.%s sets %s, want the parameter of its own name", field.Name, name)
			}
		}
	}

	for _, name := range api.ParameterNames() {
		isUnneeded := name == "offset" || name == "include" // a client pages by cursor, and has its own options
		if !sent[name] && !isUnneeded {
			t.Errorf("no field sets %s; add one to Query and to filterOf in client/query.go", name)
		}
	}
}

func TestAnEmptyInputSelectsNobody(t *testing.T) {
	rest, _ := scripted(t, 1, Options{}) // neither transport may send anything
	ctx := t.Context()

	for _, c := range []*Client{rest, {transport: directTransport{}, life: ctx}} {
		for user, err := range c.List(ctx, Query{Email: ""}) {
			t.Errorf("List: got %+v, %v", user, err)
		}
		if page, err := c.Page(ctx, Query{Email: "", Text: "ada"}); len(page.Users) > 0 || err != nil {
			t.Errorf("Page: got %+v, %v", page, err)
		}
		if n, err := c.Count(ctx, Query{Email: ""}); n != 0 || err != nil {
			t.Errorf("Count: got %d, %v", n, err)
		}
		if users, err := c.GetMany(ctx, nil); len(users) > 0 || err != nil {
			t.Errorf("GetMany: got %+v, %v", users, err)
		}
		if _, err := c.GetByAttribute(ctx, "token", ""); !errors.Is(err, ErrNotFound) {
			t.Errorf("GetByAttribute: got %v, want ErrNotFound", err)
		}
		if _, err := c.Count(ctx, Query{Email: (*string)(nil)}); !errors.Is(err, ErrInvalid) {
			t.Errorf("an email of another type: got %v, want ErrInvalid", err)
		}
	}
}
