package restore

import (
	"io"
	"strings"
	"testing"
)

func TestIDsFromStandardInputBeginAtItsOffset(t *testing.T) {
	t.Parallel()
	stdin := strings.NewReader("u5\nu7\n")
	_, _ = stdin.Seek(3, io.SeekStart) // as after the shell's "read"

	ids, err := selectedIDs(Flags{IDsFrom: []string{"-"}}, stdin)
	if err != nil || len(ids) != 1 || ids[0] != "u7" {
		t.Errorf("got %q, %v; want only u7", ids, err)
	}
}
