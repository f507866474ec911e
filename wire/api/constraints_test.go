package api

import (
	"fmt"
	"testing"
)

func TestConflictsAreGroupedByValue(t *testing.T) {
	conflicts := []Conflict{{"z", nil}, {"y", []string{"x", "y"}}, {"b", []string{"a", "b"}},
		{"d", []string{"c", "d"}}, {"c", []string{"a", "c"}}, {"x", []string{"y", "x"}}, {"n", []string{}}}

	for name, want := range map[string]string{
		"attributes.k":      "[[a b c d] [x y]] [n z]",
		"attributes.k+each": "[[a b] [a c] [c d] [x y]] [n z]",
	} {
		if got := fmt.Sprint(GroupConflicts(name, conflicts)); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
