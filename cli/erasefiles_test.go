package cli

import (
	"crypto/rand"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"tandem/cli/backup"
	"tandem/cli/backup/directory"
	"tandem/cli/backup/manifest"
	"tandem/shard"
)

// hasText reports whether any shard file in or below a directory has a text.
func hasText(dir, text string) (found bool) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		packed, _ := os.ReadFile(path)
		lines, _ := zstd.DecodeTo(nil, packed)
		found = found || strings.Contains(string(lines), text)
		return nil
	})
	return found
}

// generations returns a backup with two copies of 20 users.
func generations(t *testing.T) *mockFeed {
	f := newMockFeed(t)
	f.backUp(f.users("copy", 0, 0, 20, "first") + caughtUp(10))
	f.backUp(f.users("update", 15, 0, 20, "second") + caughtUp(20))
	f.backUp(resetAll() + f.users("copy", 0, 0, 20, "third") + caughtUp(30))
	return f
}

func shardOfU0(f *mockFeed) int {
	s, _ := shard.ShardOf(shard.Layout{Shards: f.shards}, "u0")
	return s
}

func TestBackupRemovesErasedValuesAndNothingElse(t *testing.T) {
	t.Parallel()
	f := generations(t)
	before := manifestIn(f.dir)

	reader, _ := directory.OpenToRead(f.dir)
	plan, err := backup.Prepare(reader.Root, backup.Choice{At: mockTime(16)}, backup.PartBytes)
	if err != nil {
		t.Fatal(err)
	}

	// The list of erasures is ahead of the feed, and a reader delays the deletion.
	late := f.users("update", 45, 0, 1, "late") + f.erase(46, 0, 1)
	said := f.backUp(caughtUp(40))
	if !strings.Contains(said, "is reading the backup") {
		t.Errorf("got no warning: %s", said)
	}
	for _, err := range backup.Fold(t.Context(), plan, shardOfU0(f)) {
		if err != nil {
			t.Errorf("the reader has failed: %v", err)
		}
	}
	reader.Close()

	f.backUp(late + caughtUp(50))
	if hasText(f.dir, "u0@") {
		t.Error("the files have the erased email")
	}
	f.backUp(f.users("create", 55, 0, 1, "new") + caughtUp(60))

	expectTidy(t, f.dir)
	expectRun(t, 0, "", "backup", "verify", f.dir)
	expectRestored(t, map[string]int{"first": 19}, f.dir, atSecond(14))
	expectRestored(t, map[string]int{"second": 19}, append(strings.Fields(backup.Selector(plan)), f.dir)...)
	expectRestored(t, map[string]int{"third": 19, "new": 1}, f.dir)
	for i, file := range manifest.Files(manifestIn(f.dir)) {
		rewrites := (file.Copy - manifest.Files(before)[i].Copy) / 1_000_000
		if (file.Shard == shardOfU0(f)) != (rewrites == 1) || rewrites > 1 {
			t.Errorf("%s was rewritten %d times", file.Name(), rewrites)
		}
	}
}

func TestBackupRemovesWhatTheLastReleaseOnlyRecorded(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	if err := os.CopyFS(f.dir, os.DirFS("../bench/testdata/saved/backup-format-4-5d7713ef")); err != nil {
		t.Fatal(err)
	}
	saved := manifestIn(f.dir)
	f.incarnation, f.shards = saved.Incarnation, len(saved.Current)

	f.backUp(caughtUp(0))
	if !hasText(f.dir, `"erased":true`) || len(manifest.Unscrubbed(manifestIn(f.dir))) > 0 {
		t.Error("the files were not scrubbed")
	}
	expectRun(t, 0, "", "backup", "verify", f.dir)
}

func TestDamagedFileIsNeitherScrubbedNorFatal(t *testing.T) {
	t.Parallel()
	f := generations(t)
	path := filepath.Join(f.dir, manifest.FileOf(manifestIn(f.dir), shardOfU0(f), 1).Name())
	intact, _ := os.ReadFile(path)
	_ = os.WriteFile(path, intact[:len(intact)-1], 0o600)

	for i, lines := range []string{f.erase(35, 0, 1), ""} {
		if said := f.backUp(lines + caughtUp(40+i)); !strings.Contains(said, "may keep values of erased users") {
			t.Errorf("got no warning: %s", said)
		}
		expectRun(t, 4, "truncated", "backup", "verify", f.dir)
	}

	_ = os.WriteFile(path, intact, 0o600)
	if f.backUp(caughtUp(50)); hasText(f.dir, "u0@") {
		t.Error("the repaired file has the erased email")
	}
}

func TestScrubSurvivesAFullDisk(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	var lines string
	for i := range 2000 {
		lines += f.users("copy", 0, i, i+1, rand.Text())
	}
	f.backUp(lines + caughtUp(10))
	f.backUp(resetAll() + f.users("copy", 0, 0, 3, "small") + caughtUp(20))

	f.scripts <- f.erase(25, 0, 1) + caughtUp(30)
	process, out := startCommand(t, "8", "backup", f.dir, "--gateway", f.url)
	if _ = process.Wait(); process.ProcessState.ExitCode() != 2 || !strings.Contains(out.String(), "cannot remove") {
		t.Fatalf("got %v: %s", process.ProcessState, out)
	}
	expectTidy(t, f.dir)
	expectRun(t, 0, "has 1999 users", "restore", f.dir, atSecond(10), "--dry-run")
	expectRestored(t, map[string]int{"small": 2}, f.dir, atSecond(30))

	if f.backUp(caughtUp(40)); hasText(f.dir, "u0@") {
		t.Error("the files have the erased email")
	}
}

func TestFollowerRemovesErasedValues(t *testing.T) {
	t.Parallel()
	f := generations(t)
	startCommand(t, "unlimited", "backup", f.dir, "--gateway", f.url, "--follow", "--interval=1ms")

	lines := f.erase(35, 0, 1)
	for second := 40; hasText(f.dir, "u0@"); second++ {
		if second > 1000 {
			t.Fatal("the files keep the erased email")
		}
		f.scripts <- lines + caughtUp(second)
		lines = ""
		time.Sleep(20 * time.Millisecond)
	}
	expectRestored(t, map[string]int{"third": 19}, f.dir)
}
