package fieldtest

import (
	"fmt"
	"slices"
	"testing"
)

// recorder collects the failures of a test.
type recorder struct {
	testing.TB
	failures *[]string
}

func (r recorder) Errorf(format string, args ...any) {
	*r.failures = append(*r.failures, fmt.Sprintf(format, args...))
}

func TestCheckNamesTheFieldsThatAreLost(t *testing.T) {
	type whole struct{ ID, Name, Email, Phone, Note string }
	type part struct{ ID, Name, Email string }
	from := Filled[whole]()

	var got []string
	Check(recorder{TB: t, failures: &got}, "copy", part{ID: from.ID, Name: from.Email}, from, "Note")

	want := []string{
		`copy: the field Name is "the-email", want "the-name"`,
		`copy: the field Email is "", want "the-email"`,
		`copy: fieldtest.part lacks the field Phone of fieldtest.whole`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
