package shard

import (
	"strings"
	"testing"
)

func TestEmailsMatchIgnoringASCIICaseOnly(t *testing.T) {
	long := strings.Repeat("x", 300)
	for _, c := range []struct {
		a, b  string
		match bool
	}{
		{"Ada+News@Example.ORG", "ada+news@example.org", true},
		{long + "Z", long + "z", true},
		{"É@example.org", "é@example.org", false},
		{"\u212a@example.org", "k@example.org", false}, // the Kelvin sign
		{"a@example.org", "a`example.org", false},      // these differ in the bit that gives a letter's case
		{"a[", "a{", false},
		{"ada@example.org", "ada@example.org ", false},
	} {
		matches := Matches(&Filter{Fields: HasEmail, Email: c.a}, c.b, 7)
		if sameHash := EmailHash(c.a) == EmailHash(c.b); matches != c.match || sameHash != c.match {
			t.Errorf("%q and %q: got match %v and same hash %v, want %v", c.a, c.b, matches, sameHash, c.match)
		}
	}
}

func TestAFilterNeedsAllItsFields(t *testing.T) {
	both := &Filter{Fields: HasEmail | HasGroup, Email: "a", Group: 0}
	group := &Filter{Fields: HasGroup}

	if !Matches(both, "A", 0) || Matches(both, "a", 1) || Matches(both, "b", 0) || IndexFor(both) != EmailIndex {
		t.Error("a filter of email and group must compare both, and use the email index")
	}
	if !Matches(group, "b", 0) || Matches(group, "", 1) || IndexFor(group) != GroupIndex {
		t.Error("a filter of the group 0 must compare only the group, and use the group index")
	}
}

// The hash is stored and transmitted, so it must never change. xxhash64 of "a" is d24ec4f1a98c6e5b.
func TestEmailHash(t *testing.T) {
	if got := EmailHash("A"); got != 0xa98c6e5b || EmailHash("") != 0 {
		t.Errorf("got %x and %x for the empty email, want a98c6e5b and 0", got, EmailHash(""))
	}
}
