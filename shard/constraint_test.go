package shard

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestParseIndexList(t *testing.T) {
	set, unique, err := ParseIndexList("email:unique, group,attributes.näme:unique,email:unique")
	if err != nil || set != IndexBit(GroupIndex) || !slices.Equal(unique, []string{"attributes.näme", "email"}) {
		t.Errorf("got %b, %q, %v; want the group index and two unique fields", set, unique, err)
	}

	for _, field := range []string{"group", "attributes.", "attributes.a.b", "attributes.a b", "attributes.\xff",
		"attributes." + strings.Repeat("k", 129), "email+", "email+each", "attributes.k+per-group+each",
		"email+per-group+per-group", "email+ignorecase",
		"email:unique,email+per-group", strings.Join(strings.Fields("email a b c d e f g h"), ":unique,attributes.")} {
		if _, _, err := ParseIndexList(field + UniqueSuffix); !errors.Is(err, ErrField) {
			t.Errorf("%q: got %v, want ErrField", field, err)
		}
	}
}
