package cli

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"tandem/cli/backup/manifest"
	"tandem/wire/api"
)

func TestIncrementalBackupRestoresEveryMoment(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	const odd = "=\"Zoë\"\n\\ \x00 😀"
	f.backUp(f.users("copy", 0, 0, 100, odd) + caughtUp(1))
	said := f.backUp(f.users("update", 10, 0, 30, "new") + f.users("create", 20, 100, 110, "later") +
		f.users("delete", 30, 0, 110, "") + caughtUp(40))

	if !strings.Contains(said, "0 users copied and 150 changes") || f.tokens() != ",t1" {
		t.Errorf("the second run did not continue the first: tokens %q, output %s", f.tokens(), said)
	}
	expectRun(t, 0, "09:00:01.000Z to 2026-01-05T09:00:40.000Z", "backup", "verify", f.dir)

	expectRestored(t, map[string]int{odd: 100}, f.dir, atSecond(9))
	expectRestored(t, map[string]int{odd: 70, "new": 30}, f.dir, atSecond(10))
	expectRestored(t, map[string]int{odd: 70, "new": 30, "later": 10}, f.dir, "--at", "2026-01-05 10:00:29.999 +01:00")
	expectRestored(t, map[string]int{}, f.dir)
	expectRun(t, 0, "NO USERS", "restore", f.dir, "--dry-run")
	expectRun(t, 0, "NO USERS", "restore", f.dir, "--gateway", newRig(t, ample, ample).URL)

	expectRun(t, 1, "09:00:01.000Z to ", "restore", f.dir, "--dry-run", atSecond(0))
	expectRun(t, 1, "run the backup again", "restore", f.dir, "--dry-run", atSecond(41))
	expectRun(t, 1, "assuming local time", "restore", f.dir, "--dry-run", "--at", "2020-01-01 10:00")
	expectRun(t, 1, "expected a time such as", "restore", f.dir, "--dry-run", "--at", "")
}

func TestRestoreStopsAtTheFirstLaterEvent(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	f.backUp(caughtUp(1))
	f.backUp(f.line("create", 5, "a", "first") + f.line("update", 11, "a", "second") +
		f.line("update", 10, "a", "after the clock went back a little") + caughtUp(30))

	expectRestored(t, map[string]int{"first": 1}, f.dir, atSecond(10))
}

func TestEarlierStateSurvivesAGap(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	f.backUp(f.users("copy", 0, 0, 100, "old") + caughtUp(1))

	// Simulate a cluster that has deleted all users and retained no events, so that the feed resets the shards. A
	// second reset then interrupts the new copy, and starts another.
	said := f.backUp(resetAll()+f.users("copy", 0, 200, 220, "abandoned")+stillCopying(50), "",
		resetAll()+f.users("copy", 0, 200, 202, "new")+caughtUp(60))
	if !strings.Contains(said, "copied again after a gap: shards [0 1 2 3]") {
		t.Errorf("the gap was not reported: %s", said)
	}
	if abandoned, _ := filepath.Glob(filepath.Join(f.dir, "shard-*-0002.*")); len(abandoned) > 0 {
		t.Errorf("files that no range needs were kept: %q", abandoned)
	}

	expectRun(t, 1, "the nearest earlier time is --at 2026-01-05T09:00:01.000Z", "restore", f.dir, atSecond(30),
		"--dry-run")
	expectRestored(t, map[string]int{"old": 100}, f.dir, atSecond(1))
	expectRestored(t, map[string]int{"new": 2}, f.dir)

	// Losing a file of the old copy makes only the state before the gap unrestorable.
	if err := os.Remove(filepath.Join(f.dir, "shard-0001-0001.ndjson.zst")); err != nil {
		t.Fatal(err)
	}
	expectRun(t, 4, "restored:\n  2026-01-05T09:01:00.000Z\n", "backup", "verify", f.dir)
	expectRun(t, 0, "has 2 users", "restore", f.dir, "--dry-run")
}

func TestBackupStoresNoLineTwice(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	repeated := f.users("update", 2, 0, 20, "new")
	f.backUp(f.users("copy", 0, 0, 50, "old")+stillCopying(1)+repeated+`{"op":"upd`, "", repeated+caughtUp(3))

	if f.tokens() != ",t1" {
		t.Errorf("got the tokens %q", f.tokens())
	}
	expectRun(t, 0, " 70 lines", "backup", "verify", f.dir)
}

func TestVerifyChecksTheOrder(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	first, second := f.line("create", 1, "a", "first"), f.line("update", 2, "a", "second")
	f.backUp(second + first + caughtUp(3))

	expectRun(t, 4, "line 2: out of order", "backup", "verify", f.dir)
}

func TestCorruptBackupIsNamedAndRefused(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	f.backUp(f.users("copy", 0, 0, 100, "old") + caughtUp(1))
	target := newRig(t, ample, ample)

	for _, name := range []string{"shard-0003-0001.ndjson.zst", manifest.Name} {
		path := filepath.Join(f.dir, name)
		intact, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		altered := bytes.Clone(intact)
		altered[bytes.LastIndexAny(altered, "0123456789")] ^= 1

		for damage, text := range map[string][]byte{"truncated": intact[:len(intact)-2], "altered": altered, "missing": nil} {
			_ = os.Remove(path)
			if text != nil {
				_ = os.WriteFile(path, text, 0o600)
			}

			expectRun(t, 4, path+": "+damage, "backup", "verify", f.dir)
			expectRun(t, 4, path+": "+damage, "restore", f.dir, "--gateway", target.URL)
			expectRun(t, 4, path+": "+damage, "backup", f.dir, "--gateway", f.url)
		}
		_ = os.WriteFile(path, intact, 0o600)
	}

	if names := namesIn(t, target.URL); len(names) > 0 {
		t.Errorf("a refused restore created users: %v", names)
	}
	expectRestored(t, map[string]int{"old": 100}, f.dir)
}

func TestBackupRefusesOtherDirectories(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	f.backUp(f.users("copy", 0, 0, 10, "old") + caughtUp(1))

	paths, _ := filepath.Glob(filepath.Join(f.dir, "*"))
	for _, path := range append(paths, f.dir) {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s is not private: %v, %v", path, info, err)
		}
	}

	foreign := t.TempDir()
	_ = os.WriteFile(filepath.Join(foreign, "notes.txt"), nil, 0o600)
	expectRun(t, 1, `contains "notes.txt"`, "backup", foreign, "--gateway", f.url)
	expectRun(t, 1, "no backup in", "backup", "verify", foreign)
	expectRun(t, 1, "no such file", "restore", filepath.Join(foreign, "typo"))
	if entries, _ := os.ReadDir(foreign); len(entries) != 1 {
		t.Errorf("a foreign directory was changed: %v", entries)
	}

	_ = os.WriteFile(filepath.Join(foreign, manifest.Name), []byte(`{"format":5,"crc32c":"other"}`), 0o600)
	for _, command := range [][]string{{"backup"}, {"backup", "verify"}, {"restore"}} {
		expectRun(t, 1, "has backup format 5", append(command, foreign, "--gateway", f.url)...)
	}

	// A file that someone adds to a backup is left alone.
	notes := filepath.Join(f.dir, "notes.txt")
	_ = os.WriteFile(notes, nil, 0o600)
	f.backUp(caughtUp(2))
	if _, err := os.Stat(notes); err != nil {
		t.Error(err)
	}

	f.mutex.Lock()
	f.incarnation = "second"
	f.mutex.Unlock()
	expectRun(t, 1, "belongs to another cluster", "--gateway", f.url, "backup", f.dir)
	expectRun(t, 1, "add --except-ids-from", "--gateway", f.url, "backup", f.dir) // to the restore that it suggests
	expectRun(t, 0, "10 lines", "--gateway", f.url, "backup", "verify", f.dir)
}

func TestBackupGivesUp(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	unavailable := string(api.AppendFeedCheckpoint(nil, api.FeedLine{Token: "t1", Copying: []int{2}, Unavailable: []int{2}}))
	f.scripts <- f.users("copy", 0, 0, 10, "old") + strings.Repeat(unavailable, 100)
	expectRun(t, 2, "shards [2] are unavailable", "backup", f.dir, "--gateway", f.url, "--wait=1ns")
	expectRun(t, 2, "first copy is not complete", "backup", "verify", f.dir)
	expectRun(t, 1, "first copy is not complete", "restore", f.dir, "--dry-run")

	for status, code := range map[int]int{http.StatusServiceUnavailable: 3, http.StatusUnauthorized: 1, http.StatusGone: 1} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		expectRun(t, code, fmt.Sprint(status), "backup", f.dir, "--gateway", server.URL, "--wait=1ns")
		server.Close()
	}
}

func TestFollowingBackup(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	follower, said := startCommand(t, "unlimited", "backup", f.dir, "--gateway", f.url, "--follow", "--interval=1ns")
	f.scripts <- f.users("copy", 0, 0, 100, "old") + caughtUp(1) + f.users("update", 2, 0, 10, "new") + caughtUp(3)
	f.awaitCommit(3)

	expectRun(t, 1, "another backup is running", "backup", f.dir, "--gateway", f.url)
	expectRun(t, 0, "110 lines", "backup", "verify", f.dir)
	expectRestored(t, map[string]int{"old": 90, "new": 10}, f.dir)
	expectRun(t, 1, "give the --at", "restore", f.dir, "--resume", "--dry-run")

	_ = follower.Process.Signal(syscall.SIGTERM)
	if err := follower.Wait(); err != nil {
		t.Errorf("after SIGTERM: %v: %s", err, said)
	}
}

func TestKilledBackupResumes(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	killed, _ := startCommand(t, "unlimited", "backup", f.dir, "--gateway", f.url, "--interval=1ns")
	f.scripts <- f.users("copy", 0, 0, 50, "old") + stillCopying(1)
	f.awaitCommit(1)
	_ = killed.Process.Kill()
	_ = killed.Wait()

	// Simulate a kill in the middle of a commit, which leaves uncommitted bytes and files.
	for _, name := range []string{"shard-0000-0001.ndjson.zst", "shard-0001-0002.ndjson.zst", manifest.TempName} {
		file, _ := os.OpenFile(filepath.Join(f.dir, name), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
		_, _ = file.WriteString(strings.Repeat("torn", 1000))
		_ = file.Close()
	}

	// Use a new mock feed. The first one may not have noticed the kill, and would send the next script to the dead
	// connection.
	next := newMockFeed(t)
	next.dir = f.dir
	next.backUp(f.users("copy", 0, 50, 100, "old") + caughtUp(2))
	if next.tokens() != "t1" {
		t.Errorf("resumed from %q", next.tokens())
	}

	paths, _ := filepath.Glob(filepath.Join(f.dir, "*"))
	for _, path := range paths {
		if text, _ := os.ReadFile(path); bytes.Contains(text, []byte("torntorn")) {
			t.Errorf("%s still has uncommitted bytes", path)
		}
	}
	expectRestored(t, map[string]int{"old": 100}, f.dir)
}

func TestFullDiskDuringANewCopy(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	f.backUp(f.users("copy", 0, 0, 100, "old") + caughtUp(1))

	large := ""
	for i := range 2000 {
		large += f.line("copy", 0, rand.Text(), fmt.Sprint("large ", i%2))
	}
	full, said := startCommand(t, "8", "backup", f.dir, "--gateway", f.url, "--interval=1ns")
	f.scripts <- resetAll() + f.users("copy", 0, 0, 20, "new") + stillCopying(50) + large + caughtUp(60)
	if _ = full.Wait(); full.ProcessState.ExitCode() != 2 || !strings.Contains(said.String(), "file too large") {
		t.Fatalf("got %v, want exit code 2 and the cause: %s", full.ProcessState, said)
	}

	expectRun(t, 0, "the copy after a gap is not complete", "backup", "verify", f.dir)
	expectRestored(t, map[string]int{"old": 100}, f.dir)

	f.backUp(large + caughtUp(60))
	if f.tokens() != ",t1,t50" {
		t.Errorf("got the tokens %q", f.tokens())
	}
	expectRestored(t, map[string]int{"new": 20, "large 0": 1000, "large 1": 1000}, f.dir)
	expectRun(t, 0, "has 100 users", "restore", f.dir, "--dry-run", atSecond(1))
}

func TestBackupWarnsOfADirectoryInMemory(t *testing.T) {
	t.Parallel()
	mounts, _ := os.ReadFile("/proc/mounts")
	memory, err := os.MkdirTemp("/dev/shm", "tandem")
	defer os.RemoveAll(memory)
	if err != nil || !bytes.Contains(mounts, []byte(" /dev/shm tmpfs ")) {
		t.Skip("/dev/shm is not a writable tmpfs")
	}

	f := newMockFeed(t)
	f.dir = filepath.Join(memory, "new")
	if said := f.backUp(caughtUp(1)); !strings.Contains(said, f.dir+" is in memory") {
		t.Errorf("no warning in: %s", said)
	}

	var said strings.Builder
	if warnIfInMemory("/proc/new", &said); said.Len() > 0 {
		t.Errorf("for another file system: %s", &said)
	}
}
