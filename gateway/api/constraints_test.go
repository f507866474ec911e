package api

import (
	"fmt"
	"testing"
)

func TestConflictsAreGroupedByValue(t *testing.T) {
	groups, notStrings := GroupConflicts([]Conflict{{"z", nil}, {"y", []string{"x", "y"}}, {"b", []string{"a", "b"}},
		{"d", []string{"c", "d"}}, {"c", []string{"a", "c"}}, {"x", []string{"y", "x"}}, {"n", []string{}}})

	if got, want := fmt.Sprint(groups, notStrings), "[[a b c d] [x y]] [n z]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
