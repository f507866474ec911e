package search

import (
	"math/rand/v2"
	"slices"
	"testing"

	"tandem/internal/capability"
	"tandem/shard"
)

// earlierMatcher returns a matcher that looks into arrays only where a node before capability.ArrayConditions does.
func earlierMatcher(terms []Term) *Matcher {
	m := NewMatcher(&Query{Terms: terms})
	AdaptTo(m, capability.ArrayConditions-1)

	return m
}

func TestEarlierNodesFindTheElementsOfAnEquality(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	values := []string{`"a"`, `"A"`, `12`, `true`}

	for range 2000 {
		terms := make([]Term, 1+rng.IntN(5))
		for i := range terms {
			left := uint64(len(terms) - i + 1)
			terms[i] = Term{Field: []string{org, org, "name"}[rng.IntN(3)], Value: values[rng.IntN(len(values))],
				Op: []Op{Equal, NotEqual, Has}[rng.IntN(3)] | Caseless*Op(rng.IntN(2)), Then: rng.Uint64N(left),
				Else: rng.Uint64N(left)}
		}
		adapted := ForWholeValues(terms)
		if !IsValid(&Query{Terms: adapted}) {
			t.Fatalf("%v became %v, which nodes refuse", terms, adapted)
		}

		current, earlier := NewMatcher(&Query{Terms: terms}), earlierMatcher(adapted)
		for _, value := range slices.Concat(values, containers) {
			user := shard.Record{Name: "a", Attributes: `{"org":` + value + `}`}
			if got, want := Matches(earlier, &user), Matches(current, &user); got != want {
				t.Fatalf("%v became %v, which gives %v for %.40s, want %v", terms, adapted, got, value, want)
			}
		}
	}
}

func TestAnEarlierPeerComparesArraysAsAWhole(t *testing.T) {
	user := shard.Record{Attributes: `{"org":["a"]}`}
	for op, want := range map[Op]bool{Equal: false, NotEqual: true, StartsWith: false, Less | Equal: false} {
		terms := []Term{{Field: org, Op: op, Value: `"a"`, Then: 1}}
		current, earlier := NewMatcher(&Query{Terms: terms}), earlierMatcher(terms)
		AdaptTo(current, capability.ArrayConditions)
		if Matches(earlier, &user) != want || Matches(current, &user) == want {
			t.Errorf("%s: want %t only from the earlier matcher", OperatorOf(op).Name, want)
		}
	}
}
