package api

import (
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"

	"tandem/shard"
	"tandem/shard/search"
)

func TestParametersAreComplete(t *testing.T) {
	if got, want := len(parametersByName), len(Parameters); got != want {
		t.Errorf("got %d names for %d rows; remove the repeated one", got, want)
	}

	for _, p := range Parameters {
		if p.Kind == 0 {
			t.Errorf("%s lacks a Kind", p.Name)
		}
		if p.Kind != TimeBound {
			continue
		}

		field, side, _ := strings.Cut(p.Name, "_")
		if p.Field != field || !slices.Contains(search.Fields, field) {
			t.Errorf("%s has the Field %q, want the one of search.Fields that begins its name", p.Name, p.Field)
		}
		sides := map[search.Op]string{search.Greater: "after", search.Less: "before"}
		if sides[p.Op] != side {
			t.Errorf("%s has the Op %d, want search.Greater for after, and search.Less for before", p.Name, p.Op)
		}
	}
}

func TestEachParameterThatSelectsUsersIsInTheManual(t *testing.T) {
	page, err := os.ReadFile("../../docs/queries.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## Simple parameters")
	_, table, _ := strings.Cut(section, "| Parameter |")
	table, _, _ = strings.Cut(table, "\n\n")

	for _, p := range Parameters {
		if p.Kind == Paging || p.Kind == Option || p.Kind == Expression {
			continue
		}
		if !strings.Contains(table, "`"+strings.TrimSuffix(p.Name, "*")) {
			t.Errorf("add `%s` to the table under Simple parameters in docs/queries.md", p.Name)
		}
	}
}

// This test adds a row, so it must not run in parallel.
func TestANewBoundBecomesATerm(t *testing.T) {
	parametersByName["new"] = Parameter{Name: "new", Kind: TimeBound, Field: "updated", Op: search.Less}
	defer delete(parametersByName, "new")

	q, bad := ParseListQuery(url.Values{"new": {"1970-01-01T00:00:00.0015Z"}, "q": {"ada"}})
	if bad != nil {
		t.Fatal(bad)
	}
	for updated, want := range map[int64]bool{1: true, 2: false} {
		user := shard.Record{Name: "Ada", Updated: updated}
		if got := search.Matches(search.NewMatcher(&q.Search), &user); got != want {
			t.Errorf("updated at %d ms, with a bound of 1.5 ms: got %t, want %t", updated, got, want)
		}
	}
}
