package search

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// all and oneOf return the terms of a conjunction and of a disjunction of single terms.
func all(terms ...Term) []Term {
	for i := range terms {
		terms[i].Then, terms[i].Else = 1, 0
	}
	return terms
}

func oneOf(terms ...Term) []Term {
	for i := range terms {
		left := uint64(len(terms) - i)
		terms[i].Then, terms[i].Else = left, min(1, left-1)
	}
	return terms
}

func test(field string, op Op, value string) Term { return Term{Field: field, Op: op, Value: value} }

func TestCheapestMissesNobody(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	covered := 0

	for range 3000 {
		n := 1 + rng.IntN(7)
		terms, costs := make([]Term, n), make([]int, n)
		for i := range terms {
			terms[i] = Term{Then: rng.Uint64N(uint64(n-i) + 1), Else: rng.Uint64N(uint64(n-i) + 1)}
			costs[i] = []int{1, 5, 100, Unusable}[rng.IntN(4)]
		}
		chosen, cost := Cheapest(terms, costs)
		if cost == Unusable {
			continue
		}
		covered++

		// Each bit of a user says whether a term holds for it.
		for user := range 1 << n {
			at, isFound := 0, false
			for jump := uint64(1); at < n && jump > 0; at += int(jump) {
				if jump = terms[at].Else; user>>at&1 == 1 {
					jump, isFound = terms[at].Then, isFound || slices.Contains(chosen, at)
				}
			}
			if at == n && !isFound {
				t.Fatalf("%v selects the user %b, who satisfies none of %v", terms, user, chosen)
			}
		}
	}
	if covered < 1000 {
		t.Errorf("only %d queries had a plan", covered)
	}
}

func TestCheapestChoosesByCost(t *testing.T) {
	threeThenOne := slices.Concat(oneOf(Term{}, Term{}, Term{}), all(Term{}))
	pairOrOne := []Term{{Then: 1, Else: 2}, {Then: 2, Else: 1}, {Then: 1}}

	for name, c := range map[string]struct {
		terms       []Term
		costs, want []int
	}{
		"the narrower of two":               {all(Term{}, Term{}), []int{9, 2}, []int{1}},
		"several that are narrower":         {threeThenOne, []int{1, 1, 1, 4}, []int{0, 1, 2}},
		"one that is narrower than a union": {threeThenOne, []int{3, 3, 3, 4}, []int{3}},
		"within an alternative":             {pairOrOne, []int{9, 2, 1}, []int{1, 2}},
		"an alternative without an index":   {pairOrOne, []int{1, 1, Unusable}, nil},
	} {
		if got, _ := Cheapest(c.terms, c.costs); !slices.Equal(got, c.want) {
			t.Errorf("%s: got the terms %v, want %v", name, got, c.want)
		}
	}
}

func TestIndexesForPrefersTheNarrowest(t *testing.T) {
	city := Path(org, "city")
	equal, after := test(org, Equal, `"a"`), test("created", Greater, "5")

	for name, c := range map[string]struct {
		query Query
		want  []string
	}{
		"a value before an order":      {Query{Terms: all(after, equal), Order: "created"}, []string{org}},
		"a range before a bare order":  {Query{Terms: all(after), Order: org}, []string{"created"}},
		"a bare order":                 {Query{Order: "created"}, []string{"created"}},
		"an alternative in two fields": {Query{Terms: oneOf(equal, test("group", Equal, "7"))}, []string{org, "group"}},
		"a nested value":               {Query{Terms: all(test(city, Equal, `"a"`))}, []string{city}},
		"a key before its presence":    {Query{Terms: all(test(city, Present, ""))}, []string{org}},
		"a value without its index":    {Query{Terms: all(test(Path(org, "zip"), Equal, `"a"`))}, nil},
		"no condition":                 {Query{}, nil},
		"an order by a hash":           {Query{Order: "email"}, nil},
		"the empty email":              {Query{Terms: all(test("email", Equal, `""`))}, nil},
		"a range of groups":            {Query{Terms: all(test("group", Greater, "7"))}, nil},
		"a negation":                   {Query{Terms: []Term{{Field: org, Op: Equal, Value: `"a"`, Else: 1}}}, nil},
		"ignored case":                 {Query{Terms: all(test(org, Equal|Caseless, `"a"`))}, nil},
		"too many spellings":           {Query{Terms: all(test(org, HasLooseText, `"a+b+c d+e"`))}, nil},
	} {
		if got := IndexesFor(&c.query, []string{"email", "group", "created", org, city}); !slices.Equal(got, c.want) {
			t.Errorf("%s: got the indexes %q, want %q", name, got, c.want)
		}
	}
}
