package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLineSeparatorsAreEscapedAndComeBack(t *testing.T) {
	t.Parallel()
	const separators, escaped = "\u0085\u2028\u2029", `\u0085\u2028\u2029`
	source, dir, file := newRig(t, ample, ample), t.TempDir(), filepath.Join(t.TempDir(), "users.ndjson")
	source.applyLines(t, replaceLine("ada", `{"bio":"`+separators+`"}`, "null"))

	source.run(t, 0, "", "export", file)
	if text, err := os.ReadFile(file); !strings.Contains(string(text), escaped) {
		t.Errorf("exported %q, error %v; want the separators escaped", text, err)
	}
	source.run(t, 0, escaped, "changes")
	source.run(t, 0, escaped, "user", "get", "ada", "-o", "json")
	source.run(t, 0, escaped, "user", "list", "-o", "json")

	source.run(t, 0, "", "backup", dir)
	target := newRig(t, ample, ample)
	target.run(t, 0, "restored and verified", "restore", dir)
	target.run(t, 0, "0 changed, 1 skipped", "import", file, "--on-conflict", "merge")
	target.expectWholeUsers(t, source.wholeUsers(t))
}
