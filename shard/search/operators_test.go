package search

import (
	"testing"

	"tandem/shard"
)

func TestOperatorsAreComplete(t *testing.T) {
	taken := map[Op]bool{rankUser: true}
	for _, o := range Operators {
		switch {
		case taken[o.Op] || o.Op&Caseless != 0:
			t.Errorf("%q has the number %d, which is taken or has the bit Caseless", o.Name, o.Op)
		case o.Family == 0:
			t.Errorf("operator %d %q lacks Family", o.Op, o.Name)
		case o.test == nil && o.Op != Contains && o.Op != Element:
			t.Errorf("operator %d %q lacks test", o.Op, o.Name)
		case o.Family == Function && (o.Name == "" || !o.folds):
			t.Errorf("function %d %q lacks Name or folds", o.Op, o.Name)
		}
		taken[o.Op] = true
	}
}

func TestFunctionsTestOnlyWholeLettersOfStrings(t *testing.T) {
	for _, o := range Operators {
		if o.Family != Function || o.test == nil {
			continue
		}

		number := appendKey(nil, "12")
		if o.test(&step{key: append([]byte{stringKey}, number[1:]...)}, number, "12") {
			t.Errorf("%s takes a number for a string; check the key's first byte, as endsWith does", o.Name)
		}
		term := Term{Field: Path("", "a"), Op: o.Op | Caseless, Value: `"e"`, Then: 1}
		if Matches(NewMatcher(&Query{Terms: []Term{term}}), &shard.Record{Attributes: `{"a":"é"}`}) {
			t.Errorf("%s finds e in é when it ignores case; check where the match ends, as startsWith does", o.Name)
		}
	}
}
