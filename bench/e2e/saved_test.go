package e2e

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/gateway/gatewaytest"
	"tandem/internal/slow"
	"tandem/node/store"
	"tandem/shard"
)

// These tests open the data directories that released commits wrote; see testdata/saved/README.md.

// savedUser is a user in a saved cluster, as returned by the release that wrote the data.
type savedUser struct {
	User workload.User
	ETag string
}

// savedLayouts has the size of each saved cluster, by data format. It is never modified.
var savedLayouts = map[int]shard.Layout{2: {Nodes: 3, Shards: 6}, 5: {Nodes: 3, Shards: 6}, 6: {Nodes: 4, Shards: 10},
	7: {Nodes: 3, Shards: 6}, 8: {Nodes: 3, Shards: 6}, 9: {Nodes: 3, Shards: 6}, 10: {Nodes: 3, Shards: 6},
	11: {Nodes: 3, Shards: 9}}

// unpackSaved unpacks the saved cluster of a data format, and returns a plan that starts it, and its users by id.
func unpackSaved(t *testing.T, format int) (dev.Plan, map[string]savedUser) {
	t.Helper()
	return unpackArchive(t, fmt.Sprint("format-", format), savedLayouts[format])
}

// unpackArchive is unpackSaved for any archive, such as a later release's of the same format.
func unpackArchive(t *testing.T, name string, layout shard.Layout) (dev.Plan, map[string]savedUser) {
	t.Helper()
	plan := planTest(t, layout.Nodes)
	plan.Shards = layout.Shards

	packed, err := os.ReadFile("../testdata/saved/" + name + ".tar.zst")
	if err != nil {
		t.Fatal(err)
	}
	unpacked, err := zstd.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	defer unpacked.Close()

	for archive := tar.NewReader(unpacked); ; {
		header, err := archive.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		if header.Typeflag != tar.TypeReg {
			continue
		}

		path := filepath.Join(plan.Dir, header.Name)
		content, err := io.ReadAll(archive)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, 0o644))
		if err != nil {
			t.Fatal(err)
		}
	}

	var list []savedUser
	text, err := os.ReadFile(filepath.Join(plan.Dir, "users.json"))
	if err = errors.Join(err, json.Unmarshal(text, &list)); err != nil || len(list) < 50 {
		t.Fatalf("users.json: got %d users (error: %v), want at least 50", len(list), err)
	}

	users := map[string]savedUser{}
	for _, u := range list {
		users[u.User.ID] = u
	}

	return plan, users
}

// migrateNode runs "node migrate" on the directory of node i, with wrap as a prefix of the command line.
func migrateNode(plan dev.Plan, i int, wrap ...string) (string, error) {
	argv := append(slices.Clone(wrap), filepath.Join(plan.Bin, "node"), "migrate", "--data",
		filepath.Join(plan.Dir, plan.Names[i]))
	out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()

	return string(out), err
}

// migrateAll migrates every node of a plan.
func migrateAll(t *testing.T, plan dev.Plan) {
	t.Helper()
	for i := range plan.Nodes {
		if out, err := migrateNode(plan, i); err != nil {
			t.Fatalf("migrating %s: %v: %s", plan.Names[i], err, out)
		}
	}
}

// hasSavedUsers checks that the cluster has exactly these users with these ETags, and that its replicas are equal.
func (c *testCluster) hasSavedUsers(t *testing.T, want map[string]savedUser) {
	t.Helper()
	for id, saved := range want {
		var found []workload.User
		got := c.eventually(200, "GET", "/api/user?id="+url.QueryEscape(id), "")
		if err := json.Unmarshal([]byte(got.body), &found); err != nil || !slices.Equal(found, []workload.User{saved.User}) {
			t.Errorf("user %q: got %.200s, want %.200v", id, got.body, saved.User)
		}

		// Get the current ETag from a failed precondition in a batch. That works even for ids that cannot appear in a
		// URL.
		line := fmt.Sprintf(`{"op":"delete","user":{"id":%q},"if_none_match":"*"}`, id)
		if status, etag := c.batchLine(t, line); status != 412 || etag != saved.ETag {
			t.Errorf("user %q: got ETag %s with status %d, want %s with 412", id, etag, status, saved.ETag)
		}
	}

	// A page size of 1 makes every id serve as a cursor.
	ids := slices.Sorted(maps.Keys(want))
	for _, listed := range [][]string{c.walkByCursor(1), c.walkByOffset(20)} {
		if slices.Sort(listed); !slices.Equal(listed, ids) {
			t.Errorf("got list %v, want %v", listed, ids)
		}
	}
	if n := c.count(); n != uint64(len(want)) {
		t.Errorf("got count %d, want %d", n, len(want))
	}

	if d := check.Replicas(c.plan.Addrs, patience); d.Err != nil || len(d.Unequal) > 0 ||
		d.Users != uint64(len(want)) {
		t.Errorf("got the digests %+v, want %d users on equal replicas", d, len(want))
	}
}

// batchLine sends a batch of one line until its shard is available, and returns the line's status and ETag.
func (c *testCluster) batchLine(t *testing.T, line string) (status int, etag string) {
	t.Helper()
	var result struct {
		Status int
		ETag   string
	}
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		got := c.eventually(200, "POST", "/api/user/batch", line, "Content-Type", "application/x-ndjson")
		if err := json.Unmarshal([]byte(got.body), &result); err != nil {
			t.Fatalf("decode the batch result: %v; body %q", err, got.body)
		}
		if result.Status != http.StatusServiceUnavailable || time.Now().After(end) {
			return result.Status, result.ETag
		}
	}
}

// acceptsSavedETag checks that a saved ETag is still a valid precondition, once.
func (c *testCluster) acceptsSavedETag(t *testing.T, saved savedUser) {
	t.Helper()
	if got := c.eventually(200, "GET", "/api/user/"+saved.User.ID, ""); got.header.Get("ETag") != saved.ETag {
		t.Errorf("got ETag %s, want %s", got.header.Get("ETag"), saved.ETag)
	}

	update := fmt.Sprintf(`{"id":%q,"group":1}`, saved.User.ID)
	c.eventually(200, "PUT", "/api/user/", update, "If-Match", saved.ETag)
	c.eventually(412, "PUT", "/api/user/", update, "If-Match", saved.ETag)
}

type fileState struct {
	hash     [sha256.Size]byte
	modified int64
}

// sameBytes ignores the times, which change when a command opens a store through a temporary copy of hard links.
func sameBytes(a, b fileState) bool { return a.hash == b.hash }

// directoryContents returns the state of every file below some directories, by path.
func directoryContents(t *testing.T, dirs ...string) map[string]fileState {
	t.Helper()
	contents := map[string]fileState{}
	record := func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		info, err := entry.Info()
		if err != nil {
			return err
		}

		content := []byte(nil)
		if !entry.IsDir() {
			content, err = os.ReadFile(path)
		}
		contents[path] = fileState{sha256.Sum256(content), info.ModTime().UnixNano()}
		return err
	}
	for _, dir := range dirs {
		succeed(t, filepath.WalkDir(dir, record))
	}

	return contents
}

// oldArchives has the size of each saved cluster that needs a migration, except the oldest. It is never modified.
var oldArchives = map[string]shard.Layout{"format-5": savedLayouts[5],
	"format-6": savedLayouts[6], "format-7": savedLayouts[7], "format-7-00331e70": savedLayouts[7],
	"format-8": savedLayouts[8], "format-8-457cfbfe": savedLayouts[8], "format-9": savedLayouts[9],
	"format-10": savedLayouts[10], savedResized.archive: savedResized.layout}

func TestTheOldestClusterMigratesWithANodeMissing(t *testing.T) {
	t.Parallel()
	migrateWithANodeMissing(t, "format-2", savedLayouts[2])
}

func TestEveryOldClusterMigratesWithANodeMissing(t *testing.T) {
	slow.Test(t, "opens the saved data of an older release")
	t.Parallel()
	for name, layout := range oldArchives {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			migrateWithANodeMissing(t, name, layout)
		})
	}
}

// migrateWithANodeMissing migrates and starts a saved cluster without db-2, and then with it. In every archive, db-2 was
// down during the last writes, so the other nodes can serve without it.
func migrateWithANodeMissing(t *testing.T, archive string, layout shard.Layout) {
	const missing = 2
	plan, users := unpackArchive(t, archive, layout)

	var processes []dev.Process
	t.Cleanup(func() { dev.StopProcesses(processes, dev.StopGrace) })
	for i, argv := range dev.Commands(plan) {
		if i == missing {
			continue
		}
		if i < plan.Nodes {
			isRefusedUnmigrated(t, plan, i)
			migrateThroughKills(t, plan, i)
		}
		p, err := dev.Launch(plan.Dir, fmt.Sprint("first-", i), argv)
		succeed(t, err)
		processes = append(processes, p)
	}

	c := &testCluster{t: t, plan: plan, client: &http.Client{Timeout: patience}}
	succeed(t, dev.AwaitGateway(t.Context(), processes[len(processes)-1], plan.HTTP))
	for id, saved := range users {
		if got := c.eventually(200, "GET", "/api/user?id="+url.QueryEscape(id), ""); !strings.Contains(got.body, `"id"`) {
			t.Errorf("without db-2: user %.50v is missing", saved.User)
		}
	}
	dev.StopProcesses(processes, dev.StopGrace)

	isRefusedUnmigrated(t, plan, missing)
	migrateAll(t, plan)
	whole := startSaved(t, plan)
	whole.hasSavedUsers(t, users)
	whole.acceptsSavedETag(t, users["u1"])
}

// isRefusedUnmigrated checks that node i exits and names the migration, and that it leaves the format as it is.
func isRefusedUnmigrated(t *testing.T, plan dev.Plan, i int) {
	t.Helper()
	dir, argv := filepath.Join(plan.Dir, plan.Names[i]), dev.Commands(plan)[i]
	before, err := store.CheckFormat(dir) // the oldest format comes with an error
	if before == 0 {
		t.Fatalf("%s has no format (error: %v)", plan.Names[i], err)
	}

	command := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	out, _ := command.CombinedOutput()
	if code := command.ProcessState.ExitCode(); code != 3 || !strings.Contains(string(out), "node migrate --data "+dir) {
		t.Fatalf("%s: got exit code %d, want 3 and the command that migrates: %s", plan.Names[i], code, out)
	}
	if after, _ := store.CheckFormat(dir); after != before {
		t.Errorf("%s: the refusal changed the format from %d to %d", plan.Names[i], before, after)
	}
}

// migrateThroughKills kills each migration of node i later than the one before, until one finishes.
func migrateThroughKills(t *testing.T, plan dev.Plan, i int) {
	t.Helper()
	for limit := 20 * time.Millisecond; ; limit += limit / 2 {
		out, err := migrateNode(plan, i, "timeout", "--foreground", "--preserve-status", "-s", "KILL", fmt.Sprint(limit.Seconds()))
		if err == nil {
			return
		}
		if !strings.Contains(err.Error(), "137") {
			t.Fatalf("migrating %s after a kill: %v: %s", plan.Names[i], err, out)
		}
	}
}

func TestTheLastReleaseNeedsNoMigration(t *testing.T) {
	t.Parallel()
	plan, _ := unpackArchive(t, savedErased.archive, savedErased.layout)

	for i, name := range plan.Names {
		out, err := migrateNode(plan, i)
		format, _ := store.CheckFormat(filepath.Join(plan.Dir, name))
		if err != nil || !strings.Contains(out, "nothing to do") || format != savedErased.format {
			t.Errorf("%s: got format %d and error %v, want nothing to do: %s", name, format, err, out)
		}
	}
}

func TestSavedFormat2IsRejectedAndLeftUnchanged(t *testing.T) {
	t.Parallel()
	plan, _ := unpackSaved(t, 2)
	node, dir := filepath.Join(plan.Bin, "node"), filepath.Join(plan.Dir, "db-0")
	before := directoryContents(t, dir)

	for _, argv := range [][]string{
		dev.Commands(plan)[0],
		{node, "accept-loss", "--data", dir},
		{node, "accept-loss", "--data", dir, "--dry-run"},
		{node, "recover", dir, filepath.Join(plan.Dir, "db-1"), filepath.Join(plan.Dir, "db-2")},
		{node, "recover", dir, filepath.Join(plan.Dir, "db-1"), filepath.Join(plan.Dir, "db-2"), "--dry-run"},
	} {
		out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "node migrate --data "+dir) {
			t.Errorf("%v: got error %v, want a failure that suggests node migrate: %s", argv, err, out)
		}
		if !maps.Equal(before, directoryContents(t, dir)) {
			t.Fatalf("%v changed the directory", argv)
		}
	}

	out, err := exec.Command(node, "migrate", "--data", dir, "--dry-run").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "can be migrated") || !maps.Equal(before, directoryContents(t, dir)) {
		t.Errorf("a dry run failed or changed the directory: %v: %s", err, out)
	}
}

func TestSavedFormat2Migrates(t *testing.T) {
	t.Parallel()
	plan, users := unpackSaved(t, 2)
	migrateAll(t, plan)
	migrateAll(t, plan) // a repeat must do no harm

	c := startPlan(t, plan).judged()
	c.hasSavedUsers(t, users)

	if out, err := migrateNode(plan, 0); err == nil || !strings.Contains(out, "is in use") {
		t.Errorf("migrating the directory of a running node: got error %v, want a report that it is in use: %s", err, out)
	}

	out, err := exec.Command(filepath.Join(plan.Bin, "tandem"), "export", "--gateway", "http://"+plan.HTTP).Output()
	if lines := bytes.Count(out, []byte("\n")); err != nil || lines != len(users) {
		t.Errorf("got %d exported users, want %d (error: %v)", lines, len(users), err)
	}
	for line := range bytes.Lines(out) {
		var exported workload.User
		if err := json.Unmarshal(line, &exported); err != nil || exported != users[exported.ID].User {
			t.Errorf("the exported user %.200s differs from the saved one (error: %v)", line, err)
		}
	}

	// The current release would reject these users as new ones. Update them, which puts them into the WAL; then rebuild
	// each replica from the other.
	legacy := []string{"changes", ".", "..", "largest", "not-utf8"}
	for _, id := range legacy {
		got := c.eventually(200, "PUT", "/api/user/", fmt.Sprintf(`{"id":%q,"group":77}`, id), "If-Match", users[id].ETag,
			"Accept-Encoding", "identity")
		updated := users[id].User
		updated.Group = 77
		users[id] = savedUser{updated, got.header.Get("ETag")}
	}
	for i := range 2 {
		c.stop(i)
		if err := os.RemoveAll(filepath.Join(plan.Dir, plan.Names[i])); err != nil {
			t.Fatal(err)
		}
		c.start(i)
		c.settle()
	}
	c.hasSavedUsers(t, users)
	c.acceptsSavedETag(t, users["u1"])

	// An oversized user may shrink, but not grow again.
	c.eventually(200, "PUT", "/api/user/", `{"id":"largest","name":"n"}`)
	c.eventually(422, "PUT", "/api/user/", `{"id":"largest","name":"nn"}`)

	unjudged := *c // skip the OpenAPI check: it describes this path as the change feed, not as a user
	unjudged.judge = gatewaytest.Judge{}
	unjudged.eventually(204, "DELETE", "/api/user/changes", "")
	c.eventually(204, "DELETE", "/api/user/%2E", "")
	c.eventually(204, "DELETE", "/api/user/largest", "")
	c.eventually(204, "DELETE", "/api/user/not-utf8", "")
	if status, _ := c.batchLine(t, `{"op":"delete","user":{"id":".."}}`); status != 204 {
		t.Errorf(`deleting ".." in a batch: got status %d, want 204`, status)
	}
	if got := c.eventually(200, "GET", "/api/user?id="+strings.Join(legacy, "&id="), ""); got.body != "[]\n" {
		t.Errorf("deleted users are still listed: %.200s", got.body)
	}
	unjudged.eventually(422, "DELETE", "/api/user/changes", "")
	c.must(422, "POST", "/api/user/", `{"id":"changes","name":"n","email":"e","group":1}`)
}

// Only two nodes start, and one of them has stale replicas. The two form a majority, but the shards that the third node
// led without a backup must stay unavailable until that node returns.
func TestStaleMigratedReplicaNeverServes(t *testing.T) {
	t.Parallel()
	plan, users := unpackSaved(t, 2)
	migrateAll(t, plan)

	var processes []dev.Process
	t.Cleanup(func() { dev.StopProcesses(processes, dev.StopGrace) })
	launch := func(i int, name string) {
		p, err := dev.Launch(plan.Dir, name, dev.Commands(plan)[i])
		if err != nil {
			t.Fatal(err)
		}
		processes = append(processes, p)
	}
	launch(2, "db-2")
	launch(1, "db-1")

	// Shard 1 is back in sync only once the two nodes have agreed on views and db-2 has acted on them. Until then, db-2
	// reports the views from before it was killed.
	const savedEpoch = 10 // shard 1's epoch in db-1's saved data
	var views []cluster.View
	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		views, _ = cluster.AskSync(plan.Addrs[2])
		if len(views) == plan.Shards && views[1].InSync && views[1].Epoch > savedEpoch {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("db-2's replica of shard 1 was not rebuilt: %+v", views)
		}
	}
	for _, s := range []int{2, 5} {
		if views[s].Leader != "db-0" || views[s].InSync {
			t.Errorf("only db-0 has all writes of shard %d, but its view is %+v", s, views[s])
		}
	}

	for _, p := range processes {
		succeed(t, p.Cmd.Process.Kill())
		<-p.Gone
	}
	startPlan(t, plan).hasSavedUsers(t, users)
}

// Each run of the migration gets a disk error at a later file operation than the run before, until one run succeeds.
func TestMigrationSurvivesAFailingDisk(t *testing.T) {
	t.Parallel()
	plan, users := unpackSaved(t, 2)
	shims, err := cluster.Shims(plan)
	if err != nil {
		t.Fatal(err)
	}

	for i, rule := range []cluster.Rule{
		{Ops: cluster.OpsWrite | cluster.OpsAllocate, Action: cluster.ActFail, Error: syscall.ENOSPC},
		{Ops: cluster.OpsWrite, Action: cluster.ActShort, Error: syscall.ENOSPC},
		{Ops: cluster.OpsSync, Action: cluster.ActFail, Error: syscall.EIO},
	} {
		rule.Files = cluster.FilesAll
		failures := 0
		for rule.Every = 1; ; rule.Every++ {
			if err := cluster.SetRule(cluster.ControlFile(plan, plan.Names[i]), rule); err != nil {
				t.Fatal(err)
			}

			out, err := migrateNode(plan, i, shims[i]...)
			if err == nil {
				break
			}
			if failures++; failures == 300 || strings.Contains(out, "orrupt") {
				t.Fatalf("migration %d with the disk fault %+v reports corruption or keeps failing: %v: %s",
					failures, rule, err, out)
			}
		}
		if failures == 0 {
			t.Errorf("the disk fault %+v made no migration fail", rule)
		}
		t.Logf("%d runs failed under %+v", failures, rule)
	}

	startPlan(t, plan).hasSavedUsers(t, users)
}

func TestCorruptShardIsRebuiltAfterMigration(t *testing.T) {
	t.Parallel()
	plan, users := unpackSaved(t, 2)
	dir := filepath.Join(plan.Dir, "db-0")

	// Corrupt a table file of shard 0. That shard's other replica is in sync, so the shard can be rebuilt.
	flip(t, filepath.Join(dir, "000020.sst"), func(int) int { return 20 })
	if out, err := migrateNode(plan, 0); err == nil || !strings.Contains(out, "shard 0: ") {
		t.Fatalf("migrating a corrupt directory: got error %v, want a failure that names shard 0: %s", err, out)
	}

	out, err := exec.Command(filepath.Join(plan.Bin, "node"), "migrate", "--data", dir, "--mark-corrupt").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "shard 0 is corrupt") {
		t.Fatalf("with --mark-corrupt: %v: %s", err, out)
	}
	migrateAll(t, plan)

	startPlan(t, plan).hasSavedUsers(t, users)
}

// Copies in data format 2 must be migrated before they are recovered. The recovery then gets directories on which no
// node has started since the migration.
func TestMigratedCopiesCanBeRecovered(t *testing.T) {
	t.Parallel()
	plan, users := unpackSaved(t, 2)
	migrateAll(t, plan)

	command := exec.Command(filepath.Join(plan.Bin, "node"), append([]string{"recover"}, plan.Names...)...)
	command.Dir = plan.Dir
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("node recover: %v: %s", err, out)
	}

	startPlan(t, plan).hasSavedUsers(t, users)
}
