package index

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"tandem/shard"
	"tandem/shard/search"
)

func TestValueOfANestedAttribute(t *testing.T) {
	for attributes, want := range map[string]string{
		``:                                 `null`,
		`{"a":1}`:                          `null`,
		`{"a":"b"}`:                        `null`,
		`{"a":{}}`:                         `null`,
		`{"a.b":1}`:                        `null`,
		`{"x":{"a":{"b":1}}}`:              `null`,
		`{"a":{"x":{"b":1},"bb":2}}`:       `null`,
		`{"a":{"b":null}}`:                 `null`,
		`{"a":[[{"b":1}]]}`:                `null`,
		`{"a":[{"b":[]}]}`:                 `null`,
		`{"a":{"b":"x"},"b":2}`:            `"x"`,
		`{"a":{"b":[]}}`:                   `[]`,
		`{"a":{"b":[1,[2]]}}`:              `[1,[2]]`,
		`{"a":{"b":{"c":1}}}`:              `{"c":1}`,
		`{"a":[{"b":1}]}`:                  `[1]`,
		`{"a":[{"b":1},7,{"b":[2,3]},{}]}`: `[1,2,3]`,
		`{"a":[{"b":{"c":1}}]}`:            `[{"c":1}]`,
	} {
		if got := ValueOf("attributes.a.b", &shard.Record{Attributes: attributes}).JSON; got != want {
			t.Errorf("%s: got %s, want %s", attributes, got, want)
		}
	}
}

// drawJSON returns a value in normal form that often has something under the keys a and b.
func drawJSON(rng *rand.Rand, depth int) string {
	var parts []string

	switch kind := rng.IntN(5); {
	case depth == 0 || kind == 0:
		return []string{`1`, `2`, `"1"`, `"a"`, `""`, `true`, `null`}[rng.IntN(7)]
	case kind == 1:
		for range rng.IntN(4) {
			parts = append(parts, drawJSON(rng, depth-1))
		}
		return "[" + strings.Join(parts, ",") + "]"
	}

	for _, key := range rng.Perm(2)[:rng.IntN(3)] {
		parts = append(parts, search.Quote("ab"[key:key+1])+":"+drawJSON(rng, depth-1))
	}

	return "{" + strings.Join(parts, ",") + "}"
}

// A nested index can be read like a top-level one only if no comparison, member or key tells the two apart.
// NotEqual does, since it holds for an array without such a member, but no index serves it.
func TestANestedAttributeMatchesLikeItsIndexedValue(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	terms := []search.Term{{Op: search.Equal, Value: `1`}, {Op: search.Less, Value: `2`},
		{Op: search.Has, Value: `1`}, {Op: search.HasText, Value: `"1"`}, {Op: search.StartsWith, Value: `"a"`},
		{Op: search.Present}, {Op: search.Present, Field: "a"}}
	matches := func(term search.Term, keys []string, attributes string) bool {
		if term.Field != "" {
			keys = append(slices.Clone(keys), term.Field)
		}
		term.Field, term.Then = search.Path("", keys...), 1
		return search.Matches(search.NewMatcher(&search.Query{Terms: []search.Term{term}}), &shard.Record{Attributes: attributes})
	}

	for range 5000 {
		keys := []string{"a", "b", "a"}[:2+rng.IntN(2)]
		user := shard.Record{Attributes: `{"a":` + drawJSON(rng, 5) + "}"}
		value := ValueOf(shard.AttributePrefix+strings.Join(keys, "."), &user).JSON

		for _, term := range terms {
			if got, want := matches(term, []string{"v"}, `{"v":`+value+"}"), matches(term, keys, user.Attributes); got != want {
				t.Fatalf("%+v under %v: got %v for the value %s, but %v for %s", term, keys, got, value, want, user.Attributes)
			}
		}
	}
}

func TestValuesThatAreListedAlikeHaveTheSameIndexValues(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	listed := func(value string) []search.IndexValue {
		return search.IndexValues(nil, "attributes.v", search.FieldValue{JSON: value}, true)
	}

	for range 5000 {
		if a, b := drawJSON(rng, 2), drawJSON(rng, 2); search.ListedAlike(a, b) && !slices.Equal(listed(a), listed(b)) {
			t.Fatalf("%s and %s count as alike, but have the index values %v and %v", a, b, listed(a), listed(b))
		}
	}
}
