package cli

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"tandem/cli/backup/manifest"
	"tandem/client/httpapi"
	"tandem/internal/slow"
	"tandem/shard"
	"tandem/wire/api"
)

const (
	oddAttributes = `{"z":1.50e+400,"big":12345678901234567890123,` +
		`"a b":"Zoë \"<&>\"\n\u0000","none":null,"in":{"l":[{}]}}`
	longAgo = "2001-02-03T04:05:06.007Z"
)

// applyLines sends batch lines, which must all succeed.
func (r *rig) applyLines(t *testing.T, lines ...string) {
	t.Helper()
	c, _ := httpapi.New(httpapi.Flags{Gateway: r.URL}, ample)
	results, err := httpapi.PostBatch(c, strings.NewReader(strings.Join(lines, "\n")), len(lines))
	for _, result := range results {
		if result.Status >= http.StatusBadRequest {
			t.Fatalf("got %+v", result)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

// replaceLine returns a batch line that sets a user. attributes and created are JSON.
func replaceLine(id, attributes, created string) string {
	return fmt.Sprintf(`{"op":"replace","user":{"id":%q,"name":"","email":"","group":7,"attributes":%s},"created":%s}`,
		id, attributes, created)
}

// wholeUsers returns all that a restore must keep of each user, by id.
func (r *rig) wholeUsers(t *testing.T) map[string]string {
	t.Helper()
	c, _ := httpapi.New(httpapi.Flags{Gateway: r.URL}, ample)
	whole := map[string]string{}
	for cursor := ""; ; {
		users, next, err := httpapi.ReadUsers(c, url.Values{"limit": {"1000"}, "after": {cursor}, "include": {"meta"}})
		if err != nil {
			t.Fatal(err)
		}
		for _, u := range users {
			whole[u.ID] = fmt.Sprintf("%s %s %d %s created %s", u.Name, u.Email, u.Group, []byte(u.Attributes), u.Meta.Created)
		}
		if cursor = next; next == "" {
			return whole
		}
	}
}

func (r *rig) expectWholeUsers(t *testing.T, want map[string]string) {
	t.Helper()
	if got := r.wholeUsers(t); !maps.Equal(got, want) {
		t.Fatalf("got %.200q,\nwant %.200q", got, want)
	}
}

// timedLine returns a feed line of the user u1, who was created at the given second.
func (f *mockFeed) timedLine(op string, second int, attributes string) string {
	f.lsn++
	s, _ := shard.ShardOf(shard.Layout{Shards: f.shards}, "u1")
	user := shard.Record{ID: "u1", Name: "timed", Epoch: 1, LSN: f.lsn, Attributes: attributes,
		Created: mockTime(second).UnixMilli()}
	return string(api.AppendFeedUser(nil, op, s, &user, user.Created, api.Include{}))
}

// withoutMeta returns feed lines as a gateway of release 9d73a358 sends them.
func withoutMeta(lines string) string {
	return regexp.MustCompile(`,"etag":.*`).ReplaceAllString(lines, "}")
}

func TestAttributesAndTimesSurviveRestoreAndUndo(t *testing.T) {
	t.Parallel()
	source, dir := newRig(t, ample, ample), t.TempDir()
	source.applyLines(t, replaceLine("odd", oddAttributes, `"`+longAgo+`"`), replaceLine("unknown", `{"a":1}`, "null"),
		replaceLine("plain", "null", `"`+longAgo+`"`), replaceLine("again", "null", `"`+longAgo+`"`))
	source.run(t, 0, "", "backup", dir)
	source.applyLines(t, replaceLine("gone", `{"a":null}`, `"`+longAgo+`"`), replaceLine("order", `{"a":1,"b":2}`, "null"))
	want, at := source.wholeUsers(t), time.Now()
	time.Sleep(2 * time.Millisecond)

	source.applyLines(t, `{"op":"update","user":{"id":"odd","attributes":{"z":null,"stray\u001b":true}}}`,
		`{"op":"update","user":{"id":"plain","attributes":{"role":"admin"}}}`, `{"op":"delete","user":{"id":"gone"}}`,
		replaceLine("again", "null", `"2020-01-01T00:00:00Z"`), replaceLine("unknown", `{"a":1}`, `"`+longAgo+`"`),
		replaceLine("order", `{"b":2,"a":1}`, "null"))
	source.run(t, 0, "", "backup", dir)
	expectRun(t, 0, "", "backup", "verify", dir)
	restore := []string{"restore", dir, "--at", manifest.FormatTime(at)}

	target := newRig(t, ample, ample)
	target.run(t, 0, "6 users restored and verified", restore...)
	target.expectWholeUsers(t, want)
	source.run(t, 5, "users with other values: 5", append(restore, "--resume")...)
	source.applyLines(t, `{"op":"delete","user":{"id":"gone"}}`)

	said := source.run(t, 0, "1 user would be created, 5 changed", append(restore, "--overwrite", "--dry-run")...)
	for _, listed := range []string{
		"update odd\n  attributes.stray\\x1b: true -> (none)\n  attributes.z: (none) -> 1.50e+400\n",
		"update again\n  created: 2020-01-01T00:00:00.000Z -> " + longAgo + "\n",
		"update unknown\n  created: " + longAgo + " -> (unknown)\n",
		"update order\n" + `  attributes: {"b":2,"a":1} -> {"a":1,"b":2}`,
		"  group: 7\n  attributes.a: null\n  created: " + longAgo + "\n",
	} {
		if !strings.Contains(said, listed) {
			t.Errorf("want %q in:\n%s", listed, said)
		}
	}

	source.run(t, 0, "1 user created, 5 changed and 0 deleted", append(restore, "--overwrite")...)
	source.expectWholeUsers(t, want)
	source.run(t, 0, "6 were as in the backup", append(restore, "--overwrite")...)
}

func TestLargestUsersWithAttributesAreRestored(t *testing.T) {
	slow.Test(t, "it backs up and restores more of the largest users than a batch holds")
	t.Parallel()
	source, target, dir := newRig(t, ample, ample), newRig(t, ample, ample), t.TempDir()
	largest := `{"a":"` + strings.Repeat("x", shard.MaxText-len(`{"a":""}`)) + `"}`
	const users = api.MaxBatchBytes/shard.MaxText + 1 // more than one batch can hold
	for i := range users {
		source.applyLines(t, replaceLine(fmt.Sprint("u", i), largest, `"`+longAgo+`"`))
	}
	source.run(t, 0, "", "backup", dir)

	said := target.run(t, 0, fmt.Sprint(users, " users created"), "restore", dir, "--overwrite")
	if strings.Contains(said, "too large") {
		t.Error(said)
	}
	target.expectWholeUsers(t, source.wholeUsers(t))
}

func TestTimesThatTheBackupDidNotRecord(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	f.backUp(f.timedLine("copy", 0, "") + caughtUp(1))
	f.backUp(withoutMeta(f.users("create", 2, 2, 5, "old")+f.line("update", 2, "u1", "old")) + caughtUp(3))
	user := func(id, created string) string { return "old " + id + "@example.org 7  created " + created }

	target := newRig(t, ample, ample)
	target.run(t, 0, "verified", "restore", f.dir)
	want := map[string]string{"u1": user("u1", manifest.FormatTime(mockEpoch)), "u2": user("u2", ""),
		"u3": user("u3", ""), "u4": user("u4", "")}
	target.expectWholeUsers(t, want)

	// A time that the cluster knows is no difference, and outlasts an undo.
	target.applyLines(t, replaceLine("u2", `{"stray":1}`, `"`+longAgo+`"`), `{"op":"delete","user":{"id":"u4"}}`,
		`{"op":"replace","user":{"id":"u3","name":"old","email":"u3@example.org","group":7},"created":"`+longAgo+`"}`)
	target.run(t, 0, "1 user created, 1 changed and 0 deleted", "restore", f.dir, "--overwrite")
	want["u2"], want["u3"] = user("u2", longAgo), user("u3", longAgo)
	target.expectWholeUsers(t, want)
	target.run(t, 0, "verified", "restore", f.dir, "--resume")
}

func TestOnlyAttributesRaiseTheFormat(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	path := filepath.Join(f.dir, manifest.Name)
	expectFormat := func(format int) {
		t.Helper()
		if text, err := os.ReadFile(path); !bytes.HasPrefix(text, fmt.Appendf(nil, `{"format":%d,`, format)) {
			t.Fatalf("got %.20s, %v; want format %d", text, err, format)
		}
	}

	f.backUp(f.timedLine("copy", 0, "") + caughtUp(1))
	expectFormat(1)
	f.backUp(f.timedLine("update", 2, `{"a":1}`) + caughtUp(3))
	f.backUp(f.timedLine("update", 4, "") + caughtUp(5))
	expectFormat(2)

	// An earlier release stores the same lines, under a manifest that does not mention their attributes.
	m := manifestIn(f.dir)
	m.Attributes = ""
	dir, err := os.OpenRoot(f.dir)
	if err == nil {
		defer dir.Close()
		err = manifest.Write(dir, m)
	}
	if err != nil {
		t.Fatal(err)
	}
	expectFormat(1)

	target := newRig(t, ample, ample)
	target.run(t, 0, "verified", "restore", f.dir, atSecond(2))
	target.expectWholeUsers(t, map[string]string{"u1": `timed  0 {"a":1} created ` + manifest.FormatTime(mockTime(2))})
	f.backUp(f.timedLine("update", 6, `{"a":2}`) + caughtUp(7))
	expectFormat(2)
}

func TestAttributesInANewCopyRaiseTheFormat(t *testing.T) {
	t.Parallel()
	old, next := manifest.CatchUp(manifest.New("", 1), mockTime(1)), manifest.CatchUp(manifest.New("", 1), mockTime(2))
	next.Attributes = manifest.SomeAttributes

	if m := manifest.Continue(old, next, next.Ranges[0].Spans); m.Attributes != manifest.SomeAttributes {
		t.Errorf("got %q", m.Attributes)
	}
}
