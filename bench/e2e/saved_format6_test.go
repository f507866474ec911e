package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tandem/bench/cluster"
	"tandem/cli/dev"
	"tandem/internal/slow"
)

// startSaved starts a saved cluster that has indexes, events and witnesses' suffixes, and may have been resized. It
// omits --event-retention, which format 6 did not save, and the events must survive that.
func startSaved(t *testing.T, plan dev.Plan) *testCluster {
	t.Helper()
	plan.Flags = append(plan.Flags, "--migrate")
	processes, err := dev.Start(t.Context(), plan)
	c := adoptUnsettled(t, plan, processes, err)
	succeed(t, cluster.AwaitSync(plan.Addrs, patience))
	return c
}

func TestSavedFormat6Opens(t *testing.T) {
	slow.Test(t, "opens the saved data of an older release")
	t.Parallel()
	plan, users := unpackSaved(t, 6)
	c := startSaved(t, plan)

	c.hasSavedUsers(t, users)
	c.hasSavedIndexes(t, users)
	c.hasSavedEvents(t, 6)
	c.continuesSavedBackup(t, "backup-format-1-9d73a358", 34)
	c.acceptsSavedETag(t, users["u1"])
}

// db-1 led two shards whose backups were down. Without its directory, their last writes are only in db-3's suffixes.
func TestSavedSuffixesReplaceALostLeader(t *testing.T) {
	slow.Test(t, "opens the saved data of an older release")
	t.Parallel()
	for _, recovers := range []bool{false, true} {
		t.Run(fmt.Sprint("recover=", recovers), func(t *testing.T) {
			t.Parallel()
			plan, users := unpackSaved(t, 6)
			dir := func(name string) string { return filepath.Join(plan.Dir, name) }
			succeed(t, os.RemoveAll(dir("db-1")))
			if recovers {
				nodeCommand(t, recoverArgs([]string{dir("db-0"), dir("db-2"), dir("db-3")}), 0, "shard 1 gains",
					"shard 4 gains")
			}

			c := startSaved(t, plan)
			c.hasSavedUsers(t, users)
			c.hasSavedIndexes(t, users)
			c.hasSavedEvents(t, 6)
		})
	}
}

// hasSavedIndexes checks that each user is found by its email and by its group.
func (c *testCluster) hasSavedIndexes(t *testing.T, users map[string]savedUser) {
	t.Helper()
	want := map[string][]string{}
	for id, saved := range users {
		for _, query := range []string{"email=" + url.QueryEscape(saved.User.Email), fmt.Sprint("group=", saved.User.Group)} {
			want[query] = append(want[query], id)
		}
	}
	delete(want, "email=") // an empty email cannot be searched for

	for query, ids := range want {
		got, _ := c.pageOf("/api/user?limit=100&" + query)
		slices.Sort(got)
		if slices.Sort(ids); !slices.Equal(got, ids) {
			t.Errorf("%s: got %v, want %v", query, got, ids)
		}
	}
}

// savedResponses reads a file of the saved cluster that has, for each request, the JSON values of its response.
func (c *testCluster) savedResponses(t *testing.T, name string) (responses map[string][]string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(c.plan.Dir, name))
	if err = errors.Join(err, json.Unmarshal(text, &responses)); err != nil || len(responses) == 0 {
		t.Fatalf("%s: got %d responses (error: %v)", name, len(responses), err)
	}
	return responses
}

// feedTag matches the ETag in a line of the feed, which 9d73a358 did not send. Its events must not gain times.
var feedTag = regexp.MustCompile(`,"etag":"\\"[-0-9a-f]+\\""`)

// hasSavedEvents checks that the feed returns what the release returned, from the oldest event and from its tokens.
func (c *testCluster) hasSavedEvents(t *testing.T, format int) {
	t.Helper()
	for since, lines := range c.savedResponses(t, "feeds.json") {
		slices.Sort(lines)
		lines = slices.DeleteFunc(lines, c.isErasedEvent)
		got := strings.Join(c.eventsSince(since), "")
		if format == 6 {
			got = feedTag.ReplaceAllString(got, "")
		}
		if want := strings.Join(lines, "\n") + "\n"; got != want {
			t.Errorf("since %s: got the events\n%swant\n%s", since, got, want)
		}
	}
}

// continuesSavedBackup checks that the release's backup of this cluster is updated without a new copy.
func (c *testCluster) continuesSavedBackup(t *testing.T, name string, changes int) {
	t.Helper()
	dir := t.TempDir()
	succeed(t, os.CopyFS(dir, os.DirFS("../testdata/saved/"+name)))

	want := fmt.Sprintf("0 users copied and %d changes saved", changes)
	if out, err := c.tandemCommand("backup", "create", dir).CombinedOutput(); err != nil ||
		!strings.HasPrefix(string(out), want) {
		t.Errorf("updating the backup: got %s (error: %v), want %q", out, err, want)
	}
	c.mustTandem("backup", "verify", dir)
}
