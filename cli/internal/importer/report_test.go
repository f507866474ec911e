package importer

import (
	"strings"
	"testing"
)

func TestExcerptsEscapeWhatTheyQuote(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	printExcerpts([]string{"\x1b[2J\u202e"}, &log)
	if want := `\x1b[2J\u202e` + "\n"; log.String() != want {
		t.Errorf("got %q, want %q", &log, want)
	}
}
