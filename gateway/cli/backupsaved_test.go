package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"tandem/gateway/backup/manifest"
)

// TestSavedBackupsRestore checks that the backups in bench/testdata, at least one of each format, can still be
// restored. It compares each restored state with an export that was taken at the same moment.
func TestSavedBackupsRestore(t *testing.T) {
	const saved = "../../bench/testdata/saved/"
	dirs := []string{saved + "backup-format-1-9d73a358"}
	for format := 1; format <= manifest.Format; format++ {
		dirs = append(dirs, fmt.Sprint(saved, "backup-format-", format))
	}

	for _, dir := range dirs {
		expectRun(t, 0, "times that can be restored", "backup", "verify", dir)

		packed, err := os.ReadFile(dir + ".states.zst")
		if err != nil {
			t.Fatal(err)
		}
		states, err := zstd.DecodeTo(nil, packed)
		if err != nil || len(states) == 0 {
			t.Fatalf("no states: %v", err)
		}

		for line := range bytes.Lines(states) {
			var state struct {
				At    string
				Users []json.RawMessage
			}
			if err := json.Unmarshal(line, &state); err != nil {
				t.Fatal(err)
			}
			var want []string
			for _, user := range state.Users {
				want = append(want, string(user)+"\n")
			}
			slices.Sort(want)

			target := newRig(t, ample, ample)
			expectRun(t, 0, "restored and verified", "restore", dir, "--at", state.At, "--gateway", target.URL)

			var exported, log bytes.Buffer
			code := runCommand("export", []string{"--gateway", target.URL}, nil, &exported, &log)
			if got := slices.Sorted(strings.Lines(exported.String())); code != 0 || !slices.Equal(got, want) {
				t.Errorf("%s at %s: the %d users differ from the saved %d: %s", dir, state.At, len(got), len(want), &log)
			}
		}
	}
}
