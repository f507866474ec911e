package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"tandem/cli/backup/manifest"
	"tandem/wire/api"
)

// TestSavedBackupsRestore checks that the backups in bench/testdata, at least one of each format, can still be
// restored. It compares each restored state with an export that was taken at the same moment.
func TestSavedBackupsRestore(t *testing.T) {
	t.Parallel()
	const saved = "../bench/testdata/saved/"
	dirs := []string{saved + "backup-format-1-9d73a358", saved + "backup-format-2-fc060840",
		saved + "backup-format-3-00331e70", saved + "backup-format-3-9a4e891a", saved + "backup-format-3-457cfbfe",
		saved + "backup-format-3-cabe7a33", saved + "backup-format-3-1fc2b949", saved + "backup-format-3-d733f522",
		saved + "backup-format-4-5d7713ef"}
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
				At      string
				Users   []json.RawMessage
				Created map[string]string // by id; the time of any other user is unknown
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
			var marks sync.Map
			gateway := target.behind(func(q *http.Request) int {
				if key, isMark := strings.CutPrefix(q.URL.Path, "/admin/private/"); isMark { // the fake nodes cannot mark one
					marks.Store(key, true)
					q.Method, q.URL.Path = http.MethodGet, "/admin/private"
					return 0
				}
				isServed := q.URL.Path == api.ErasuresPath || q.URL.Path == api.PrivatePath
				if strings.HasPrefix(q.URL.Path, "/admin/") && !isServed { // the fake nodes never answer a request for an index
					return http.StatusForbidden
				}
				return 0
			})
			expectRun(t, 0, "restored and verified", "restore", dir, "--at", state.At, "--private", "--gateway", gateway)
			hasPin := strings.Contains(dir, "format-3") || strings.HasSuffix(dir, "5d7713ef")
			if _, marked := marks.Load("pin"); marked != hasPin {
				t.Errorf("%s: the attribute pin was made private: %t", dir, marked)
			}

			var exported, log bytes.Buffer
			code := runCommand("export", []string{"--gateway", target.URL}, nil, &exported, &log)
			if got := slices.Sorted(strings.Lines(exported.String())); code != 0 || !slices.Equal(got, want) {
				t.Errorf("%s at %s: the %d users differ from the saved %d: %s", dir, state.At, len(got), len(want), &log)
			}
			for id, user := range target.wholeUsers(t) {
				if !strings.HasSuffix(user, " created "+state.Created[id]) {
					t.Errorf("%s at %s: %s was not created at %q: %.200s", dir, state.At, id, state.Created[id], user)
				}
			}
		}
	}
}

func TestReleasedBackupIsExtended(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	if err := os.CopyFS(f.dir, os.DirFS("../bench/testdata/saved/backup-format-1-9d73a358")); err != nil {
		t.Fatal(err)
	}
	saved := manifestIn(f.dir)
	end := saved.Ranges[len(saved.Ranges)-1].Until
	f.incarnation, f.shards = saved.Incarnation, len(saved.Current)

	restored := func(args ...string) map[string]int {
		target := newRig(t, ample, ample)
		expectRun(t, 0, "restored and verified", append([]string{"restore", f.dir, "--gateway", target.URL}, args...)...)
		return namesIn(t, target.URL)
	}
	want := restored()

	created := f.line("create", int(end.Sub(mockEpoch)/time.Second)+2, "added", "added")
	created = strings.Replace(created, `"epoch":1,"lsn":1`, `"epoch":1000,"lsn":1000`, 1)
	f.backUp(created + string(api.AppendFeedCheckpoint(nil, api.FeedLine{Token: "later", Time: end.Add(time.Minute),
		Complete: true, CaughtUp: true})))
	if f.tokens() != saved.Token {
		t.Errorf("resumed from %q", f.tokens())
	}

	expectRun(t, 0, manifest.FormatTime(end.Add(time.Minute)), "backup", "verify", f.dir)
	expectRestored(t, want, f.dir, "--at", manifest.FormatTime(end))
	want["added"] = 1
	expectRestored(t, want, f.dir)
}
