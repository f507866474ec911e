package unique

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"unicode"

	"tandem/shard"
)

const caseless = "attributes.name" + shard.IgnoreCase

func TestIgnoreCase(t *testing.T) {
	classes := [][]string{
		{"Ada", "ada", "ADA"}, {"ada "}, {"ａｄａ"}, {"e"}, {"É", "é", "E\u0301", "e\u0301"},
		{"Straße", "STRASSE", "STRAẞE"}, {"ΟΔΟΣ", "οδος", "οδοσ"}, {"k", "\u212a"}, {"I", "i"}, {"ı"}, {"İ", "i\u0307"},
		{"\u13a0\u13f0", "\uab70\u13f8"}, {"q\u0323\u0307", "Q\u0307\u0323"}, {"\u1fb4", "α\u0345\u0301"},
		{"É\U00010d50A", "é\U00010d50a"}, {"é\U00010d70a"}, // a pair of cases since Unicode 16
	}

	seen := map[string]bool{}
	for _, class := range classes {
		want := Canonical(caseless, class[0], 0)
		if seen[want] {
			t.Errorf("%q equals an earlier value", class[0])
		}
		seen[want] = true

		for group, text := range class {
			if got := Canonical(caseless, text, int64(group)); got != want {
				t.Errorf("%+q: got %+q, want %+q", text, got, want)
			}
		}
	}
}

// Stored reservations depend on this digest. If an upgrade of Go or x/text changes it, make Canonical compensate.
func TestFoldingNeverChanges(t *testing.T) {
	digest := sha256.New()
	for r := range rune(0x32000) { // later planes have neither cases nor combining classes
		if !unicode.Is(unicode.Cs, r) {
			fmt.Fprintln(digest, Canonical(caseless+shard.PerGroup, "A\u0301"+string(r)+"\u0323", -7))
		}
	}

	const want = "0047815cbadaecaf529387eecafcbec027f8140bea28a2ab7af85f809c0aecae"
	if got := fmt.Sprintf("%x", digest.Sum(nil)); got != want {
		t.Errorf("got the digest %s, want %s", got, want)
	}
}

func TestGainedWithOptions(t *testing.T) {
	before := shard.Record{Email: "é@x", Group: 1, Attributes: `{"name":"Ada"}`}
	moved := shard.Record{Email: before.Email, Group: 2, Attributes: before.Attributes}
	respelled := shard.Record{Email: "É@X", Group: 1, Attributes: `{"name":"ADA"}`}

	for _, field := range []string{"email", "attributes.name"} {
		for options, want := range map[string][2]int{"": {0, 1}, shard.IgnoreCase: {0, 0}, shard.PerGroup: {1, 1},
			shard.IgnoreCase + shard.PerGroup: {1, 0}} {
			c := []shard.Constraint{{Field: field + options}}
			if got := [2]int{len(Gained(c, &before, &moved)), len(Gained(c, &before, &respelled))}; got != want {
				t.Errorf("%s: a move and a change of case gain %v values, want %v", c[0].Field, got, want)
			}
		}
	}
}
