package e2e

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"tandem/bench/workload"
)

// newMarker returns a random string that occurs nowhere else.
func newMarker() string { return rand.Text() + rand.Text() }

// unzstd returns the contents of all Zstandard frames in a file. RocksDB stores each block of its last level as one
// frame. The other levels use LZ4, which leaves the first occurrence of a random string unchanged.
func unzstd(t *testing.T, content []byte) []byte {
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	succeed(t, err)
	defer decoder.Close()

	magic, plain := []byte{0x28, 0xb5, 0x2f, 0xfd}, bytes.Buffer{}
	for at := bytes.Index(content, magic); at >= 0; at = bytes.Index(content, magic) {
		if decoder.Reset(bytes.NewReader(content[at:])) == nil {
			_, _ = io.Copy(&plain, decoder) // always fails at the bytes that follow the frame
		}
		content = content[at+1:]
	}

	return plain.Bytes()
}

// whereIs returns the extensions of the files under dir that contain any third of marker. A file without one counts as
// its name, up to a dash. A match in decompressed data has the suffix "+zstd". A file can have both kinds, because
// Zstandard leaves text unchanged if encoding it would gain too little.
func whereIs(t *testing.T, dir, marker string) (kinds []string) {
	t.Helper()
	has := func(content []byte) bool {
		return slices.ContainsFunc([]string{marker[:17], marker[17:34], marker[34:]}, func(piece string) bool {
			return bytes.Contains(content, []byte(piece))
		})
	}

	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		content, _ := os.ReadFile(path) // fails for a directory, or for a file that has just been removed
		name, _, _ := strings.Cut(filepath.Base(path), "-")
		kind := cmp.Or(filepath.Ext(path), name)
		if has(content) {
			kinds = append(kinds, kind)
		}
		if has(unzstd(t, content)) {
			kinds = append(kinds, kind+"+zstd")
		}
		return nil
	})

	slices.Sort(kinds)
	return slices.Compact(kinds)
}

// runPurge runs "tandem purge", and returns its exit code and output. On a busy machine, failovers can keep bringing a
// node new data as a witness. The command then asks to be repeated, and runPurge obeys.
func (c *testCluster) runPurge(flags ...string) (code int, out []byte) {
	c.t.Helper()
	for {
		command := c.tandemCommand(append([]string{"purge"}, flags...)...)
		out, _ = command.Output() // the exit code says more than the error
		c.t.Logf("tandem purge: %s", out)
		if !bytes.Contains(out, []byte("repeat it when the nodes have stopped changing")) {
			return command.ProcessState.ExitCode(), out
		}
	}
}

// expectPurge fails the test unless a purge ends with an exit code, and prints all texts.
func (c *testCluster) expectPurge(code int, texts ...string) {
	c.t.Helper()
	if got, out := c.runPurge(); got != code || !containsAll(string(out), texts) {
		c.t.Fatalf("tandem purge: got exit code %d, want %d and %q", got, code, texts)
	}
}

// purge is runPurge, but returns the state that the command reports for each node.
func (c *testCluster) purge() (int, string) {
	c.t.Helper()
	code, out := c.runPurge("-o", "json")

	var result struct {
		Nodes []struct {
			State      string
			NotCovered []string
		}
	}
	if err := json.Unmarshal(out, &result); err != nil {
		c.t.Fatalf("decode the output of tandem purge: %v; output %q", err, out)
	}

	return code, fmt.Sprint(result.Nodes)
}

// markedUsers is how many users of each kind the tests write: enough for every node to have some.
const markedUsers = 30

func (c *testCluster) writeMarked(want int, method, prefix, name, email string) {
	c.t.Helper()
	for i := range markedUsers {
		c.eventually(want, method, "/api/user", userJSON(workload.User{ID: fmt.Sprint(prefix, i), Name: name, Email: email, Group: 1}))
	}
}

func (c *testCluster) deleteMarked(prefix string) {
	c.t.Helper()
	for i := range markedUsers {
		c.eventually(204, "DELETE", fmt.Sprint("/api/user/", prefix, i), "")
	}
}

// lose kills a node and waits until the other nodes have taken over.
func (c *testCluster) lose(i int) {
	c.t.Helper()
	c.kill(i)

	c.awaitAdvice("8 with two replicas", ", 0 not served")
}

// restartWithOldLog restarts all nodes, which flushes their users to table files. It backdates the WAL segments so that
// they are pruned immediately, and a replica that is lost afterwards needs a snapshot.
func (c *testCluster) restartWithOldLog() {
	c.t.Helper()
	for i := range c.plan.Nodes {
		c.kill(i)
	}

	segments, _ := filepath.Glob(filepath.Join(c.plan.Dir, "db-*", "wal", "0*.wal"))
	for _, path := range segments {
		if err := os.Chtimes(path, time.Time{}, time.Now().Add(-time.Hour)); err != nil {
			c.t.Fatal(err)
		}
	}

	for i := range c.plan.Nodes {
		c.relaunch(i)
	}
	for i := range c.plan.Nodes {
		c.await(i)
	}
	c.settle()

	exists := func(path string) bool {
		_, err := os.Stat(path)
		return err == nil
	}
	for deadline := time.Now().Add(patience); slices.ContainsFunc(segments, exists); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatal("the old WAL segments were not pruned")
		}
	}
}

// Deleted and overwritten values remain in table files, in live and reused WAL segments, and among the recent request
// outcomes that a snapshot carries. Ids and indexed values are keys, so RocksDB's manifest has some too. A purge removes
// them all, while other writes continue.
func TestPurgeRemovesDeletedUsersFromEveryFile(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	c.mustTandem("index", "create", "attributes.tags")
	c.mustTandem("index", "create", "name")

	name := "z" + newMarker() // the highest value of the last index, so that its records end their files
	email, earlier, inWindow, kept := newMarker(), newMarker(), newMarker(), newMarker()
	gone, element := newMarker(), newMarker()
	markers := map[string]string{"name": name, "email": email, "earlier name": earlier, "window": inWindow, "id": gone,
		"earlier element": element}
	tag := func(tag string) {
		for i := range markedUsers {
			c.eventually(200, "PATCH", fmt.Sprint("/api/user/changed", i), `{"attributes":{"tags":["a","`+tag+`"]}}`)
		}
	}

	c.writeMarked(201, "POST", gone, name, email)
	c.writeMarked(201, "POST", "changed", earlier, "e")
	tag(element)
	c.restartWithOldLog()

	c.lose(2)
	succeed(t, os.RemoveAll(filepath.Join(c.plan.Dir, "db-2")))
	c.writeMarked(201, "POST", "recent", inWindow, "e")
	c.start(2)
	c.settle()

	c.deleteMarked(gone)
	c.deleteMarked("recent")
	tag("b")
	c.writeMarked(200, "PUT", "changed", "new", kept+strings.Repeat(" compressible", 50))

	for what, marker := range markers {
		found := whereIs(t, c.plan.Dir, marker)
		if len(found) == 0 {
			t.Fatalf("the %s is in no file even before the purge, so the test would prove nothing", what)
		}
		if endsAFile := marker == name || marker == gone; endsAFile && !slices.Contains(found, "MANIFEST") {
			t.Fatalf("the %s is only in %v even before the purge, want also a manifest", what, found)
		}
	}

	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			case <-time.After(20 * time.Millisecond):
				// This is only background load, so the result does not matter.
				_, _ = c.ask("POST", "/api/user", userJSON(workload.User{ID: fmt.Sprint("load", i), Name: "n", Email: "e", Group: 1}))
			}
		}
	}()
	code, states := c.purge()
	close(stop)
	<-stopped

	if code != 0 {
		t.Fatalf("tandem purge: got exit code %d, want 0: %s", code, states)
	}
	for what, marker := range markers {
		isLoggedID := func(kind string) bool { return marker == gone && kind == ".log" } // the manual allows that
		if found := slices.DeleteFunc(whereIs(t, c.plan.Dir, marker), isLoggedID); len(found) > 0 {
			t.Errorf("after the purge, the %s is still in files of type %v", what, found)
		}
	}
	if found := whereIs(t, c.plan.Dir, kept); !slices.Contains(found, ".sst+zstd") {
		t.Errorf("a live user was found only in %v, want also .sst+zstd: the search does not cover compressed tables", found)
	}

	// The purge left the WAL intact: a restart finds every user and no corruption.
	c.kill(0)
	c.start(0)
	c.settle()
	for i := range markedUsers {
		c.eventually(404, "GET", fmt.Sprint("/api/user/", gone, i), "")
		if got := c.eventually(200, "GET", fmt.Sprint("/api/user/changed", i), ""); !strings.Contains(got.body, kept) {
			t.Errorf("updated user: got %s, want the new email", got.body)
		}
	}
	if log, _ := os.ReadFile(filepath.Join(c.plan.Dir, "db-0.log")); bytes.Contains(log, []byte("damaged")) ||
		bytes.Contains(log, []byte("as corrupt")) {
		t.Errorf("the log of db-0 reports corruption:\n%s", log)
	}
}

// A node that is down is reported, and the others drop the WAL that they were retaining for it.
func TestPurgeReportsUnreachableNodes(t *testing.T) {
	t.Parallel()
	// Without witnesses, db-2 may be killed only while all shards are in sync.
	c := startWithoutWitnesses(t, planWithoutFailover(t, 3))
	name := newMarker()

	c.writeMarked(201, "POST", "gone", name, "e")
	c.lose(2)
	c.deleteMarked("gone")

	aside := filepath.Join(c.plan.Dir, "db-1", "aside-copy")
	succeed(t, os.Mkdir(aside, 0o700))
	for _, node := range c.plan.Names {
		if found := whereIs(t, filepath.Join(c.plan.Dir, node), name); !slices.Contains(found, ".wal") {
			t.Fatalf("before the purge, %s has the name in %v, want it in the WAL", node, found)
		}
	}

	if code, states := c.purge(); code != 1 || states != "[{purged []} {purged ["+aside+"]} {unreachable []}]" {
		t.Errorf("got exit code %d and states %s; want 1, two nodes purged (db-1 with a directory not covered), and db-2 unreachable",
			code, states)
	}
	for _, node := range c.plan.Names[:2] {
		if found := whereIs(t, filepath.Join(c.plan.Dir, node), name); len(found) > 0 {
			t.Errorf("after the purge, %s still has the name in %v", node, found)
		}
	}

	// The deletes still reach db-2, through snapshots.
	c.start(2)
	c.settle()
	if got := c.eventually(200, "GET", "/api/user?limit=100", ""); strings.Contains(got.body, "gone") {
		t.Errorf("the list contains deleted users: %s", got.body)
	}
}
