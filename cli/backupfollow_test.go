package cli

import (
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/cli/backup/manifest"
	"tandem/shard"
)

func TestFollowingBackupStaysInItsRenamedDirectory(t *testing.T) {
	t.Parallel()
	old, fresh := newMockFeed(t), newMockFeed(t)
	startCommand(t, "unlimited", "backup", old.dir, "--gateway", old.url, "--follow", "--interval=1ns")
	old.scripts <- old.users("copy", 0, 0, 20, "old") + caughtUp(1)
	old.awaitCommit(1)

	fresh.dir, old.dir = old.dir, old.dir+".1"
	if err := os.Rename(fresh.dir, old.dir); err != nil {
		t.Fatal(err)
	}
	fresh.backUp(fresh.users("copy", 0, 0, 30, "fresh") + caughtUp(2))
	old.scripts <- resetAll() + old.users("copy", 0, 0, 10, "later") + caughtUp(3)
	old.awaitCommit(3)

	expectRestored(t, map[string]int{"fresh": 30}, fresh.dir)
	expectRestored(t, map[string]int{"later": 10}, old.dir)
}

func TestBackupKeepsItsOwnerAndMode(t *testing.T) {
	t.Parallel()
	source, dir := newRig(t, ample, ample), t.TempDir()
	owner, group := os.Getuid(), os.Getgid()
	if os.Chown(dir, 1234, 5678) == nil { // only root can; for others, the test checks the mode
		owner, group = 1234, 5678
	}

	expect := func(pattern string, mode os.FileMode) {
		t.Helper()
		paths, _ := filepath.Glob(filepath.Join(dir, pattern))
		for _, path := range paths {
			info, _ := os.Stat(path)
			if stat := info.Sys().(*syscall.Stat_t); int(stat.Uid) != owner || int(stat.Gid) != group || info.Mode() != mode {
				t.Errorf("%s has the owner %d:%d and the mode %v", path, stat.Uid, stat.Gid, info.Mode())
			}
		}
		if len(paths) == 0 {
			t.Errorf("no file matches %s", pattern)
		}
	}

	addUser(t, source, "first")
	expectRun(t, 0, "", "backup", dir, "--gateway", source.URL)
	expect("*", 0o600)

	// An earlier release left its files to the user who ran it.
	paths, _ := filepath.Glob(filepath.Join(dir, "*"))
	for _, path := range paths {
		_ = os.Chown(path, os.Getuid(), os.Getgid())
	}
	addUser(t, source, "second")
	expectRun(t, 0, "", "backup", dir, "--gateway", source.URL)
	expect("*", 0o600)

	_ = os.Chmod(filepath.Join(dir, manifest.Name), 0o640)
	expectRun(t, 0, "took a new copy", "backup", dir, "--gateway", source.URL, "--keep=1ms")
	expect(manifest.Name, 0o640)
	expect("shard-*-0002.*", 0o640)
}

func TestFollowingBackupCommitsHoweverItIsStopped(t *testing.T) {
	t.Parallel()
	padded := strings.Repeat(" ", 3<<10) + caughtUp(3) // spaces fill the sockets, and are cheap to parse

	for _, stop := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE} {
		if stop == syscall.SIGHUP && signal.Ignored(stop) { // as under nohup
			continue
		}

		f := newMockFeed(t)
		follower := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestCommandProcess$")
		args := []string{"backup", f.dir, "--gateway", f.url, "--follow", "--interval=1h"}
		follower.Env = append(os.Environ(), commandVariable+"="+strings.Join(args, "\n"))
		log, _ := follower.StderrPipe()
		if err := follower.Start(); err != nil {
			t.Fatal(err)
		}

		f.scripts <- f.users("copy", 0, 0, 20, "old") + caughtUp(1)
		f.awaitCommit(1)
		f.scripts <- f.users("update", 2, 0, 5, "new") + caughtUp(3)
		f.scripts <- strings.Repeat(padded, 1<<13) // more than sockets hold, so the updates have been read
		f.scripts <- caughtUp(3)
		for len(f.scripts) > 0 {
			time.Sleep(time.Millisecond)
		}

		if stop == syscall.SIGPIPE {
			_ = log.Close()
		} else {
			_ = follower.Process.Signal(stop)
		}
		if err := follower.Wait(); err != nil {
			t.Errorf("%v: %v", stop, err)
		}
		expectRestored(t, map[string]int{"old": 15, "new": 5}, f.dir)
	}
}

func TestBackupRecordsTheIndexes(t *testing.T) {
	t.Parallel()
	source, dir := newRig(t, ample, ample), t.TempDir()
	enable := func(set shard.IndexSet) {
		source.store.Mutex.Lock()
		defer source.store.Mutex.Unlock()
		source.store.Indexes = set
	}
	has := func(at time.Time, want ...string) bool {
		m := manifestIn(dir)
		return len(m.Indexes) > 0 && slices.Equal(manifest.IndexesAt(m, at).Names, want)
	}

	enable(0)
	expectRun(t, 0, "", "backup", dir, "--gateway", source.URL)
	before := addUser(t, source, "first")
	enable(0b10)
	expectRun(t, 0, "", "backup", dir, "--gateway", source.URL)
	if !has(before) || !has(time.Time{}, "group") {
		t.Fatalf("got %v, want no index and then group", manifestIn(dir).Indexes)
	}

	startCommand(t, "unlimited", "backup", dir, "--gateway", source.URL, "--follow", "--interval=1ms")
	enable(0b11)
	for end := time.Now().Add(ample); !has(time.Time{}, "email", "group"); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("a running backup missed a new index: %v", manifestIn(dir).Indexes)
		}
	}
}

func TestBackupKeepsFieldIndexesIfTheirHeaderIsMissing(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)

	for i, c := range []struct{ header, want string }{
		{"attributes.%C3%A4,name", "attributes.ä name"}, {"", "attributes.ä name"}, {"none", ""},
	} {
		f.mutex.Lock()
		f.indexed = c.header
		f.mutex.Unlock()

		f.backUp(caughtUp(i + 1))
		if got := manifest.IndexesAt(manifestIn(f.dir), time.Time{}).Names; strings.Join(got, " ") != c.want {
			t.Errorf("after the header %q: got %q, want %q", c.header, got, c.want)
		}
	}
}
