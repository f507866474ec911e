package cli

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"tandem/cli/internal/command"
)

func TestCopyOfARunningBackupRestores(t *testing.T) {
	t.Parallel()
	source, dir := newRig(t, ample, ample), t.TempDir()
	expectRun(t, 0, "", "backup", dir, "--gateway", source.URL)
	_, output := startCommand(t, "unlimited", "backup", dir, "--gateway", source.URL, "--follow", "--interval=5ms", "--keep=1ms")

	// Writes make the backup replace its files, so a slow machine must get to make enough of them.
	for end, writes := time.Now().Add(3*ample), 0; manifestIn(dir).Current[0].Copy < 4; writes++ {
		if writes > 200 && time.Now().After(end) {
			t.Fatalf("the backup does not replace its files:\n%s", output)
		}
		addUser(t, source, "user")
		to := t.TempDir()
		expectRun(t, 0, "", "backup", "verify", dir, "--copy-to", to)
		expectRun(t, 0, "", "restore", to, "--dry-run")
	}
}

func TestCopySparesAnEarlierOneAndReportsDamage(t *testing.T) {
	t.Parallel()
	source, dir, to := newRig(t, ample, ample), t.TempDir(), filepath.Join(t.TempDir(), "new")
	addUser(t, source, "first")
	expectRun(t, 0, "", "backup", dir, "--gateway", source.URL)
	expectRun(t, 0, "", "backup", "verify", dir, "--copy-to", to)

	files, _ := filepath.Glob(filepath.Join(dir, "shard-*"))
	for _, size := range []int{4096, 1} {
		if err := os.WriteFile(files[0], make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
		expectRun(t, command.Corrupt, filepath.Base(files[0]), "backup", "verify", dir, "--copy-to", t.TempDir())
	}
	expectRun(t, 1, "is not empty", "backup", "verify", dir, "--copy-to", to)
	expectRestored(t, map[string]int{"first": 1}, to)
}
