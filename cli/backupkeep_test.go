package cli

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/cli/backup/directory"
	"tandem/cli/backup/manifest"
	"tandem/gateway/rest"
	"tandem/shard"
	"tandem/wire/api"
)

// addUser creates a user, and returns a millisecond in which no write happened, after this one.
func addUser(t *testing.T, source *rig, name string) time.Time {
	t.Helper()
	expectRun(t, 0, "", "user", "create", "--name", name, "--email", "a@example.org", "--group", "1", "--gateway",
		source.URL)
	time.Sleep(2 * time.Millisecond)
	defer time.Sleep(2 * time.Millisecond)
	return time.Now().Truncate(time.Millisecond)
}

// expectTidy checks that a directory has the files of its manifest, and no others.
func expectTidy(t *testing.T, dir string) {
	t.Helper()
	want := []string{"lock", manifest.Name}
	for _, f := range manifest.Files(manifestIn(dir)) {
		if f.Bytes > 0 {
			want = append(want, f.Name())
		}
	}
	slices.Sort(want)

	var got []string
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		got = append(got, entry.Name())
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the files %q, want %q", got, want)
	}
}

func TestKeepLosesNoMomentThroughKills(t *testing.T) {
	t.Parallel()
	const keep = 200 * time.Millisecond
	source, dir := newRig(t, ample, ample), t.TempDir()
	expectRun(t, 0, "", "backup", dir, "--gateway", source.URL)
	begin := manifestIn(dir).Ranges[0].From

	var moments []time.Time // at moments[i], the cluster had i+1 users
	for round := range sized(6, 4) {
		follower, said := startCommand(t, "unlimited", "backup", dir, "--gateway", source.URL, "--follow",
			"--interval=1ms", "--keep", keep.String())

		// Kill it in turn at some time after a new copy, and as soon as one is in progress.
		copies, more := manifestIn(dir).Current[0].Copy, rand.IntN(20)
		for end := time.Now().Add(3 * ample); more >= 0; {
			moments = append(moments, addUser(t, source, "user"))
			if _, err := os.Stat(filepath.Join(dir, "next-copy.tmp")); err == nil && round%2 == 0 {
				break
			}
			if manifestIn(dir).Current[0].Copy > copies {
				more--
			} else if time.Now().After(end) {
				_ = follower.Process.Kill()
				t.Fatalf("round %d: no new copy was taken: %v: %s", round, follower.Wait(), said)
			}
		}
		_ = follower.Process.Kill()
		if _ = follower.Wait(); follower.ProcessState.Exited() {
			t.Fatalf("the backup ended by itself: %s", said)
		}

		expectRun(t, 0, "", "backup", "verify", dir)
		periods := manifest.Periods(manifestIn(dir).Ranges)
		covered := periods[0]
		if len(periods) > 1 || covered.From.After(begin) && covered.Until.Sub(covered.From) < keep {
			t.Fatalf("only %v can be restored", periods)
		}
		for i, at := range moments {
			if at.After(covered.From) && at.Before(covered.Until) {
				expectRun(t, 0, "has "+shard.Quantity(i+1, "user"), "restore", dir, "--dry-run", "--at",
					manifest.FormatTime(at))
			}
		}
	}

	expectRun(t, 0, "", "backup", dir, "--gateway", source.URL, "--keep", keep.String())
	if manifestIn(dir).Ranges[0].From.Equal(begin) {
		t.Error("nothing was pruned")
	}
	expectTidy(t, dir)
	expectRestored(t, map[string]int{"user": len(moments)}, dir)
}

func TestKeepCopiesOnlyWhenNeededAndSparesReaders(t *testing.T) {
	t.Parallel()
	source, dir := newRig(t, ample, ample), t.TempDir()
	backUp := func(keep string) string {
		time.Sleep(5 * time.Millisecond) // so that the previous run is older than --keep=1ms
		return expectRun(t, 0, "", "backup", dir, "--gateway", source.URL, "--keep", keep)
	}

	addUser(t, source, "first")
	said := backUp("1ms") + backUp("1ms")
	changed := addUser(t, source, "second")
	if said += backUp("7d"); strings.Contains(said, "new copy") || strings.Contains(said, "pruned") {
		t.Errorf("copied or pruned without need: %s", said)
	}

	reader, err := directory.OpenToRead(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	old, _ := filepath.Glob(filepath.Join(dir, "shard-*"))

	// A crash while the files of a new copy were moved up leaves a subdirectory without them.
	if err = os.Mkdir(filepath.Join(dir, "next-copy.tmp"), 0o700); err == nil {
		err = os.Link(filepath.Join(dir, manifest.Name), filepath.Join(dir, "next-copy.tmp", manifest.Name))
	}
	if err != nil {
		t.Fatal(err)
	}

	said = backUp("1ms") + backUp("1ms")
	if strings.Count(said, "took a new copy") != 1 || !strings.Contains(said, "pruned the times before") {
		t.Errorf("want one new copy, and pruning: %s", said)
	}
	expectRun(t, 1, "does not cover", "restore", dir, "--dry-run", "--at", manifest.FormatTime(changed))
	for _, path := range old {
		if _, err := os.Stat(path); err != nil {
			t.Errorf("deleted under a reader: %v", err)
		}
	}

	reader.Close()
	backUp("1ms")
	expectTidy(t, dir)
	expectRestored(t, map[string]int{"first": 1, "second": 1}, dir)
}

func TestKeepPrunesTheCopiesAfterGaps(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	for run := 1; run <= 4; run++ {
		f.scripts <- resetAll() + f.users("copy", 0, 0, 20, fmt.Sprint("run ", run)) + caughtUp(10*run)
		expectRun(t, 0, "", "backup", f.dir, "--gateway", f.url, "--keep=20s")
	}

	expectRun(t, 1, "does not cover", "restore", f.dir, "--dry-run", atSecond(10))
	expectRestored(t, map[string]int{"run 2": 20}, f.dir, atSecond(20))
	expectRun(t, 0, " 60 lines", "backup", "verify", f.dir)
	expectTidy(t, f.dir)
}

func TestKeepMustBeAPositiveDuration(t *testing.T) {
	t.Parallel()
	for _, keep := range []string{"", "0s", "7", "-1h", "1 month"} {
		expectUsageError(t, "expected a positive duration", "backup", t.TempDir(), "--keep="+keep)
	}
}

func TestKeepSaysWhyItsNewCopyFails(t *testing.T) {
	t.Parallel()
	source, dir := newRig(t, ample, ample), t.TempDir()
	expectRun(t, 0, "", "backup", dir, "--gateway", source.URL)
	addUser(t, source, "first")

	routes := rest.Routes(source.service)
	full := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.URL.Path == api.FeedPath && q.URL.Query().Get("since") == "" {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		routes.ServeHTTP(w, q)
	}))
	defer full.Close()

	expectRun(t, ExitIncomplete, "the new copy for --keep: ", "backup", dir, "--gateway", full.URL, "--keep=1ms", "--wait=3s")
}
