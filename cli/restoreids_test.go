package cli

import (
	"os"
	"path/filepath"
	"testing"
)

func TestExceptedUsersAreLeftAlone(t *testing.T) {
	t.Parallel()
	source, target, dir := newRig(t, ample, ample), newRig(t, ample, ample), t.TempDir()
	list := filepath.Join(t.TempDir(), "erased ids")
	create := func(at *rig, id string) {
		expectRun(t, 0, "", "user", "create", id, "--name=n", "--email=e", "--group=1", "--gateway", at.URL)
	}
	restore := func(at *rig, code int, text string, flags ...string) {
		t.Helper()
		expectRun(t, code, text, append([]string{"restore", dir, "--except-ids-from", list, "--gateway", at.URL}, flags...)...)
	}

	create(source, "erased")
	create(source, "lost")
	expectRun(t, 0, "", "backup", dir, "--gateway", source.URL)
	expectRun(t, 0, "", "user", "delete", "erased", "--gateway", source.URL)
	expectRun(t, 0, "", "user", "delete", "lost", "--gateway", source.URL)
	create(source, "newer")

	restore(source, 1, "no such file", "--overwrite")
	if err := os.WriteFile(list, []byte("# on request\nnewer\nerased\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	restore(source, 0, "has 1 user", "--dry-run")
	restore(source, 0, "0 users created, 0 changed and 0 deleted", "--overwrite", "--id=erased")
	restore(source, 0, "1 user created, 0 changed and 0 deleted", "--overwrite", "--prune")

	restore(target, 0, " --except-ids-from '"+list+"'")
	create(target, "erased")
	restore(target, 0, "1 user restored and verified", "--resume")
}
